// All page state is in the URL, so a link reproduces the view and Back undoes a step.

const DEFAULTS = { view: "lines", namespace: "", query: "", since: "1h", until: "" };

/** @typedef {typeof DEFAULTS} State */

/** @returns {State} */
export function current() {
  const known = [...new URLSearchParams(location.search)].filter(([name]) => Object.hasOwn(DEFAULTS, name));
  return { ...DEFAULTS, ...Object.fromEntries(known) };
}

/** @param {Partial<State>} change */
export function linkTo(change) {
  const pairs = Object.entries({ ...current(), ...change }).filter(([name, value]) => value || name === "since");
  return `?${new URLSearchParams(pairs)}`.replaceAll("%3A", ":");
}

/** @param {Partial<State>} change */
export function go(change) {
  if (linkTo(change) !== location.search) history.pushState(null, "", linkTo(change));
  dispatchEvent(new PopStateEvent("popstate"));
}

/** @param {string} text */
const quoted = (text) => `"${text.replace(/["\\]/g, "\\$&")}"`;

/** @param {string} name */
export const fieldName = (name) => (/^[a-z_@][\w./@-]*$/i.test(name) ? name : quoted(name));

/** Builds a field filter. An unquoted value also matches the number. @type {(name: string, value: string) => string} */
export const condition = (name, value) => `${fieldName(name)}:${/^[\w.@+-]+$/.test(value) ? value : quoted(value)}`;

/** Splits a query at spaces, except inside quotes and brackets. @param {string} query */
export const terms = (query) => [...(query.match(/(?:"(?:\\.|[^"\\])*"?|:\([^)]*\)|:[[{][^\]}]*[\]}]|[^\s"])+/g) ?? [])];

/** @param {string} term */
export const isNear = (term) => term.startsWith("near:");

/** Mirrors `question_words` in the query crate. @param {string} query */
export function isQuestion(query) {
  const isPlain = /^[\p{L}\p{N}',./_\s-]+\??$/u.test(query) && !/(^|\s)(-|(AND|OR|NOT)\b)/.test(query);
  return isPlain && /^(how|what|who|why)\b\S*\s+\S+\s+\S|\S\s+[^\s?]+\s*\?$/i.test(query);
}

/** The filter part of a query. A near: term only ranks, so it is removed. @param {string} query */
export const filterOf = (query) => terms(query).filter((term) => !isNear(term)).join(" ");

/** The query with one more condition. @param {string} more */
export function narrowed(more, query = current().query) {
  const [parts, filter] = [terms(query), filterOf(query)];
  const all = parts.includes("OR") ? [...parts.filter(isNear), `(${filter})`] : parts;
  return (all.at(-1) === more ? all : [...all, more]).join(" ");
}

/** Converts keywords to a near: term and back, keeping field filters. @param {string} query */
export function toggledMeaning(query) {
  const parts = terms(query);
  if (parts.some(isNear)) return parts.map((term) => (isNear(term) ? term.slice(5).replace(/^"|"$/g, "").replace(/\\(.)/g, "$1") : term)).join(" ");
  const conditions = parts.filter((term) => !parts.includes("OR") && /^(-\S|[\w.@/-]+[:<>]\S)/.test(term));
  const words = parts.filter((term) => !conditions.includes(term)).join(" ").replaceAll('"', "");
  return words ? [`near:${quoted(words)}`, ...conditions].join(" ") : query;
}
