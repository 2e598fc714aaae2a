// All page state is in the URL, so a link reproduces the view and Back undoes a step.

const DEFAULTS = {
  view: "lines",
  namespace: "",
  index: "",
  query: "",
  since: "1h",
  until: "",
  columns: "",
  by: "",
  trace: "",
};

/** The fields that every entry can have, besides those of its line. */
export const TAGS = ["namespace", "deployment", "pod", "container", "severity"];

/** @typedef {typeof DEFAULTS} State */

/** @returns {State} */
export function current() {
  const known = [...new URLSearchParams(location.search)].filter(([name]) => Object.hasOwn(DEFAULTS, name));
  return { ...DEFAULTS, ...Object.fromEntries(known) };
}

/** @param {Partial<State>} change */
export function linkTo(change) {
  const state = { ...current(), ...change };
  const ofView = {
    ...state,
    trace: state.view === "trace" ? state.trace : "",
    by: state.view === "patterns" ? state.by : "",
  };
  const pairs = Object.entries(ofView).filter(([name, value]) => value || name === "since");
  return `?${new URLSearchParams(pairs)}`.replaceAll("%3A", ":");
}

/** @param {Partial<State>} change */
export function go(change) {
  if (linkTo(change) !== location.search) history.pushState(null, "", linkTo(change));
  dispatchEvent(new PopStateEvent("popstate"));
}

/** The fields that lines show as columns. In the URL, a semicolon stands for a comma within a name. */
export const chosenColumns = () =>
  current()
    .columns.split(",")
    .filter(Boolean)
    .map((name) => name.replaceAll(";", ","));

/** The view in which a change to the filter or the columns of lines takes effect. */
export const viewOfLines = () => (current().view === "tail" ? "tail" : "lines");

/** @param {string} name */
export function toggleColumn(name) {
  const others = chosenColumns().filter((other) => other !== name);
  const columns = others.length < chosenColumns().length ? others : [...others, name];
  go({ columns: columns.map((column) => column.replaceAll(",", ";")).join(","), view: viewOfLines() });
}

/** @param {string} text */
export const quoted = (text) => `"${text.replace(/["\\]/g, "\\$&")}"`;

/** @param {string} name */
export const fieldName = (name) => (/^[a-z_@][\w./@-]*$/i.test(name) ? name : quoted(name));

/**
 * Builds a field filter. Quotes match only the whole value, but no number or boolean.
 * @type {(name: string, value: string) => string}
 */
export const condition = (name, value) => {
  const unquoted = TAGS.includes(name) ? /^[\w.@+-]+$/ : /^([+-]?\d+(\.\d+)?(e[+-]?\d+)?|true|false)$/;
  return `${fieldName(name)}:${unquoted.test(value) ? value : quoted(value)}`;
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
  ...(query.match(/(?:"(?:\\.|[^"\\])*"?|:\([^)]*\)|:[[{][^\]}]*[\]}]|[^\s"])+/g) ?? []),
];

/**
 * Splits a query into its filter and its stages, which start with `|`. Mirrors `has_stages` in the query
 * crate.
 * @param {string} query
 */
export function splitStages(query) {
  let depth = 0;
  for (const { 0: token, index } of query.matchAll(
    /"(?:\\.|[^"\\])*"?|\\.|[()]|\|\s*(?:stats|where|sort|limit|fields)(?=\s|$)/g,
  )) {
    if (token[0] === "|" && !depth) return [query.slice(0, index).trim(), query.slice(index)];
    depth = Math.max(0, depth + Number(token === "(") - Number(token === ")"));
  }
  return [query, ""];
}

/** The keywords of a query's stages. @param {string} query */
export const stageNames = (query) =>
  [...splitStages(query)[1].matchAll(/"(?:\\.|[^"\\])*"?|\|\s*(\w+)/g)].flatMap(([, name]) => name ?? []);

/**
 * Changes the filter of a query, keeping its stages.
 * @param {string} query
 * @param {(filter: string) => string} change
 */
function withFilter(query, change) {
  const [filter, stages] = splitStages(query);
  const changed = change(filter);
  return changed === filter ? query : [changed, stages].filter(Boolean).join(" ");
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
 * The query without what does not select entries: a near: term, and all stages but the leading `where` ones.
 * @param {string} query
 */
export function filterOf(query) {
  const [filter, stages] = splitStages(query);
  const conditions = stages.match(/^(?:\|\s*where\b(?:"(?:\\.|[^"\\])*"|[^"|])*)*/)?.[0] ?? "";
  return [...terms(filter).filter((term) => !isNear(term)), conditions].join(" ").trim();
}

/** The query with one more condition, before its stages. @param {string} more */
export const narrowed = (more, query = current().query) =>
  withFilter(query, (filter) => {
    const parts = terms(filter);
    const all = parts.some(isOr) ? [...parts.filter(isNear), `(${filterOf(filter)})`] : parts;
    return (all.at(-1) === more ? all : [...all, more]).join(" ");
  });

/** Converts keywords to a near: term and back, keeping field filters and stages. @param {string} query */
export const toggledMeaning = (query) =>
  withFilter(query, (filter) => {
    const parts = terms(filter);
    if (parts.some(isNear))
      return parts
        .map((term) => (isNear(term) ? term.slice(5).replace(/^"|"$/g, "").replace(/\\(.)/g, "$1") : term))
        .join(" ");
    const conditions = parts.filter((term) => !parts.some(isOr) && /^(-\S|[\w.@/-]+[:<>]\S)/.test(term));
    const words = parts
      .filter((term) => !conditions.includes(term))
      .join(" ")
      .replaceAll('"', "");
    return words ? [`near:${quoted(words)}`, ...conditions].join(" ") : filter;
  });
