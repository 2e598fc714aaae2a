// Renders the page from the URL, and updates the URL from controls and keyboard shortcuts.

import { ApiError, fetchJson } from "./api.js";
import { attachCompletion } from "./complete.js";
import { showLinkedLine } from "./detail.js";
import { byId, dialog, html, input, visible } from "./dom.js";
import { attachEditor, showQuery } from "./editor.js";
import { attachExport, resetExport } from "./export.js";
import { attachFields, loadFields, placeFields, resetFields } from "./fields.js";
import { countedQuery, isNear, isQuestion, terms, toggledMeaning } from "./filter.js";
import { drawHistogram, markRollouts, zoomOut } from "./histogram.js";
import { ROWS } from "./lists.js";
import { attachRange, isRelative, showRange, typedRange } from "./range.js";
import { attachSearches, noteSearch } from "./searches.js";
import { noteAccepted, signInAgain, startSession } from "./session.js";
import { copy, permanentLink } from "./share.js";
import {
  NO_REPEATS,
  isAggregation,
  isLogql,
  isNarrowedByStages,
  stagesOf,
  toggledRepeats,
} from "./stages.js";
import { current, go, linkTo } from "./state.js";
import { isoTime } from "./time.js";
import { addHint, setStatus, viewOf } from "./views.js";

// With more namespaces than this, a first visit shows only the largest, to avoid scanning a whole cluster.
// Changes still cover all of them, because the cause of an incident can be in any.
const FIRST_NAMESPACES_MAX = 20;

const HOUR_MS = 3_600_000;
const THEME_KEY = "siltstone-theme";
const SHORTCUTS_KEY = "siltstone-shortcuts";
const WRAP_KEY = "siltstone-wrap";
const FIELDS = /** @type {const} */ (["namespace", "index", "query"]);

