// Finds and edits the stages of a query. Only the server validates them.

const STRING = String.raw`"(?:\\.|[^"\\])*"`;
const NAME = String.raw`(?:${STRING}|[\w.@/-]+)`;
const KEY = String.raw`(?:each\(${NAME}\)|${NAME})`;

// Mirrors `split` in the query crate: the later keywords start a stage only if their arguments fit.
const FIRST_STAGE = new RegExp(
  [
    String.raw`(stats|where|sort|limit|fields)(\s|$)`,
    String.raw`(extract|regexp)\s+${STRING}(\s+from\s+${NAME})?$`,
    String.raw`eval\s+${NAME}\s*=`,
    String.raw`rename\s+${NAME}\s+as\s`,
    String.raw`(dedup|top(\s+\d+)?)\s+${KEY}(\s*,\s*${KEY})*$`,
  ]
    .map((form) => `^${form}`)
    .join("|"),
);

/** @typedef {{name: string, isDescending: boolean}} SortKey */

/**
 * Whether a query starts with a stream selector, or with a function of its range. Follows `is_logql` in the
 * logql crate.
 * @param {string} query
 */
export function isLogql(query) {
  const [, head, selector] = query.replace(/^(\s*#.*\n)+/, "").match(/^([^{"|]*)\{(.*)/s) ?? [];
  if (!selector) return false;
  const hasMatcher = /^\s*([\w.-]+\s*[=!]\s*([=~"`}]|$)|([\w.-]+\s*[=!]|\}).*\|[=~])/s.test(selector);
  const isCall = /^[\d\s(.+*/-]*[a-z_]+\s*(\(|by\b|without\b)/i.test(head);
  return (
    hasMatcher &&
    (/^[\s(]*$/.test(head) || (isCall && (selector.includes("[") || /\brate|_rate|_over_time/.test(head))))
  );
}

/**
 * Splits a query into its filter and its stages. The parts keep their whitespace, so `|` joins them again.
 * @param {string} query
 */
export function splitStages(query) {
  if (isLogql(query)) return [query];
  const bars = [-1];
  let depth = 0;
  for (const { 0: token, index } of query.matchAll(/"(?:\\.|[^"\\])*"?|\\.|[()]|\|+/g)) {
    if (token === "|" && !depth) bars.push(index);
    depth = Math.max(0, depth + Number(token === "(") - Number(token === ")"));
  }
  const parts = bars.map((bar, at) => query.slice(bar + 1, bars[at + 1]));
  const first = parts.findIndex((part, at) => at && FIRST_STAGE.test(part.trim()));
  return first < 0 ? [query] : [parts.slice(0, first).join("|"), ...parts.slice(first)];
}

/** @param {string} query */
export const stagesOf = (query) =>
  splitStages(query)
    .slice(1)
    .map((stage) => stage.trim());

/** @type {(...keywords: string[]) => (stage: string) => boolean} */
export const isStage =
  (...keywords) =>
  (stage) =>
    keywords.includes(stage.split(/\s/)[0]);

/** @type {(query: string, ...keywords: string[]) => boolean} */
export const hasStage = (query, ...keywords) => stagesOf(query).some(isStage(...keywords));

/** @param {string} query */
export const isAggregation = (query) => hasStage(query, "stats", "top");

/** Whether stages drop entries that views other than Lines still include. @param {string} query */
export function isNarrowedByStages(query) {
  const keywords = stagesOf(query)
    .map((stage) => stage.split(/\s/)[0])
    .join(" ");
  return /dedup|(extract|regexp|eval|rename).* where/.test(keywords.split(/stats|top/)[0]);
}

/** Replaces the stages of a query. @type {(query: string, stages: string[]) => string} */
export const withStages = (query, stages) =>
  [splitStages(query)[0].trim() || "*", ...stages].join(query.includes("\n") ? "\n| " : " | ");

/**
 * Adds a stage before the first one with one of these keywords, or else at the end.
 * @type {(stages: string[], stage: string, ...keywords: string[]) => string[]}
 */
export function insertStage(stages, stage, ...keywords) {
  const at = stages.findIndex(isStage(...keywords));
  return stages.toSpliced(at < 0 ? stages.length : at, 0, stage);
}

/** @param {string} name */
export const unquoted = (name) =>
  name.startsWith('"') ? name.slice(1, -1).replace(/\\(["\\])/g, "$1") : name;

/** @type {(text: string, form: string) => string[]} */
const namesIn = (text, form) =>
  [...text.matchAll(new RegExp(`${form}|${STRING}`, "gi"))].flatMap(([, name]) =>
    name ? unquoted(name) : [],
  );

/** The names that follow `as`. @param {string[]} stages */
export const aliasesOf = (stages) => namesIn(stages.join(" "), String.raw`\sas\s+(${NAME})`);

/** The fields that stages create. The filter cannot refer to them. @param {string} query */
export const computedFields = (query) =>
  stagesOf(query).flatMap((stage) => {
    if (isStage("rename")(stage)) return aliasesOf([stage]);
    if (isStage("eval")(stage)) return namesIn(stage, String.raw`(?:^eval\s|,)\s*(${NAME})\s*=(?!=)`);
    const captures = isStage("extract", "regexp")(stage) ? [...stage.matchAll(/<(?!_>)([\w.]+)>/g)] : [];
    return captures.map(([, name]) => name);
  });

/** The fields that a query compares with more than one value. @param {string} query */
export const comparedFields = (query) =>
  namesIn(
    query,
    String.raw`(?<![\w.@/])(?!-)(${NAME})(?:\s*(?:[<>]|!=)|:(?:[<>[{(]|in\(|[^\s"]*[*?])|\s+in\s*\()`,
  );

/** The first key of the last sort stage. @type {(query: string) => SortKey | undefined} */
export function sortKeyOf(query) {
  const form = String.raw`^sort\s+(?:by\s+)?(-?)(\w+\([^)]*\)|${NAME})(\s+desc\b)?`;
  const [, minus, name, desc] = stagesOf(query).findLast(isStage("sort"))?.match(new RegExp(form, "i")) ?? [];
  return name ? { name: unquoted(name), isDescending: Boolean(minus || desc) } : undefined;
}

/** @param {string} query */
export const withoutSort = (query) =>
  hasStage(query, "sort")
    ? withStages(
        query,
        stagesOf(query).filter((stage) => !isStage("sort")(stage)),
      )
    : query;

/**
 * Sorts by a column, largest first, or reverses its order.
 * @param {string} query
 * @param {string} column as written in a query
 */
export function sortedBy(query, column) {
  const [key, stages] = [sortKeyOf(query), stagesOf(query)];
  const sort = `sort ${column}${key?.name === unquoted(column) && key.isDescending ? "" : " desc"}`;
  if (!isAggregation(query))
    return withStages(query, insertStage(stagesOf(withoutSort(query)), sort, "limit", "fields"));
  // An earlier sort stays, because it decides which rows a limit keeps.
  return withStages(query, [...(isStage("sort")(stages.at(-1) ?? "") ? stages.slice(0, -1) : stages), sort]);
}

/** The stage that keeps one line of each pattern. */
export const NO_REPEATS = "dedup pattern";

/** @param {string} query */
export function toggledRepeats(query) {
  const stages = stagesOf(query);
  return withStages(
    query,
    stages.includes(NO_REPEATS)
      ? stages.filter((stage) => stage !== NO_REPEATS)
      : insertStage(stages, NO_REPEATS, "sort", "limit", "fields"),
  );
}
