// The sidebar: the fields of the selected namespaces, and their most frequent values among the matches.

import { fetchJson } from "./api.js";
import { button, byId, counted, grouped, html, input, shortened } from "./dom.js";
import { TAGS, countedQuery, fieldCondition, narrowedByField } from "./filter.js";
import { isLogql } from "./stages.js";
import { chosenColumns, current, go, toggleColumn } from "./state.js";

/** @import {Row} from "./api.js" */

const SHOWN_KEY = "siltstone-sidebar";
const VALUES_FIRST = 5;
const VALUES_MAX = 50;
const VALUE_LENGTH_MAX = 120;
const USED_FIELDS_MAX = 100;
const OTHER_FIELDS_MAX = 20;

// The rows already show these, except for `pattern`: a count by that name returns pattern ids instead of the
// field's values.
const NOT_LISTED = /^(@?timestamp|time|ts|level|message|msg|body|pattern)$/;

const narrowScreen = matchMedia("(max-width: 62rem)");
const expanded = new Set(["deployment"]);
let isShown = !narrowScreen.matches && localStorage.getItem(SHOWN_KEY) !== "false";

/** The names in the selected namespaces. @type {string[]} */
let names = [];
/** How many of the displayed lines have each field. @type {Map<string, number>} */
const inResults = new Map();
/**
 * The lists of values for the current query, so that filtering the names repeats no request.
 * @type {Map<string, HTMLElement>}
 */
const loaded = new Map();
/**
 * Set once the results have loaded, so that the sidebar's requests do not delay them.
 * @type {AbortSignal | undefined}
 */
let signal;
let hasFailed = false;

/** @param {Row[]} rows */
export function noteFields(rows) {
  for (const name of rows.flatMap((row) => Object.keys({ ...row.fields, ...row.attributes })))
    inResults.set(name, (inResults.get(name) ?? 0) + 1);
}

/** @type {(name: string, value: {value: string, count: number}, total: number) => HTMLElement} */
function valueItem(name, { value, count }, total) {
  const [term, text] = [fieldCondition(name, value), shortened(value, VALUE_LENGTH_MAX) || '""'];
  const only = button("", () => go({ query: narrowedByField(name, term) }), {
    class: "value",
    title: `${((100 * count) / total).toFixed(1)}% of the matches`,
  });
  only.append(html("span", {}, text), html("small", {}, grouped(count)));
  only.style.setProperty("--share", `${(100 * count) / total}%`);
  const labels = { title: "Exclude", "aria-label": `Exclude ${name} ${text}` };
  return html(
    "li",
    {},
    only,
    button("−", () => go({ query: narrowedByField(name, `-${term}`) }), { class: "icon", ...labels }),
  );
}

/** @type {(name: string, box: HTMLElement, limit: number) => Promise<void>} */
async function loadValues(name, box, limit) {
  const { namespace, index, since, until } = current();
  if (hasFailed) return box.replaceChildren(html("small", {}, "Correct the query to see values."));
  try {
    const { values, values_total, count } = await fetchJson(
      "count",
      { namespace, index, query: countedQuery(current()), since, until, by: name, limit },
      signal,
    );
    const rest = counted(values_total - values.length, "more value");
    const more =
      limit < VALUES_MAX
        ? button(rest, () => loadValues(name, box, VALUES_MAX), { class: "more" })
        : html("small", {}, rest);
    const items = html("ul", {}, ...values.map((value) => valueItem(name, value, count)));
    box.replaceChildren(
      values.length ? items : html("small", {}, "No match has this field."),
      ...(values_total > values.length ? [more] : []),
    );
  } catch (error) {
    box.replaceChildren(html("small", {}, /** @type {Error} */ (error).message));
  }
}

/** @param {string} name */
function valuesOf(name) {
  const box = loaded.get(name) ?? html("div", { class: "values" }, html("small", {}, "Loading…"));
  if (!loaded.has(name)) loadValues(name, box, VALUES_FIRST);
  loaded.set(name, box);
  return box;
}

