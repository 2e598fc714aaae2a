// The columns of a list of lines, and the headings that sort it.

import { fieldsOf } from "./api.js";
import { button, html, shortened } from "./dom.js";
import { TAGS, fieldName } from "./filter.js";
import { sourceText } from "./lists.js";
import {
  comparedFields,
  computedFields,
  hasStage,
  isLogql,
  sortKeyOf,
  sortedBy,
  withoutSort,
} from "./stages.js";
import { chosenColumns, current, go, toggleColumn } from "./state.js";

/** @import {Row} from "./api.js" */

const CELL_LENGTH_MAX = 80;
const COLUMN_WIDTH_MAX = 32;
const SOURCE_WIDTH_MAX = 26;
const AUTOMATIC_MAX = 4;

// Every line shows these already.
const BUILT_IN = /^(@?timestamp|time|severity|level|body|message|msg)$/;

/** @param {Row} row @param {string} name */
function cellOf(row, name) {
  const values = TAGS.includes(name) ? new Map(Object.entries(row)) : fieldsOf(row);
  return shortened(String(values.get(name) ?? ""), CELL_LENGTH_MAX);
}

/** The chosen columns, and the fields that the query computes, sorts by or compares. @param {Row[]} rows */
export function columnsFor(rows) {
  const { query } = current();
  const used = new Set([...computedFields(query), sortKeyOf(query)?.name ?? "", ...comparedFields(query)]);
  const automatic = [...used].filter(
    (name) => !BUILT_IN.test(name) && rows.some((row) => fieldsOf(row).has(name)),
  );
  return [...new Set([...chosenColumns(), ...automatic.slice(0, AUTOMATIC_MAX)])];
}

/** @type {(at: number, name: string, ...content: (Node | string)[]) => HTMLElement} */
function cell(at, name, ...content) {
  const element = html("span", { class: "cell", "data-name": name }, ...content);
  element.style.setProperty("--letters", `var(--column-${at})`);
  return element;
}

/** @type {(row: Row, columns: string[]) => HTMLElement[]} */
export const cellsOf = (row, columns) => columns.map((name, at) => cell(at, name, cellOf(row, name)));

/**
 * Widens the columns of a list to fit more rows.
 * @type {(list: HTMLElement, rows: Row[], columns: string[]) => void}
 */
export function fitColumns({ style }, rows, columns) {
  /** @type {(property: string, widthMax: number, texts: string[]) => void} */
  function widen(property, widthMax, texts) {
    const needed = Math.max(Number(style.getPropertyValue(property)), ...texts.map(({ length }) => length));
    style.setProperty(property, String(Math.min(widthMax, needed)));
  }
  widen("--source", SOURCE_WIDTH_MAX, ["Source ↓ ", ...rows.map(sourceText)]);
  columns.forEach((name, at) =>
    widen(`--column-${at}`, COLUMN_WIDTH_MAX, [
      chosenColumns().includes(name) ? `${name} ↓ × ` : `${name} ↓`,
      ...rows.map((row) => cellOf(row, name)),
    ]),
  );
}

/**
 * @param {string} label
 * @param {boolean | undefined} isDescending the current order, if it is by this column
 * @param {Partial<import("./state.js").State>} target
 */
function orderButton(label, isDescending, target) {
  const order = isDescending === undefined ? "" : isDescending ? "descending" : "ascending";
  return button(label, () => go(target), {
    "aria-label": `Sort by ${label}${order && `, now ${order}`}`,
    "data-order": order,
    "data-key": `sort ${label}`,
  });
}

/** A heading that writes a sort stage, so that all matches are sorted. @param {string} name */
export function sortButton(name, label = name) {
  const { query } = current();
  const key = sortKeyOf(query);
  return orderButton(label, key?.name === name ? key.isDescending : undefined, {
    query: sortedBy(query, fieldName(name)),
    order: "",
  });
}

/** @param {string[]} columns @param {boolean} isRanked whether the lines are from a semantic search */
export function headingItem(columns, isRanked) {
  const { query, order } = current();
  const isNewest = hasStage(query, "sort") ? undefined : order !== "oldest";
  const byTime = orderButton("Time", isNewest, {
    query: withoutSort(query),
    order: isNewest ? "oldest" : "",
  });
  const heading = (/** @type {string} */ name, label = name) =>
    isRanked || isLogql(query) ? label : sortButton(name, label);
  const cells = columns.map((name, at) => {
    const remove = button("×", () => toggleColumn(name), { "aria-label": `Remove column ${name}` });
    return cell(at, name, heading(name), ...(chosenColumns().includes(name) ? [remove] : []));
  });
  return html(
    "li",
    { class: "row heading" },
    html("span", { class: "when" }, isRanked ? "Time" : byTime),
    html("span", { class: "level" }, heading("severity", "Level")),
    html("span", { class: "source" }, heading("deployment", "Source")),
    ...(isRanked ? [html("span", { class: "count" }, "Lines")] : []),
    ...cells,
    html("span", { class: "message" }, "Message"),
  );
}
