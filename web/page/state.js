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
  rank: "",
  order: "",
  trace: "",
  line: "",
};

/** @typedef {typeof DEFAULTS} State */

/** @param {string} search a query string @returns {State} */
export function stateOf(search) {
  const known = [...new URLSearchParams(search)].filter(([name]) => Object.hasOwn(DEFAULTS, name));
  return { ...DEFAULTS, ...Object.fromEntries(known) };
}

export const current = () => stateOf(location.search);

/** @param {Partial<State>} change */
export function linkTo(change) {
  const state = { ...current(), line: "", ...change };
  const ofView = {
    ...state,
    trace: state.view === "trace" ? state.trace : "",
    by: state.view === "patterns" ? state.by : "",
    rank: state.view === "patterns" ? state.rank : "",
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
