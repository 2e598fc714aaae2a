// The views below the histogram: lines or a table, patterns, changes, the live tail, or a request.

import { ApiError, fetchJson, tail } from "./api.js";
import { columnsFor, fitColumns, headingItem } from "./columns.js";
import { rowItem } from "./detail.js";
import { button, byId, counted, grouped, html, visible } from "./dom.js";
import { PLACEHOLDER } from "./extract.js";
import { noteFields } from "./fields.js";
import { filterOf, orderOf } from "./filter.js";
import { ROWS, changeItem, link, patternItem, rolloutItem } from "./lists.js";
import { showPlaceholder } from "./placeholder.js";
import { plotOf } from "./plot.js";
import { hasStage, isLogql } from "./stages.js";
import { chosenColumns, go } from "./state.js";
import { scopeNotice, shiftItem, suspectsSection } from "./suspects.js";
import { emptyTable } from "./table.js";
import { shortTime } from "./time.js";
import { timeline } from "./trace.js";

/**
 * @typedef {(state: import("./state.js").State, signal: AbortSignal) => Promise<import("./api.js").Rollout[]
 *   | void>} View
 */

const PAGE_ROWS = 50;
const TABLE_PAGE_ROWS = 100;
const FIELDS_ROWS_MAX = 500;
// Beyond this, each page takes a click, so that holding a key cannot fill the memory.
const SCROLLED_ROWS_MAX = 5000;
const PATTERNS_FIRST = 25;
const PATTERNS_MAX = 1000;
const SHIFTS_MAX = 10;
const TAIL_ROWS_MAX = 500;
const RECONNECT_MS = 2000;

// Longer than a leader election in the metadata group.
const OLD_VIEW_MS = 10_000;

const results = byId("results");

/** Loads the next lines when their button is about to scroll into view. */
const scrolling = new IntersectionObserver(
  (entries) =>
    /** @type {HTMLElement | undefined} */ (entries.find((entry) => entry.isIntersecting)?.target)?.click(),
  { rootMargin: "300px" },
);

/** Hints stay until the next query, because they apply to all of its pages. @param {string} hint */
export function addHint(hint) {
  if (!byId("hints").textContent.includes(visible(hint)))
    byId("hints").append(html("p", { class: "notice" }, hint));
}

/** @param {string} text @param {import("./api.js").Info} [info] */
export function setStatus(text, info) {
  const stale =
    info && info.view_age_ms >= OLD_VIEW_MS
      ? ["The metadata group is unreachable: the newest entries are missing."]
      : [];
  const message = visible(info ? `${text} · ${Math.ceil(info.elapsed_ms)} ms` : text);
  if (info) [...info.hints, ...info.degraded, ...stale].forEach(addHint);
  // Avoid redundant updates, because a screen reader announces each one.
  if (byId("status").textContent !== message) byId("status").textContent = message;
}

/** @param {HTMLElement[]} items */
const list = (items) => html("ul", { class: "card" }, ...items);

/**
 * A button that loads more items. If it has the focus, the first new item gets it.
 * @param {() => Promise<unknown>} load
 */
function moreButton(load) {
  const rows = () => /** @type {NodeListOf<HTMLElement>} */ (results.querySelectorAll(ROWS));
  const more = button("Show more", async () => {
    const [shown, hadFocus] = [rows().length, document.activeElement === more];
    scrolling.disconnect();
    more.remove();
    try {
      await load();
      if (hadFocus) rows()[shown]?.focus();
    } catch (error) {
      if (!(error instanceof Error) || error.name === "AbortError") return;
      setStatus(error.message);
      results.append(more);
    }
  });
  return more;
}

/** Suggests what to try after an empty result. @param {import("./state.js").State} state */
function emptyResult({ query, since, until }) {
  const actions = [
    ...(/^(?=.*\d)[\da-f-]{16,55}$/i.test(query)
      ? [link({ view: "trace", trace: query }, { class: "action" }, "Follow this request")]
      : []),
    ...(since || until ? [button("Search all time", () => go({ since: "", until: "" }))] : []),
  ];
  return html(
    "div",
    { class: "card nothing" },
    html("p", {}, `Nothing matches${since || until ? " in this time range" : ""}.`),
    ...actions,
  );
}

/** @type {(title: string, items: HTMLElement[]) => HTMLElement[]} */
const titled = (title, items) => (items.length ? [html("h2", {}, title), list(items)] : []);

