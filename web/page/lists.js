// List items: a line, a pattern, a change, and a rollout.

import { barsPath, button, counted, grouped, html, marked, quantityText, svg, visible } from "./dom.js";
import { PLACEHOLDER } from "./extract.js";
import { condition, narrowed, patternFilter } from "./filter.js";
import { go, linkTo } from "./state.js";
import { shortTime } from "./time.js";

/** @import {Change, Pattern, Rollout, Row} from "./api.js" */
/** @import {State} from "./state.js" */

/** Selects what the keyboard moves between. */
export const ROWS = "summary, a.row, .pattern > a, tbody tr";

// More than a collapsed row can show. A line can be a megabyte long.
const MESSAGE_LENGTH_MAX = 600;

/** @param {string} severity */
const level = (severity) => html("span", { class: "level" }, severity === "unspecified" ? "" : severity);

/** @param {{namespace: string, deployment?: string, pod?: string}} of */
export const sourceText = (of) => [of.namespace, of.deployment || of.pod].filter(Boolean).join("/");

/** @param {{namespace: string, deployment?: string, pod?: string}} of */
export const source = (of) =>
  html("span", { class: "source", title: visible(sourceText(of)) }, sourceText(of));

/** @param {string} at */
const time = (at, end = 19) => html("time", { title: at }, shortTime(at, end));

/**
 * A link to another state of the page.
 * @type {(target: Partial<State>, attributes: Record<string, string>, ...children: (Node | string)[]) =>
 *   HTMLElement}
 */
export function link(target, attributes, ...children) {
  const anchor = html("a", { ...attributes, href: linkTo(target) }, ...children);
  anchor.onclick = (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    go(target);
    scrollTo(0, 0);
  };
  return anchor;
}

/** @type {(target: Partial<State>, ...columns: Node[]) => HTMLElement} */
export const linkItem = (target, ...columns) => html("li", {}, link(target, { class: "row" }, ...columns));

/** @type {(tag: string, row: Row, lead?: Node[], ...columns: Node[]) => HTMLElement} */
export function line(tag, row, lead = [time(row.timestamp, 23)], ...columns) {
  const message = html(
    "span",
    { class: "message" },
    ...marked(row.message.slice(0, MESSAGE_LENGTH_MAX), row.highlights?.message),
  );
  return html(
    tag,
    { class: "row", "data-level": row.severity },
    ...lead,
    level(row.severity),
    ...columns,
    message,
  );
}

/**
 * @param {{message: string, variants?: number}} pattern
 * @param {(at: number) => HTMLElement} placeholder
 */
function patternText({ message, variants = 1 }, placeholder = () => html("var", {}, PLACEHOLDER)) {
  const parts = message
    .slice(0, MESSAGE_LENGTH_MAX)
    .split(PLACEHOLDER)
    .flatMap((literal, at) => (at ? [placeholder(at - 1), literal] : [literal]));
  return html(
    "span",
    { class: "message" },
    ...parts,
    ...(variants > 1 ? [html("small", {}, ` ${grouped(variants)} variants`)] : []),
  );
}

/** @type {(pattern: {message: string, example: Row | null}, text: HTMLElement) => HTMLElement} */
function withExample({ message, example }, text) {
  const body = (message.includes(PLACEHOLDER) && example?.body) || "";
  // A prefix, or the other members of a JSON object, could push the first value out of view.
  const [before, after = ""] = message.split(PLACEHOLDER);
  const neighbour = body.indexOf(before.split(": ").at(-1) || after);
  const start = body.startsWith("{")
    ? body.lastIndexOf('"', neighbour) + 1
    : Math.max(0, body.indexOf(before));
  const shown = (start ? "…" : "") + body.slice(start, start + MESSAGE_LENGTH_MAX);
  return html("div", { class: "template" }, text, ...(shown ? [html("samp", {}, shown)] : []));
}

/**
 * @param {Pattern} pattern
 * @param {Pattern} largest the first pattern of the ranking
 * @param {(pattern: Pattern, at: number) => void} choose called with the index of a clicked placeholder
 */
export function patternItem(pattern, largest, choose) {
  const { bytes, count, example } = pattern;
  const percent = pattern.share < 0.001 ? "<0.1%" : `${(100 * pattern.share).toFixed(1)}%`;
  const share = html(
    "span",
    { class: "share" },
    bytes === undefined ? percent : quantityText(Number(bytes.toPrecision(3)), "bytes"),
  );
  share.style.setProperty("--share", `${(100 * (bytes ?? count)) / (largest.bytes ?? largest.count)}%`);
  const text = patternText(pattern, (at) =>
    button(PLACEHOLDER, () => choose(pattern, at), {
      title: "Chart or group by this value",
      "aria-label": `Placeholder ${at + 1}`,
    }),
  );
  // A link cannot contain the buttons, so the style sheet stretches this one over the row.
  const lines = link(
    { view: "lines", query: narrowed(patternFilter(pattern)) },
    { class: "count", "aria-label": `${counted(count, "line")}: ${text.textContent}` },
    grouped(count),
  );
  return html(
    "li",
    { class: "row pattern", "data-level": example.severity },
    lines,
    share,
    level(example.severity),
    source(example),
    withExample(pattern, text),
  );
}

/** @param {Change} change */
function badgeText({ change, factor }) {
  if (change === "more" && factor !== null) return `×${factor.toFixed(factor < 10 ? 1 : 0)}`;
  if (change === "fewer" && factor !== null) return `−${Math.round(100 * (1 - factor))}%`;
  return change === "steady" ? "" : change;
}

/**
 * @param {Change} change
 * @param {string} baseline the start time for showing the lines of a pattern that disappeared
 * @param {boolean} hasTime
 */
export function changeItem(change, baseline, hasTime) {
  const highest = Math.max(1, ...change.series);
  const box = {
    viewBox: `0 ${-highest} ${change.series.length} ${highest}`,
    preserveAspectRatio: "none",
    "aria-hidden": "true",
  };
  const item = linkItem(
    {
      view: "lines",
      query: narrowed(change.query),
      ...(change.count ? {} : { since: baseline.slice(0, 19) }),
    },
    html("span", { class: `badge ${change.change}` }, badgeText(change)),
    html("span", { class: "count", title: "entries" }, grouped(change.count)),
    svg("svg", box, svg("path", { d: barsPath(change.series) })),
    ...(hasTime ? [time(change.at)] : []),
    level(change.severity),
    source(change),
    withExample(change, patternText(change)),
  );
  item.dataset.level = change.severity;
  return item;
}

/** @param {Rollout} rollout */
export function rolloutItem(rollout) {
  const query = `${condition("namespace", rollout.namespace)} ${condition("deployment", rollout.deployment)}`;
  const target = { query, since: rollout.at.slice(0, 19) };
  const message = html("span", { class: "message" }, rollout.message);
  return linkItem(
    target,
    html("span", { class: "badge" }, "rollout"),
    time(rollout.at),
    source(rollout),
    message,
  );
}
