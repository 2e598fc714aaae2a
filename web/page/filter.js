// Builds conditions and edits the filter of a query, which is the part before its stages.

import { computedFields, hasStage, isStage, splitStages, stagesOf, withStages } from "./stages.js";
import { current } from "./state.js";

/** The fields that every entry can have, besides those of its line. */
export const TAGS = ["namespace", "deployment", "pod", "container", "severity"];

/** @param {string} text */
export const quoted = (text) => `"${text.replace(/["\\]/g, "\\$&")}"`;

/** @param {string} name */
export const fieldName = (name) => (/^[a-z_@][\w./@-]*$/i.test(name) ? name : quoted(name));

/**
 * Builds a field filter. Quotes match only the whole value, but no number or boolean.
 * @type {(name: string, value: string, operator?: string) => string}
 */
export const condition = (name, value, operator = ":") => {
  const plain = TAGS.includes(name) ? /^[\w.@+-]+$/ : /^([+-]?\d+(\.\d+)?(e[+-]?\d+)?|true|false)$/;
  return `${fieldName(name)}${operator}${plain.test(value) ? value : quoted(value)}`;
};

/** Like `condition`, but quotes the name of a line's field that would be mistaken for a reserved one. */
export function fieldCondition(
  /** @type {string} */ name,
  /** @type {string} */ value,
  isTag = TAGS.includes(name),
) {
  const reserved = /^(body|container|deployment|namespace|near|pattern|pod|severity|timestamp)(?=:)/;
  return condition(name, value).replace(reserved, isTag ? "$1" : '"$1"');
}

/** Splits a query at spaces, except inside quotes and brackets. @param {string} query */
export const terms = (query) => [
  ...(query.match(
    /(?:"(?:\\.|[^"\\])*"?|:(?:in)?\((?:"(?:\\.|[^"\\])*"|[^")])*\)|:[[{][^\]}]*[\]}]|[^\s"])+/g,
  ) ?? []),
];

/**
 * Changes the filter of a query, keeping its stages.
 * @param {string} query
 * @param {(filter: string) => string} change
 */
function withFilter(query, change) {
  const [filter] = splitStages(query);
  const [changed, rest] = [change(filter.trim()), query.slice(filter.trimEnd().length)];
  return changed === filter.trim() ? query : changed + rest.replace(/^\|/, " |");
}

/** @param {string} term */
export const isNear = (term) => term.startsWith("near:");

/** @param {string} term */
const isOr = (term) => term === "OR" || term === "||";

/** Mirrors `question_words` in the query crate. @param {string} query */
export function isQuestion(query) {
  const isPlain = /^[\p{L}\p{N}',./_\s-]+\??$/u.test(query) && !/(^|\s)(-|(AND|OR|NOT)\b)/.test(query);
  return isPlain && /^(how|what|who|why)\b\S*\s+\S+\s+\S|\S\s+[^\s?]+\s*\?$/i.test(query);
}

/**
 * The query without what does not select entries: a near: term, and all stages but the leading ones with these
 * keywords.
 * @param {string} query
 */
export function filterOf(query, keywords = ["where"]) {
  const [filter, ...stages] = splitStages(query);
  const end = stages.findIndex((stage) => !isStage(...keywords)(stage.trim()));
  const words = terms(filter).filter((term) => !isNear(term));
  return [`${words.join(" ")} `, ...stages.slice(0, end < 0 ? undefined : end)].join("|").trim();
}

/**
 * The query for the histogram and the sidebar. Only the Lines view supports computed fields and dedup.
 * @param {import("./state.js").State} state
 */
export const countedQuery = ({ query, view }) =>
  filterOf(query, view === "lines" ? ["where", "extract", "regexp", "eval", "rename", "dedup"] : undefined);

/** The query with one more condition, before its stages. @param {string} more */
export const narrowed = (more, query = current().query) =>
  withFilter(query, (filter) => {
    const parts = terms(filter);
    const all = parts.some(isOr) ? [...parts.filter(isNear), `(${filterOf(filter)})`] : parts;
    return (all.at(-1) === more ? all : [...all, more]).join(" ");
  });

/**
 * Like `narrowed`, but a condition on a computed field becomes a stage.
 * @type {(name: string, term: string) => string}
 */
export function narrowedByField(name, term) {
  const { query } = current();
  const stages = stagesOf(query);
  // Before dedup, a condition would change which lines it keeps.
  const at = stages.findLastIndex(
    (stage) => /^\s*dedup\s/.test(stage) || computedFields(`| ${stage}`).includes(name),
  );
  return at < 0 ? narrowed(term, query) : withStages(query, stages.toSpliced(at + 1, 0, `where ${term}`));
}

/** Converts keywords to a near: term and back, keeping field filters and stages. @param {string} query */
export const toggledMeaning = (query) =>
  withFilter(query, (filter) => {
    const parts = terms(filter);
    if (parts.some(isNear))
      return parts
        .map((term) => (isNear(term) ? term.slice(5).replace(/^"|"$/g, "").replace(/\\(.)/g, "$1") : term))
        .join(" ");
    const conditions = parts.filter((term) => !parts.some(isOr) && /^(-\S|[\w.@/-]+([:<>=]|!=)\S)/.test(term));
    const words = parts
      .filter((term) => !conditions.includes(term))
      .join(" ")
      .replaceAll('"', "");
    return words ? [`near:${quoted(words)}`, ...conditions].join(" ") : filter;
  });

/** The filter for the lines of a pattern. @param {import("./api.js").Pattern} pattern */
export const patternFilter = (pattern) => pattern.query || `pattern:${pattern.id}`;

/** The `order` parameter, unless the query defines the order. @param {import("./state.js").State} state */
export const orderOf = ({ query, order }) =>
  order && !hasStage(query, "sort", "stats", "top") && !terms(query).some(isNear) ? order : undefined;