const tabs = [.../** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("nav [data-view]"))];
let loading = new AbortController();
/** The selection that the page made itself. Changes does not inherit it, because a cause can be anywhere. */
let defaultNamespace = "";

/** The named indexes of all readable namespaces, once they are loaded. @type {string[] | undefined} */
let indexNames;

/**
 * Fills in URL defaults. The time range is the last hour, or the last day of data if that ended earlier.
 * @param {AbortSignal} signal
 */
async function completeAddress(signal) {
  const state = current();
  const { namespaces } =
    state.namespace && indexNames ? { namespaces: [] } : await fetchJson("namespaces", {}, signal);
  indexNames ??= namespaces.flatMap(({ indexes }) => indexes ?? []);
  if (!state.namespace) {
    if (!namespaces.length)
      throw new Error(
        "There are no logs that you can read yet. To import some: siltstone import FILE --namespace NAME",
      );
    state.namespace =
      namespaces.length > FIRST_NAMESPACES_MAX && state.view !== "changes" ? namespaces[0].name : "*";
    defaultNamespace = state.namespace;
  }
  if (!new URLSearchParams(location.search).has("since")) {
    const { rows } = await fetchJson(
      "search",
      { namespace: state.namespace, until: state.until, limit: 1 },
      signal,
    );
    const endMs = (Math.floor(Date.parse(String(rows[0]?.timestamp)) / 60_000) + 1) * 60_000;
    if (endMs < Date.now() - HOUR_MS + 60_000)
      Object.assign(state, { since: isoTime(endMs - 24 * HOUR_MS), until: isoTime(endMs) });
  }
  // Only the search endpoint recognizes questions. Rewriting one as near: gives it the same meaning in all
  // views.
  if (isQuestion(state.query)) state.query = toggledMeaning(state.query);
  history.replaceState(null, "", linkTo(state));
}

/** @param {string} view */
const hasHistogram = (view) => view !== "tail" && view !== "trace" && !isLogql(current().query);

function showControls() {
  const state = current();
  const indexes = [...new Set(["", ...(indexNames ?? []), state.index])].sort();
  byId("index").replaceChildren(...indexes.map((value) => html("option", { value }, value || "default")));
  byId("index-choice").hidden = indexes.length === 1;
  [input("namespace").value, input("index").value] = [state.namespace, state.index];
  showQuery(state.query);
  showRange();
  placeFields();
  for (const tab of tabs) tab.ariaCurrent = String(tab.dataset.view === state.view);
  byId("meaning").ariaPressed = String(terms(state.query).some(isNear));
  byId("overview").hidden = !hasHistogram(state.view);
  byId("request-tab").hidden = state.view !== "trace";
  [byId("trends").hidden, byId("trends").ariaPressed] = [
    state.view !== "patterns",
    String(Boolean(state.by)),
  ];
  byId("rank").hidden = state.view !== "patterns" || Boolean(state.by);
  byId("rank").ariaPressed = String(Boolean(state.rank));
  byId("wrap").hidden = state.view !== "lines" && state.view !== "tail";
  byId("export").hidden = state.view !== "lines" || isLogql(state.query);
  byId("repeats").hidden =
    byId("export").hidden || isAggregation(state.query) || terms(state.query).some(isNear);
  byId("repeats").ariaPressed = String(stagesOf(state.query).includes(NO_REPEATS));
  byId("language").hidden = true;
  resetExport();
  document.title = [state.trace || state.query, state.namespace, "Siltstone"].filter(Boolean).join(" · ");
}

async function render() {
  loading.abort();
  const { signal } = (loading = new AbortController());
  [byId("error").textContent, byId("results").ariaBusy] = ["", "true"];
  for (const id of ["hints", "linked"]) byId(id).replaceChildren();
  resetFields();
  const focused = document.activeElement?.getAttribute("data-key");
  try {
    await completeAddress(signal).finally(showControls);
    noteAccepted();
    const { view, namespace, index, query, since, until } = current();
    if (isLogql(query) && view !== "lines" && view !== "trace")
      throw new Error("LogQL runs only in the Lines view. Switch to it, or use a native query.");
    if (view !== "lines" && view !== "trace" && isNarrowedByStages(query))
      addHint("This view ignores dedup, computed fields and the conditions after them.");
    const over = {
      namespace,
      index,
      query: countedQuery(current()),
      since,
      until: until || (isRelative(since) ? "0s" : ""),
      by: "severity",
    };
    const histogram = hasHistogram(view) && fetchJson("histogram", over, signal).then(drawHistogram);
    const [rollouts] = await Promise.all([
      viewOf(view)(current(), signal),
      histogram,
      showLinkedLine(signal),
    ]);
    markRollouts(rollouts ?? []);
    loadFields(signal);
    noteSearch();
    // Sorting replaces the heading that has the focus.
    if (focused && document.activeElement === document.body)
      [...byId("results").querySelectorAll("button")].find(({ dataset }) => dataset.key === focused)?.focus();
  } catch (error) {
    if (signal.aborted) return;
    loading.abort();
    showError(/** @type {Error} */ (error));
  }
  byId("results").ariaBusy = "false";
}

/** Shows an error and clears the previous results, which belong to another query. @param {Error} error */
function showError(error) {
  byId("results").replaceChildren();
  for (const id of ["overview", "export", "wrap", "repeats"]) byId(id).hidden = true;
  // The names of the fields help to correct a query.
  if (error instanceof ApiError && error.status === 400)
    loadFields((loading = new AbortController()).signal, true);
  else byId("fields").hidden = true;
  byId("error").textContent = visible(error.message);
  setStatus("");
  if (error instanceof ApiError && error.status === 401) signInAgain();
}

/** The state in the search form. A search leaves the timeline of a request, which does not depend on it. */
const typed = () => ({
  ...Object.fromEntries(FIELDS.map((name) => [name, input(name).value.trim()])),
  ...typedRange(),
  ...((current().view === "trace" || isLogql(input("query").value)) && { view: "lines" }),
});

function toggleMeaning() {
  const query = toggledMeaning(input("query").value);
  if (query !== input("query").value) return go({ ...typed(), query, view: "lines" });
  setStatus("Describe what you are looking for in plain words, then press Shift+Enter.");
  input("query").focus();
}

async function copyLink() {
  const href = permanentLink(document.querySelector("details[open]")?.getAttribute("data-line") ?? "");
  setStatus((await copy(href)) ? "Link copied." : `Copy this link: ${href}`);
}

/** @param {boolean} isWrapped */
function wrapLines(isWrapped) {
  byId("wrap").ariaPressed = String(isWrapped);
  byId("results").classList.toggle("wrapped", isWrapped);
}

/** @param {number} step */
function moveFocus(step) {
  const rows = [
    .../** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll(`${ROWS}, #results > button`)),
  ];
  rows[
    Math.max(0, rows.findIndex((row) => (row.closest("li") ?? row).contains(document.activeElement)) + step)
  ]?.focus();
}

/** @type {Record<string, () => void>} */
const KEYS = {
  "/": () => input("query").select(),
  "?": () => dialog("help").showModal(),
  "-": zoomOut,
  f: () => byId("show-fields").click(),
  h: () => byId("chart").focus(),
  j: () => moveFocus(1),
  k: () => moveFocus(-1),
  m: toggleMeaning,
  s: () => byId("show-searches").click(),
  w: () => byId("wrap").click(),
  t: () =>
    /** @type {HTMLElement | null | undefined} */ (
      document.activeElement?.closest("li")?.querySelector(":scope > .follow")
    )?.click(),
  ...Object.fromEntries(tabs.slice(0, 4).map((tab, at) => [at + 1, () => tab.click()])),
};

document.onkeydown = (event) => {
  const { key, target } = event;
  if (
    event.defaultPrevented ||
    event.ctrlKey ||
    event.metaKey ||
    event.altKey ||
    document.querySelector("dialog[open]")
  )
    return;
  const isText = target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement;
  if (!(isText || target instanceof HTMLSelectElement) && input("shortcuts").checked && key in KEYS)
    KEYS[key]();
  else if (target === input("query") && key === "Enter" && event.shiftKey) toggleMeaning();
  else if (isText && key === "Escape") target.blur();
  else return;
  event.preventDefault();
};

byId("search").onsubmit = (event) => {
  event.preventDefault();
  go(typed());
};
const { style } = document.documentElement;
byId("theme").onclick = () => {
  const isDark = style.colorScheme
    ? style.colorScheme === "dark"
    : matchMedia("(prefers-color-scheme: dark)").matches;
  localStorage.setItem(THEME_KEY, (style.colorScheme = isDark ? "light" : "dark"));
};
input("shortcuts").onchange = () => localStorage.setItem(SHORTCUTS_KEY, String(input("shortcuts").checked));
for (const tab of tabs)
  tab.onclick = () => {
    const isWidened = tab.dataset.view === "changes" && input("namespace").value === defaultNamespace;
    go({ ...typed(), view: tab.dataset.view, ...(isWidened && { namespace: "*" }) });
  };
byId("index").onchange = () => go(typed());
byId("trends").onclick = () => go({ by: current().by ? "" : "deployment" });
byId("rank").onclick = () => go({ rank: current().rank ? "" : "bytes" });
byId("repeats").onclick = () => go({ query: toggledRepeats(current().query) });
byId("wrap").onclick = () => {
  wrapLines(byId("wrap").ariaPressed !== "true");
  localStorage.setItem(WRAP_KEY, String(byId("wrap").ariaPressed));
};
for (const skip of document.querySelectorAll(".skip"))
  skip.addEventListener("click", (event) => {
    // Following the link would add a step to the history and run the query again.
    event.preventDefault();
    tabs.find((tab) => tab.ariaCurrent === "true")?.focus();
  });
byId("meaning").onclick = toggleMeaning;
byId("copy").onclick = copyLink;
byId("zoom-out").onclick = zoomOut;
byId("show-help").onclick = KEYS["?"];
addEventListener("popstate", render);

style.colorScheme = localStorage.getItem(THEME_KEY) ?? "";
input("shortcuts").checked = localStorage.getItem(SHORTCUTS_KEY) !== "false";
wrapLines(localStorage.getItem(WRAP_KEY) === "true");
// Completion must see Enter before the editor does.
attachCompletion();
attachEditor();
attachSearches(typed);
attachExport();
attachFields();
attachRange((range) => go({ ...typed(), ...range }));
startSession(render);
