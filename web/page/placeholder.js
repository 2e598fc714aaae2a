// The dialog that turns a placeholder of a pattern into a chart, a ranking or a column.

import { fetchLines } from "./api.js";
import { byId, counted, dialog, html, shortened } from "./dom.js";
import { extractionOf } from "./extract.js";
import { fieldName, filterOf, narrowed, patternFilter } from "./filter.js";
import { bucketDuration } from "./histogram.js";
import { link } from "./lists.js";
import { SERIES_MAX } from "./plot.js";
import { lineId } from "./share.js";
import { current } from "./state.js";

/** @import {Pattern} from "./api.js" */

// From each end of the time range, because a format can change with a rollout.
const SAMPLE_ROWS = 50;
const EXAMPLES_MAX = 5;
const EXAMPLE_LENGTH_MAX = 60;

// A number, a duration or a size.
const QUANTITY = /^[+-]?(\d+(\.\d+)?( ?([kKMGT]i?)?B)?|(\d+(\.\d+)? ?([nµum]?s|m|h))+)$/;

/** @param {Pattern} pattern @param {number} at */
async function choices(pattern, at) {
  const { namespace, index, since, until } = current();
  const query = narrowed(patternFilter(pattern), filterOf(current().query));
  const pages = await Promise.all(
    ["newest", "oldest"].map((order) =>
      fetchLines({ namespace, index, query, since, until, order, limit: SAMPLE_ROWS }),
    ),
  );
  const rows = [...new Map(pages.flatMap(({ rows }) => rows).map((row) => [lineId(row), row])).values()];
  const extraction = extractionOf(pattern.message, at, rows);
  if (!extraction)
    throw new Error("No constant text delimits this value. Extract it with a regexp stage instead.");
  const { name, stages, values } = extraction;
  const [field, distinct] = [fieldName(name), [...new Set(values)]];
  const time = `time(${bucketDuration()})`;
  const chart = values.every((value) => QUANTITY.test(value))
    ? `avg(${field}), p95(${field}), max(${field}) by ${time}`
    : distinct.length <= SERIES_MAX
      ? `count() by ${time}, ${field}`
      : `count_distinct(${field}) by ${time}`;
  /** @param {string[]} more */
  const target = (...more) => ({ view: "lines", query: [query, ...stages, ...more].join("\n| ") });
  const examples = distinct.slice(0, EXAMPLES_MAX).map((value) => shortened(value, EXAMPLE_LENGTH_MAX));
  const coverage = `Matches ${values.length} of ${counted(rows.length, "sampled line")}.`;
  return [
    html("pre", {}, stages.length ? `| ${stages[0]}` : `The field ${field}`),
    html("p", {}, "Values: ", html("code", {}, examples.join(", "))),
    values.length < rows.length
      ? html("p", { class: "notice" }, `${coverage} The others may have no value or a wrong one.`)
      : html("p", {}, coverage),
    html(
      "div",
      { class: "chips" },
      link(target(`stats ${chart}`), { class: "action" }, "Chart over time"),
      link(target(`top 20 ${field}`), { class: "action" }, "Group by value"),
      link(
        { ...target(), ...(!stages.length && { columns: name }) },
        { class: "action" },
        "Show as a column",
      ),
    ),
  ];
}

/** @param {Pattern} pattern @param {number} at the index of the placeholder */
export async function showPlaceholder(pattern, at) {
  // A later call detaches this element, so a slow response cannot replace a newer one.
  const loading = html("p", {}, "Loading…");
  byId("extraction").replaceChildren(loading);
  dialog("placeholder").showModal();
  loading.replaceWith(
    ...(await choices(pattern, at).catch((error) => [html("p", { class: "notice" }, error.message)])),
  );
  byId("extraction").querySelector("a")?.focus();
}

addEventListener("popstate", () => dialog("placeholder").close());