/** @param {import("./api.js").Table} response @param {import("./state.js").State} state */
function showTable({ columns, rows, truncated, info }, state) {
  const { element, append } = emptyTable(columns, rows, state.query);
  /** @param {number} start */
  function showFrom(start) {
    const end = start + TABLE_PAGE_ROWS;
    append(rows.slice(start, end));
    if (end < rows.length) results.append(moreButton(async () => showFrom(end)));
  }
  results.replaceChildren(...(rows.length ? [...plotOf(columns, rows), element] : [emptyResult(state)]));
  showFrom(0);
  const notes = [
    truncated && "more rows exist",
    columns.some(({ approximate }) => approximate) && "≈ marks approximate columns",
  ];
  setStatus(
    [rows.length ? counted(rows.length, "row") : "No rows", ...notes].filter(Boolean).join(" · "),
    info,
  );
}

/** @type {View} */
async function lines(state, signal) {
  const { namespace, index, query, since, until } = state;
  const [shown, order] = [html("ul", { class: "card entries" }), orderOf(state)];
  // Tables have no pages, and a limit parameter would cut the result of a limit stage.
  const isMetric = isLogql(query) && !/^[\s(]*\{/.test(query);
  const limit =
    isMetric || hasStage(query, "stats", "top", "limit")
      ? undefined
      : hasStage(query, "fields")
        ? FIELDS_ROWS_MAX
        : PAGE_ROWS;
  const language = isLogql(query) ? "auto" : undefined;
  /** @type {string[] | undefined} */
  let names;
  /** @param {string} [page] */
  async function load(page) {
    const response = await fetchJson(
      "search",
      { namespace, index, query, since, until, page, limit, order, language, highlight: true, group: true },
      signal,
    );
    byId("language").hidden = response.language !== "logql";
    byId("wrap").hidden = "columns" in response;
    if ("columns" in response) return showTable(response, state);
    const { rows, next_page, truncated, info } = response;
    const [columns, isRanked] = [(names ??= columnsFor(rows)), Boolean(rows[0]?.pattern_count)];
    if (!page) results.replaceChildren(rows.length ? shown : emptyResult(state));
    if (!page) shown.append(headingItem(columns, isRanked));
    shown.append(...rows.map((row) => rowItem(row, columns)));
    fitColumns(shown, rows, columns);
    noteFields(rows);
    const count = shown.children.length - 1;
    scrolling.disconnect();
    const more = next_page && results.appendChild(moreButton(() => load(next_page)));
    if (more && count < SCROLLED_ROWS_MAX) scrolling.observe(more);
    const unsorted = isRanked ? "one per pattern, most similar first" : `${order ?? "newest"} first`;
    const sorting = hasStage(query, "sort") ? "in the order of the sort stage" : unsorted;
    const rest = truncated && !next_page ? " · more lines exist" : "";
    setStatus(count ? `${counted(count, "line")}, ${sorting}${rest}` : "No matching lines", info);
  }
  await load();
}

/** @type {(limit?: number) => View} */
const patterns =
  (limit = PATTERNS_FIRST) =>
  async (state, signal) => {
    const { namespace, index, query, since, until, by, rank } = state;
    if (by) return changes(true)(state, signal);
    const response = await fetchJson(
      "patterns",
      { namespace, index, query: filterOf(query), since, until, limit, rank: rank || undefined, group: true },
      signal,
    );
    const [found, total] = [response.patterns, response.patterns_total];
    const labels = Object.entries({
      count: "Lines",
      share: rank ? "Bytes" : "Share",
      level: "Level",
      source: "Example from",
      message: `Pattern · click ${PLACEHOLDER} to chart or group by it`,
    });
    const heading = html(
      "li",
      { class: "row heading", "aria-hidden": "true" },
      ...labels.map(([kind, text]) => html("span", { class: kind }, text)),
    );
    results.replaceChildren(
      found.length
        ? list([heading, ...found.map((pattern) => patternItem(pattern, found[0], showPlaceholder))])
        : emptyResult(state),
    );
    if (limit < Math.min(total, PATTERNS_MAX))
      results.append(moreButton(() => patterns(Math.min(4 * limit, PATTERNS_MAX))(state, signal)));
    noteFields(found.map(({ example }) => example));
    setStatus(`${counted(total, "pattern")}, most ${rank ? "bytes" : "frequent"} first`, response.info);
  };

/**
 * With `all`, lists the patterns of each deployment, whether or not they changed.
 * @type {(all: boolean, limit?: number) => View}
 */
const changes =
  (all, limit = PATTERNS_FIRST) =>
  async (state, signal) => {
    const { namespace, index, query, since, until } = state;
    const response = await fetchJson(
      "changes",
      { namespace, index, query: filterOf(query), new_since: since || "1970-01-01", until, all, limit },
      signal,
    );
    const { namespaces } =
      all || namespace === "*" ? { namespaces: [] } : await fetchJson("namespaces", {}, signal);
    const { changes_total: total, rollouts, suspects = [], shifts = [], summary } = response;
    noteFields(response.changes.flatMap(({ example }) => example ?? []));
    const items = response.changes.map((change) => changeItem(change, response.since, !all));
    results.replaceChildren(
      ...(all
        ? [list(items)]
        : [
            ...scopeNotice(namespace, namespaces),
            ...(summary ? [suspectsSection(suspects, summary, response)] : []),
            ...titled("Rollouts", rollouts.map(rolloutItem)),
            ...titled("Slowdowns and missing steps", shifts.slice(0, SHIFTS_MAX).map(shiftItem)),
            ...titled("Changed patterns", items),
          ]),
    );
    if (limit < Math.min(total, PATTERNS_MAX))
      results.append(moreButton(() => changes(all, Math.min(4 * limit, PATTERNS_MAX))(state, signal)));
    const [from, to] = [shortTime(response.since), shortTime(response.new_since)];
    const found = all
      ? `${counted(total, "pattern")}, most frequent first`
      : `${counted(total, "change")}, most surprising first`;
    const hasBaseline = Date.parse(response.new_since) - Date.parse(response.since) > 1;
    setStatus(hasBaseline ? `${found} · compared with ${from} to ${to}` : found, response.info);
    return rollouts;
  };

/** A request can cross namespaces and the ends of the time range, so neither applies. @type {View} */
async function request({ trace }, signal) {
  const response = await fetchJson("trace", { id: trace }, signal);
  results.replaceChildren(...(response.rows.length ? timeline(response) : []));
  const count = `${response.truncated ? "The first " : ""}${counted(response.rows.length, "line")}`;
  setStatus(
    response.rows.length
      ? `${count} from all namespaces that you can read, oldest first`
      : "No matching lines",
    response.info,
  );
}

/** @type {View} */
async function liveTail({ namespace, index, query }, signal) {
  const shown = html("ul", { class: "card entries" });
  /** @type {import("./api.js").Row[]} */
  let waiting = [];
  let skipped = 0;
  function show() {
    if (signal.aborted) return;
    if (shown.querySelector("[open]")) return setStatus("Paused while a line is open");
    fitColumns(shown, waiting, chosenColumns());
    shown.prepend(
      ...waiting
        .splice(0)
        .reverse()
        .map((row) => rowItem(row, chosenColumns())),
    );
    while (shown.children.length > TAIL_ROWS_MAX) shown.lastChild?.remove();
    setStatus(`Live, newest first · open a line to pause${skipped ? ` · ${grouped(skipped)} skipped` : ""}`);
  }
  shown.addEventListener("toggle", show, true);
  results.replaceChildren(shown);
  for (;;) {
    let [reason, isBacklog] = ["The server closed the stream.", true];
    try {
      for await (const { rows, dropped } of tail(
        { namespace, index, query: filterOf(query), backlog: PAGE_ROWS, highlight: true },
        signal,
      )) {
        // Clear the list after a reconnect, so that it has no hidden gap.
        if (isBacklog) shown.replaceChildren();
        waiting = isBacklog ? rows : waiting.concat(rows);
        skipped += dropped + waiting.splice(0, waiting.length - TAIL_ROWS_MAX).length;
        [isBacklog, results.ariaBusy] = [false, "false"];
        show();
      }
    } catch (error) {
      if (signal.aborted || (error instanceof ApiError && [400, 401, 403].includes(error.status)))
        throw error;
      reason = error instanceof ApiError ? error.message : "The connection was lost.";
    }
    setStatus(`${reason} Reconnecting…`);
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
}

const VIEWS = new Map([
  ["patterns", patterns()],
  ["changes", changes(false)],
  ["tail", liveTail],
  ["trace", request],
]);

/** @param {string} name */
export const viewOf = (name) => VIEWS.get(name) ?? lines;
