// The export buttons. A link cannot carry the token, so the export is fetched into a blob, which the browser
// then saves.

import { ApiError, download } from "./api.js";
import { byId, html, visible } from "./dom.js";
import { TAGS, orderOf, quoted } from "./filter.js";
import { computedFields, hasStage } from "./stages.js";
import { chosenColumns, current } from "./state.js";

// The browser reads the blob after the click returns.
const BLOB_KEPT_MS = 60_000;

const controls = [.../** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("#export button"))];

/** @type {AbortController | undefined} */
let running;

/** @param {string} text */
const report = (text) => (byId("export-status").textContent = visible(text));

/** Clears the message of a finished export. A running one continues when the query changes. */
export function resetExport() {
  if (!running) report("");
}

/** With chosen columns, a CSV file has the columns that the page shows. @param {string} query */
function withColumns(query) {
  if (!chosenColumns().length || hasStage(query, "stats", "top", "fields")) return query;
  const chosen = [...chosenColumns(), ...computedFields(query)]
    .filter((name) => name !== "timestamp" && name !== "body")
    .map((name) => (TAGS.includes(name) ? name : quoted(name)));
  return `${query} | fields ${[
    ...new Set(["timestamp", "severity", "namespace", "deployment", ...chosen, "body"]),
  ].join(", ")}`;
}

/** Runs an export. Meanwhile, its button cancels it. @param {HTMLElement} control */
async function run(control) {
  const [{ namespace, index, query, since, until }, { format }, label] = [
    current(),
    control.dataset,
    control.textContent,
  ];
  const { signal } = (running = new AbortController());
  for (const other of controls) other.hidden = other !== control;
  control.textContent = "Cancel export";
  report("Exporting…");
  try {
    const exported = format === "csv" ? withColumns(query) : query;
    const params = {
      namespace,
      index,
      query: exported,
      with_fields: !hasStage(exported, "stats", "top", "fields"),
      since,
      until,
      format,
      order: orderOf(current()),
    };
    const href = URL.createObjectURL(await download(params, signal));
    html("a", { href, download: `siltstone.${format}` }).click();
    setTimeout(() => URL.revokeObjectURL(href), BLOB_KEPT_MS);
    report(
      hasStage(query, "sort", "stats")
        ? "Export complete. With sort or stats, it has at most 10,000 rows."
        : "Export complete.",
    );
  } catch (error) {
    const reason =
      error instanceof ApiError
        ? error.message
        : "The download was interrupted or is too large for the browser. Nothing was saved.";
    report(signal.aborted ? "Export cancelled." : `Export failed: ${reason}`);
  }
  running = undefined;
  control.textContent = label;
  for (const other of controls) other.hidden = false;
}

export function attachExport() {
  for (const control of controls) control.onclick = () => (running ? running.abort() : run(control));
}