/** @param {string} name */
function fieldItem(name) {
  const head = button(name, () => (expanded.delete(name) || expanded.add(name)) && show(), {
    class: "name",
    "data-key": `name ${name}`,
  });
  const isColumn = String(chosenColumns().includes(name));
  const labels = {
    title: "Show as a column",
    "aria-label": `Column ${name}`,
    "aria-pressed": isColumn,
    "data-key": `column ${name}`,
  };
  const column =
    name === "severity" ? [] : [button("", () => toggleColumn(name), { class: "icon column", ...labels })];
  const item = html("li", {}, html("div", {}, head, ...column));
  function show() {
    head.ariaExpanded = String(expanded.has(name));
    if (expanded.has(name)) item.append(valuesOf(name));
    else loaded.get(name)?.remove();
  }
  show();
  return item;
}

function drawFields() {
  if (!signal || signal.aborted) return;
  const [wanted, list] = [input("find-field").value.trim().toLowerCase(), byId("field-list")];
  const matches = (/** @type {string} */ name) => name.toLowerCase().includes(wanted);
  const rest = [...new Set([...names, ...inResults.keys()])].filter(
    (name) => !TAGS.includes(name) && !NOT_LISTED.test(name) && matches(name),
  );
  rest.sort(
    (one, other) => (inResults.get(other) ?? 0) - (inResults.get(one) ?? 0) || one.localeCompare(other, "en"),
  );
  const isInUse = (/** @type {string} */ name) =>
    inResults.has(name) || expanded.has(name) || chosenColumns().includes(name);
  const used = rest.filter(isInUse).slice(0, USED_FIELDS_MAX);
  const others = rest.filter((name) => !used.includes(name));
  const groups = Object.entries({
    Source: TAGS.filter(matches),
    "In these results": used,
    "Other fields": others.slice(0, OTHER_FIELDS_MAX),
  });
  const focused = document.activeElement?.getAttribute("data-key");
  list.replaceChildren(
    ...groups.flatMap(([title, group]) =>
      group.length ? [html("h2", {}, title), html("ul", {}, ...group.map(fieldItem))] : [],
    ),
  );
  if (others.length > OTHER_FIELDS_MAX)
    list.append(html("small", {}, `Type above to find ${grouped(others.length - OTHER_FIELDS_MAX)} more.`));
  if (!list.children.length) list.append(html("small", {}, "No field has this name."));
  [...list.querySelectorAll("button")].find((control) => focused && control.dataset.key === focused)?.focus();
}

/** Shows or hides the sidebar for the current view. */
export function placeFields() {
  const applies = !["tail", "trace"].includes(current().view) && !isLogql(current().query);
  [byId("show-fields").hidden, byId("fields").hidden, byId("show-fields").ariaExpanded] = [
    !applies,
    !applies || !isShown,
    String(isShown),
  ];
}

/** Forgets what belongs to the previous query. */
export function resetFields() {
  signal = undefined;
  inResults.clear();
  loaded.clear();
}

/** @param {AbortSignal} until aborted when the query changes */
export async function loadFields(until, isAfterError = false) {
  [signal, hasFailed] = [until, isAfterError];
  if (byId("fields").hidden) return;
  const { namespace, index } = current();
  // Without the list, the sidebar still has the fields of the displayed lines.
  const { fields } = await fetchJson("fields", { namespace, index }, until).catch(() => ({ fields: [] }));
  if (until.aborted) return;
  names = fields;
  drawFields();
}

export function attachFields() {
  input("find-field").oninput = drawFields;
  byId("show-fields").onclick = () => {
    isShown = !isShown;
    if (!narrowScreen.matches) localStorage.setItem(SHOWN_KEY, String(isShown));
    placeFields();
    if (signal) loadFields(signal, hasFailed);
  };
}
