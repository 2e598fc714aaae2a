// A line that expands to show its body, its fields and the lines around it.

import { fetchJson, fieldsOf } from "./api.js";
import { cellsOf } from "./columns.js";
import { button, byId, grouped, html, marked, visible } from "./dom.js";
import { fieldCondition, narrowedByField, quoted } from "./filter.js";
import { formattedJson, isFormattable } from "./json.js";
import { line, link, source } from "./lists.js";
import { copy, fetchLine, lineId, permanentLink } from "./share.js";
import { isLogql } from "./stages.js";
import { chosenColumns, current, go, toggleColumn, viewOfLines } from "./state.js";

/** @import {Row} from "./api.js" */

// The start of a message carries its meaning, and the query must stay readable.
const SIMILAR_LENGTH_MAX = 200;

const CONTEXT_FIRST = 5;
const CONTEXT_MORE = 25;
const COPIED_MS = 2000;

/** @param {Row} row */
function followLink({ trace_id }) {
  return trace_id
    ? [link({ view: "trace", trace: trace_id }, { class: "follow", title: "Follow this request" }, "trace")]
    : [];
}

/**
 * @param {Row} row
 * @param {string[]} columns
 * @param {Node[]} [steps] in a timeline, the columns that replace the time
 */
export function rowItem(row, columns, steps) {
  const alike = row.pattern_count
    ? [html("span", { class: "count", title: "entries with this pattern" }, `×${grouped(row.pattern_count)}`)]
    : [];
  const summary = line("summary", row, steps, source(row), ...alike, ...cellsOf(row, columns));
  const details = html("details", { "data-line": lineId(row) }, summary);
  details.addEventListener("toggle", () => details.append(detail(row)), { once: true });
  return html("li", {}, details, ...(steps ? [] : followLink(row)));
}

/** @param {Row} row */
function contextLine(row) {
  const item = line("div", row);
  item.append(...followLink(row));
  return item;
}

/** @type {(row: Row, limit: number) => Promise<{before: Row[], after: Row[]}>} */
const fetchContext = ({ namespace, deployment, pod, container, address, timestamp }, limit) =>
  fetchJson("context", { namespace, deployment, pod, container, address, timestamp, limit });

/** A button that extends the context beyond a line. @param {Row} edge @param {boolean} isEarlier */
function extendButton(edge, isEarlier) {
  const side = isEarlier ? "earlier" : "later";
  const more = button(`Show ${side} lines`, extend, { class: "more" });
  async function extend() {
    more.onclick = null;
    try {
      const { before, after } = await fetchContext(edge, CONTEXT_MORE);
      const rows = isEarlier ? before : after;
      more[isEarlier ? "after" : "before"](...rows.map(contextLine));
      edge = rows.at(isEarlier ? 0 : -1) ?? edge;
      more.textContent = rows.length ? `Show ${side} lines` : `No ${side} lines. Check again`;
    } catch (error) {
      more.textContent = visible(`Retry: ${/** @type {Error} */ (error).message}`);
    }
    more.onclick = extend;
  }
  return more;
}

/** @param {Row} row */
function contextOf(row) {
  const [context, own] = [html("div", { class: "context" }, "Loading…"), contextLine(row)];
  own.classList.add("own");
  own.ariaCurrent = "true";
  fetchContext(row, CONTEXT_FIRST).then(
    ({ before, after }) =>
      context.replaceChildren(
        extendButton(before[0] ?? row, true),
        ...before.map(contextLine),
        own,
        ...after.map(contextLine),
        extendButton(after.at(-1) ?? row, false),
      ),
    (error) => context.replaceChildren(error.message),
  );
  return context;
}

/** @type {(label: string, text: () => string, attributes?: Record<string, string>) => HTMLElement} */
function copyButton(label, text, attributes = { class: "action" }) {
  const control = button(
    label,
    async () => {
      control.textContent = (await copy(text())) ? "Copied" : "Copy failed";
      setTimeout(() => (control.textContent = label), COPIED_MS);
    },
    { ...attributes, "aria-live": "polite" },
  );
  return control;
}

