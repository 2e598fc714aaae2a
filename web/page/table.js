// The table that a query with a stats, top or fields stage returns.

import { sortButton } from "./columns.js";
import { button, cellText, html } from "./dom.js";
import { condition, narrowedByField } from "./filter.js";
import { aliasesOf, isAggregation, isLogql, isStage, stagesOf } from "./stages.js";
import { go } from "./state.js";

/** @import {Cell, Column} from "./api.js" */

/**
 * Whether a column is named after its field, so that NAME:VALUE selects a group. Aliases and quoted names are
 * not, and some names mean something else in a filter.
 * @param {Column} column
 * @param {string} query
 */
function isFilterable({ name, kind }, query) {
  const stages = stagesOf(query);
  const final = stages.slice(stages.findIndex(isStage("stats", "top")));
  const isRenamed = aliasesOf(final).includes(name) || final.some((stage) => stage.includes(`"${name}"`));
  return (
    kind === "group" &&
    !isLogql(query) &&
    /^[\w./@-]+$/.test(name) &&
    !["body", "message", "msg", "near"].includes(name) &&
    !isRenamed
  );
}

/** @type {(column: Column, value: Cell, isFilter: boolean) => Node | string} */
function cellContent(column, value, isFilter) {
  const text = cellText(column, value);
  if (value === null) return html("small", { title: "no value" }, text);
  if (column.unit) return html("span", { title: `${value} ${column.unit}` }, text);
  if (!isFilter || value === "") return text;
  return button(
    text,
    () => go({ query: narrowedByField(column.name, condition(column.name, String(value))) }),
    {
      title: `Only this ${column.name}`,
    },
  );
}

/**
 * Returns a table without rows, and a function that appends some.
 * @param {Column[]} columns
 * @param {Record<string, Cell>[]} rows
 * @param {string} query
 */
export function emptyTable(columns, rows, query) {
  const classes = columns.map(({ name, kind }) => {
    const values = rows.map((row) => row[name]).filter((value) => value !== null);
    return values.length && values.every((value) => typeof value === "number")
      ? "number"
      : kind === "time"
        ? "bucket"
        : "text";
  });
  const filters = columns.map((column) => isFilterable(column, query));
  // Entries are sorted before a fields stage renames their columns.
  const unsortable = isAggregation(query) ? [] : aliasesOf(stagesOf(query).filter(isStage("fields")));
  const heads = columns.map(({ name, approximate }, at) => {
    return html(
      "th",
      { scope: "col", class: classes[at] },
      ...(approximate ? [html("abbr", { title: "approximate" }, "≈"), " "] : []),
      isLogql(query) || unsortable.includes(name) ? name : sortButton(name),
    );
  });
  const body = html("tbody");
  const table = html("table", {}, html("thead", {}, html("tr", {}, ...heads)), body);
  /** @param {Record<string, Cell>} row */
  function tableRow(row) {
    const cells = columns.map((column, at) =>
      html("td", { class: classes[at] }, cellContent(column, row[column.name], filters[at])),
    );
    return html("tr", { tabindex: "-1" }, ...cells);
  }
  return {
    // Focusable, so that the arrow keys can scroll a wide table.
    element: html(
      "div",
      { class: "card table", role: "region", "aria-label": "Result table", tabindex: "0" },
      table,
    ),
    append: (/** @type {Record<string, Cell>[]} */ more) => body.append(...more.map(tableRow)),
  };
}
