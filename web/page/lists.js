// List items: an entry that expands to show its fields and context, a pattern, and a rollout.

import { ask } from "./api.js";
import { barsPath, button, grouped, html, marked, shortTime, svg } from "./dom.js";
import { condition, go, linkTo, narrowed } from "./state.js";

/** @import {Change, Rollout, Row} from "./api.js" */

// More than a collapsed row can show. A line can be a megabyte long.
const MESSAGE_LENGTH_MAX = 600;

/** @param {string} severity */
const level = (severity) => html("span", { class: "level" }, severity === "unspecified" ? "" : severity);

/** @param {{namespace: string, deployment?: string, pod?: string}} of */
const source = (of) => html("span", { class: "source" }, [of.namespace, of.deployment || of.pod].filter(Boolean).join("/"));

/** @param {string} at */
const time = (at, end = 19) => html("time", { title: at }, shortTime(at, end));

/** @type {(tag: string, row: Row, ...columns: Node[]) => HTMLElement} */
function line(tag, row, ...columns) {
  const message = html("span", { class: "message" }, ...marked(row.message.slice(0, MESSAGE_LENGTH_MAX), row.highlights?.message));
  return html(tag, { class: "row", "data-level": row.severity }, time(row.timestamp, 23), level(row.severity), ...columns, message);
}

/** @param {Row} row */
export function rowItem(row) {
  const alike = row.pattern_count ? [html("span", { class: "count", title: "entries with this pattern" }, `×${grouped(row.pattern_count)}`)] : [];
  const details = html("details", {}, line("summary", row, source(row), ...alike));
  details.addEventListener("toggle", () => details.append(detail(row)), { once: true });
  return html("li", {}, details);
}

/** @param {Row} row */
function detail(row) {
  const { namespace, deployment, pod, container, address, timestamp } = row;
  const tags = Object.entries({ namespace, deployment, pod, container }).filter(([, value]) => value);
  const fields = [...tags, ...Object.entries({ ...row.fields, ...row.attributes })].flatMap(([name, value], at) => {
    // Quote the name, so that a field of the line is not mistaken for a reserved field.
    const reserved = /^(body|container|deployment|namespace|near|pattern|pod|severity|timestamp)(?=:)/;
    const term = condition(name, String(value)).replace(reserved, at < tags.length ? "$1" : '"$1"');
    const filters = [["+", "", "Only"], ["−", "-", "Exclude"]].map(([sign, prefix, verb]) => {
      const title = `${verb} this ${name}`;
      return button(sign, () => go({ query: narrowed(prefix + term) }), { title, "aria-label": title });
    });
    return [html("dt", {}, name), html("dd", {}, ...filters, html("code", {}, String(value)))];
  });
  const context = html("div", { class: "context" }, "Loading…");
  const own = line("div", row);
  own.classList.add("own");
  own.ariaCurrent = "true";
  ask("context", { namespace, deployment, pod, container, address, timestamp }).then(
    ({ before, after }) => context.replaceChildren(...before.map((other) => line("div", other)), own, ...after.map((other) => line("div", other))),
    (error) => context.replaceChildren(error.message),
  );
  const body = html("pre", {}, ...marked(row.body, row.highlights?.body));
  const parts = [body, html("dl", {}, ...fields), html("h2", {}, "Surrounding lines from this container"), context];
  return html("div", { class: "detail" }, ...parts);
}

/** @type {(target: Partial<import("./state.js").State>, ...columns: Node[]) => HTMLElement} */
function linkItem(target, ...columns) {
  const link = html("a", { class: "row", href: linkTo(target) }, ...columns);
  link.onclick = (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    go(target);
  };
  return html("li", {}, link);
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
export function patternItem(change, baseline, hasTime) {
  const highest = Math.max(1, ...change.series);
  const box = { viewBox: `0 ${-highest} ${change.series.length} ${highest}`, preserveAspectRatio: "none", "aria-hidden": "true" };
  const text = change.message.slice(0, MESSAGE_LENGTH_MAX).split(/(<\*>)/).map((part, at) => (at % 2 ? html("var", {}, part) : part));
  const variants = change.variants > 1 ? [html("small", {}, ` ${grouped(change.variants)} variants`)] : [];
  const item = linkItem(
    { view: "lines", query: narrowed(change.query), ...(change.count ? {} : { since: baseline.slice(0, 19) }) },
    html("span", { class: `badge ${change.change}` }, badgeText(change)),
    html("span", { class: "count", title: "entries" }, grouped(change.count)),
    svg("svg", box, svg("path", { d: barsPath(change.series) })),
    ...(hasTime ? [time(change.at)] : []),
    level(change.severity),
    source(change),
    html("span", { class: "message" }, ...text, ...variants),
  );
  item.dataset.level = change.severity;
  return item;
}

/** @param {Rollout} rollout */
export function rolloutItem(rollout) {
  const query = `${condition("namespace", rollout.namespace)} ${condition("deployment", rollout.deployment)}`;
  const target = { query, since: rollout.at.slice(0, 19) };
  const message = html("span", { class: "message" }, rollout.message);
  return linkItem(target, html("span", { class: "badge" }, "rollout"), time(rollout.at), source(rollout), message);
}