/** @type {(name: string, value: string, isTag: boolean) => HTMLElement[]} */
function fieldEntry(name, value, isTag) {
  const term = fieldCondition(name, value, isTag);
  const filters = [
    ["+", "", "Only"],
    ["−", "-", "Exclude"],
  ].map(([sign, prefix, verb]) => {
    const title = `${verb} this ${name}`;
    const narrow = () => go({ query: narrowedByField(name, prefix + term), view: viewOfLines() });
    return button(sign, narrow, { class: "icon", title, "aria-label": title });
  });
  const column = button("", () => toggleColumn(name), {
    class: "icon column",
    title: "Show as a column",
    "aria-label": `Column ${name}`,
    "aria-pressed": String(chosenColumns().includes(name)),
  });
  const copier = copyButton("Copy", () => value, {
    class: "more",
    "aria-label": `Copy the value of ${name}`,
  });
  return [
    html("dt", {}, name),
    html("dd", {}, ...(isLogql(current().query) ? [] : filters), column, html("code", {}, value), copier),
  ];
}

/** Returns the body and, if it is JSON, a button that shows it as stored. @param {Row} row */
function bodyOf({ body, highlights }) {
  const raw = html("pre", {}, ...marked(body, highlights?.body));
  if (!isFormattable(body)) return [raw];
  const formatted = html("pre", {}, formattedJson(body, highlights?.body));
  const toggle = button(
    "Raw",
    () => {
      if (raw.isConnected) raw.replaceWith(formatted);
      else formatted.replaceWith(raw);
      toggle.ariaPressed = String(raw.isConnected);
    },
    { class: "action", "aria-pressed": "false" },
  );
  return [formatted, toggle];
}

/** @param {Row} row */
function detail(row) {
  const { namespace, deployment, pod, container } = row;
  const fields = [
    ...Object.entries({ namespace, deployment, pod, container }).flatMap(([name, value]) =>
      value ? fieldEntry(name, value, true) : [],
    ),
    ...[...fieldsOf(row)].flatMap(([name, value]) => fieldEntry(name, value, false)),
  ];
  const words = [...row.message.slice(0, 2 * SIMILAR_LENGTH_MAX)]
    .slice(0, SIMILAR_LENGTH_MAX)
    .join("")
    .replace(/[\s\p{C}]+/gu, " ")
    .trim();
  const [body, ...toggle] = bodyOf(row);
  const actions = [
    ...(row.trace_id
      ? [link({ view: "trace", trace: row.trace_id }, { class: "action" }, "Follow request")]
      : []),
    ...(/[\p{L}\p{N}]/u.test(words)
      ? [link({ view: "lines", query: `near:${quoted(words)}` }, { class: "action" }, "More like this")]
      : []),
    copyButton("Copy line", () => row.body),
    copyButton("Copy link to line", () => permanentLink(lineId(row))),
    ...toggle,
  ];
  return html(
    "div",
    { class: "detail" },
    html("div", { class: "chips" }, ...actions),
    body,
    html("dl", {}, ...fields),
    html("h2", {}, "Surrounding lines from this container"),
    contextOf(row),
  );
}

/**
 * Shows the line that the URL names above the results, which need not contain it.
 * @param {AbortSignal} signal
 */
export async function showLinkedLine(signal) {
  const [{ line: id }, section] = [current(), byId("linked")];
  if (!id) return;
  const content = await fetchLine(id, signal).then(
    (row) => html("ul", { class: "card" }, rowItem(row, [])),
    (error) => html("p", { class: "notice" }, `Cannot show the linked line: ${error.message}`),
  );
  if (signal.aborted) return;
  section.replaceChildren(
    html(
      "div",
      { class: "bar" },
      html("h2", {}, "Linked line"),
      button("Close", () => go({})),
    ),
    content,
  );
  section.querySelector("summary")?.click();
}
