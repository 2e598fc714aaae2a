// The views below the histogram: lines or a table, patterns, changes, or the live tail.

import { ApiError, ask, tail } from "./api.js";
import { button, byId, counted, grouped, html, shortTime, visible } from "./dom.js";
import { patternItem, rolloutItem, rowItem } from "./lists.js";
import { plotOf } from "./plot.js";
import { filterOf, go, stageNames } from "./state.js";
import { emptyTable } from "./table.js";

/** @typedef {(state: import("./state.js").State, signal: AbortSignal) => Promise<import("./api.js").Rollout[] | void>} View */

const PAGE_ROWS = 50;
const TABLE_PAGE_ROWS = 100;
const FIELDS_ROWS_MAX = 500;
const PATTERNS_FIRST = 25;
const PATTERNS_MAX = 1000;
const TAIL_ROWS_MAX = 500;
const RECONNECT_MS = 2000;

// Longer than a leader election in the metadata group.
const OLD_VIEW_MS = 10_000;

const results = byId("results");

/** @param {string} text @param {import("./api.js").Info} [info] */
export function tell(text, info) {
  const stale = info && info.view_age_ms >= OLD_VIEW_MS ? ["The metadata group is unreachable: the newest entries are missing."] : [];
  const told = visible(info ? [`${text} · ${Math.ceil(info.elapsed_ms)} ms`, ...info.hints, ...info.degraded, ...stale].join("\n") : text);
  // Avoid redundant updates, because a screen reader announces each one.
  if (byId("status").textContent !== told) byId("status").textContent = told;
}

/** @param {HTMLElement[]} items */
const list = (items) => html("ul", { class: "card" }, ...items);

/** A button that loads more items and focuses the first new one. @param {() => Promise<unknown>} load */
function moreButton(load) {
  const rows = () => /** @type {NodeListOf<HTMLElement>} */ (results.querySelectorAll("summary, a.row, tbody tr"));
  const more = button("Show more", () => {
    const shown = rows().length;
    more.remove();
    load().then(() => rows()[shown]?.focus(), (error) => {
      if (error.name === "AbortError") return;
      tell(error.message);
      results.append(more);
    });
  });
  return more;
}

const allTimeButton = () => button("Search all time", () => go({ since: "", until: "" }));

/** @param {import("./api.js").Table} answer @param {import("./state.js").State} state */
function showTable({ columns, rows, truncated, info }, { query, since, until }) {
  const { element, append } = emptyTable(columns, rows, query);
  /** @param {number} start */
  function showFrom(start) {
    const end = start + TABLE_PAGE_ROWS;
    append(rows.slice(start, end));
    if (end < rows.length) results.append(moreButton(async () => showFrom(end)));
  }
  results.replaceChildren(...(rows.length ? [...plotOf(columns, rows), element] : since || until ? [allTimeButton()] : []));
  showFrom(0);
  const notes = [truncated && "more rows exist", columns.some(({ approximate }) => approximate) && "≈ marks approximate columns"];
  tell([rows.length ? counted(rows.length, "row") : "No rows", ...notes].filter(Boolean).join(" · "), info);
}

/** @type {View} */
async function lines(state, signal) {
  const { namespace, index, query, since, until } = state;
  const [shown, stages] = [list([]), stageNames(query)];
  // Tables have no pages, and a limit parameter would cut the result of a limit stage.
  const limit = stages.includes("stats") || stages.includes("limit") ? undefined : stages.includes("fields") ? FIELDS_ROWS_MAX : PAGE_ROWS;
  /** @param {string} [page] */
  async function load(page) {
    const answer = await ask("search", { namespace, index, query, since, until, page, limit, highlight: true }, signal);
    if ("columns" in answer) return showTable(answer, state);
    const { rows, next_page, info } = answer;
    shown.append(...rows.map(rowItem));
    if (!page) results.replaceChildren(shown);
    if (next_page) results.append(moreButton(() => load(next_page)));
    const count = shown.children.length;
    if (!count && (since || until)) results.append(allTimeButton());
    const unsorted = rows[0]?.pattern_count ? "one per pattern, most similar first" : "newest first";
    const order = stages.includes("sort") ? "in the order of the sort stage" : unsorted;
    tell(count ? `${counted(count, "line")}, ${order}` : "No matching lines", info);
  }
  await load();
}

/** @type {(all: boolean, limit?: number) => View} */
const patterns = (all, limit = PATTERNS_FIRST) => async (state, signal) => {
  const { namespace, index, query, since, until } = state;
  const answer = await ask("changes", { namespace, index, query: filterOf(query), new_since: since || "1970-01-01", until, all, limit }, signal);
  const { changes, changes_total: total, rollouts } = answer;
  results.replaceChildren(list(all ? [] : rollouts.map(rolloutItem)), list(changes.map((change) => patternItem(change, answer.since, !all))));
  if (limit < Math.min(total, PATTERNS_MAX)) results.append(moreButton(() => patterns(all, Math.min(4 * limit, PATTERNS_MAX))(state, signal)));
  const [from, to] = [shortTime(answer.since), shortTime(answer.new_since)];
  const found = all ? `${counted(total, "pattern")}, most frequent first` : `${counted(total, "change")}, most surprising first`;
  const hasBaseline = Date.parse(answer.new_since) - Date.parse(answer.since) > 1;
  tell(hasBaseline ? `${found} · compared with ${from} to ${to}` : found, answer.info);
  return rollouts;
};

/** @type {View} */
async function liveTail({ namespace, index, query }, signal) {
  const shown = list([]);
  /** @type {import("./api.js").Row[]} */
  let waiting = [];
  let skipped = 0;
  function show() {
    if (signal.aborted) return;
    if (shown.querySelector("[open]")) return tell("Paused while a line is open");
    shown.prepend(...waiting.splice(0).reverse().map(rowItem));
    while (shown.children.length > TAIL_ROWS_MAX) shown.lastChild?.remove();
    tell(`Live, newest first · open a line to pause${skipped ? ` · ${grouped(skipped)} skipped` : ""}`);
  }
  shown.addEventListener("toggle", show, true);
  results.replaceChildren(shown);
  for (;;) {
    let [reason, isBacklog] = ["The server closed the stream.", true];
    try {
      for await (const { rows, dropped } of tail({ namespace, index, query: filterOf(query), backlog: PAGE_ROWS, highlight: true }, signal)) {
        // Clear the list after a reconnect, so that it has no hidden gap.
        if (isBacklog) shown.replaceChildren();
        waiting = isBacklog ? rows : waiting.concat(rows);
        skipped += dropped + waiting.splice(0, waiting.length - TAIL_ROWS_MAX).length;
        [isBacklog, results.ariaBusy] = [false, "false"];
        show();
      }
    } catch (error) {
      if (signal.aborted || (error instanceof ApiError && [400, 401, 403].includes(error.status))) throw error;
      reason = error instanceof ApiError ? error.message : "The connection was lost.";
    }
    tell(`${reason} Reconnecting…`);
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
}

/** @param {string} name */
export const viewOf = (name) => new Map([["patterns", patterns(true)], ["changes", patterns(false)], ["tail", liveTail]]).get(name) ?? lines;
