// What can be typed at the cursor: namespaces, stages, functions, field names and their most frequent values.

import { fetchJson } from "./api.js";
import { grouped, input } from "./dom.js";
import { TAGS, condition, fieldName } from "./filter.js";
import { aliasesOf, computedFields, isLogql, isStage, stagesOf } from "./stages.js";
import { current } from "./state.js";

/** @typedef {{text: string, note?: string}} Option */
/** @typedef {{typed: string, options: Option[]}} Suggestions The options replace `typed`. */

const KEPT_MS = 30_000;

const STAGES = Object.entries({
  stats: "count() by pod",
  where: "status >= 500",
  sort: "latency_ms desc",
  limit: "10",
  fields: "timestamp, path",
  extract: '"took <ms> ms"',
  regexp: '"user=(?<user>\\w+)"',
  eval: "pct = 100 * bad / n",
  rename: "user as who",
  dedup: "user",
  top: "5 pod",
}).map(([keyword, note]) => ({ text: `${keyword} `, note }));

/** @type {(note: string, texts: string) => Option[]} */
const listed = (note, texts) => texts.split(/\s+/).map((text) => ({ text, note }));

const AGGREGATES = listed(
  "aggregate",
  `count() count_if( count_distinct( sum( avg( min( max( p50( p90( p95( p99( median(
  percentile( range( stddev( variance( first( last( rate()`,
);
const FUNCTIONS = listed(
  "function",
  `if( coalesce( round( floor( ceil( abs( len( lower( upper( trim( substr( replace(
  replace_regex( split_part( concat( contains( starts_with( ends_with( number(`,
);
const FILTERS = listed("function", "contains( contains_any_case( line_regex(");
const KEYS = [
  ...listed("time buckets", "time(1m) time(5m) time(1h) time(day)"),
  ...listed("array elements", "each("),
];
const SEVERITIES = ["trace", "debug", "info", "warn", "error", "fatal"];

/** @type {Map<string, Promise<any>>} */
const kept = new Map();

/** Caches responses, so that typing a word sends one request. @type {typeof fetchJson} */
function cachedFetch(endpoint, params) {
  const key = JSON.stringify([endpoint, params]);
  const response = kept.get(key) ?? fetchJson(endpoint, params);
  const expire = () => setTimeout(() => kept.delete(key), KEPT_MS);
  // A field with too many values is rejected only after an expensive count, so cache rejections too.
  if (!kept.has(key)) response.then(expire, (error) => (error.status === 400 ? expire() : kept.delete(key)));
  kept.set(key, response);
  return response;
}

/** @type {(name: string, operator: string, typed: string) => Promise<Option[]>} */
async function valueOptions(name, operator, typed) {
  if (operator !== ":" && ["severity", "level"].includes(name))
    return SEVERITIES.filter((level) => level.startsWith(typed)).map((level) => ({
      text: `${name}${operator}${level} `,
    }));
  if (!(await fieldNames()).includes(name)) return [];
  const [namespace, { since, until }] = [input("namespace").value, current()];
  const { values } = await cachedFetch("count", { namespace, since, until, by: name, limit: 1000 });
  return values
    .filter(({ value }) => value.includes(typed))
    .map(({ value, count }) => ({ text: `${condition(name, value, operator)} `, note: grouped(count) }));
}

const fieldNames = () =>
  cachedFetch("fields", { namespace: input("namespace").value }).then(
    ({ fields }) => fields,
    () => TAGS,
  );

/** @param {string} query the text before the word at the cursor @returns {Promise<Option[]>} */
async function wordOptions(query) {
  if (/(^|[^|])\|\s*$/.test(query)) return STAGES;
  const bar = query.lastIndexOf("|");
  // An unfinished stage is still text to `stagesOf`.
  const last = query.slice(bar + 1).trimStart();
  const stage = bar >= 0 && STAGES.some(({ text }) => last.startsWith(text)) ? last : stagesOf(query).at(-1);
  if (!stage) return [...(await fieldNames()).map((name) => ({ text: `${fieldName(name)}:` })), ...FILTERS];
  if (/\sas\s+$|^limit\s/.test(stage)) return [];
  const earlier = query.slice(0, bar);
  const names = new Set([
    ...aliasesOf(stagesOf(earlier)),
    ...computedFields(earlier),
    ...(await fieldNames()),
  ]);
  const fields = [...names].map((name) => ({ text: fieldName(name) }));
  const words = (/** @type {string[]} */ ...texts) => texts.map((text) => ({ text: `${text} ` }));
  const startsItem = /(^\w+|,|\sby)\s*$/.test(stage);
  if (isStage("eval")(stage)) return [...fields, ...FUNCTIONS];
  if (isStage("sort")(stage) && !startsItem) return words("desc", "asc");
  if (!isStage("stats")(stage) || /\([^)]*$/.test(stage)) return fields;
  if (!startsItem) return words("by", "as");
  return /\sby\s/.test(stage) ? [...KEYS, ...fields] : AGGREGATES;
}

/**
 * @param {string} before the text before the cursor
 * @param {boolean} isRequested whether to suggest even if no word was started
 * @returns {Promise<Suggestions>}
 */
export async function querySuggestions(before, isRequested) {
  const isQuoted = before.replace(/"(?:\\.|[^"\\])*"|\\./g, "").includes('"');
  if (isQuoted || isLogql(before)) return { typed: "", options: [] };
  const term = (before.split(/[\s(,|]/).at(-1) ?? "").replace(/^[-!]/, "");
  const [, name, operator, value] = term.match(/^([\w.@/-]+)(:?[<>]=?|!=|:)(.*)$/) ?? [];
  if (name) return { typed: term, options: await valueOptions(name, operator, value) };
  const typed = term.split(/[=+*]/).at(-1) ?? "";
  const isWanted = typed || isRequested || /(^|[^|])\|\s*$/.test(before);
  const options = isWanted ? await wordOptions(before.slice(0, before.length - typed.length)) : [];
  // If the word is complete, Tab must not replace it with a longer one.
  const matching = options.filter(({ text }) => text.startsWith(typed));
  return {
    typed,
    options: matching.sort((one, other) => Number(other.text === typed) - Number(one.text === typed)),
  };
}

/** @type {typeof querySuggestions} */
export async function namespaceSuggestions(before, isRequested) {
  const typed = before.split(/[\s,]/).at(-1) ?? "";
  if (!typed && !isRequested) return { typed, options: [] };
  const { namespaces } = await cachedFetch("namespaces", {});
  // A user who clicks on a complete name wants to choose another one.
  const part = namespaces.some(({ name }) => name === typed) ? "" : typed.replaceAll("*", "");
  const all = part ? [] : [{ text: "*", note: `all ${grouped(namespaces.length)}` }];
  const matching = namespaces.filter(({ name }) => name.includes(part)).map(({ name }) => ({ text: name }));
  return { typed, options: [...all, ...matching] };
}
