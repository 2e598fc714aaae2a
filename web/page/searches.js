// Recent and saved searches. They are stored in this browser only.

import { button, byId, dialog, html, input } from "./dom.js";
import { link } from "./lists.js";
import { rangeText } from "./range.js";
import { current, linkTo, stateOf } from "./state.js";

const RECENT_KEY = "siltstone-history";
const SAVED_KEY = "siltstone-saved";
const RECENT_MAX = 100;

// Keeps the history well below the browser's quota, which saved searches need too.
const RECENT_LENGTH_MAX = 10_000;

/** @typedef {{name: string, url: string}} Search `url` is a query string, and `name` is unique. */

/** Reads the storage on every use, because other tabs change it. @type {(key: string) => Search[]} */
function read(key) {
  try {
    /** @type {Search[]} */
    const searches = JSON.parse(localStorage.getItem(key) ?? "[]");
    return searches.filter((search) => typeof search?.name === "string" && typeof search.url === "string");
  } catch {
    return [];
  }
}

/** @type {(key: string, name: string) => Search[]} */
const without = (key, name) => read(key).filter((search) => search.name !== name);

/** @type {(key: string, searches: Search[]) => void} */
function write(key, searches) {
  try {
    localStorage.setItem(key, JSON.stringify(searches));
    byId("searches-error").textContent = "";
  } catch {
    byId("searches-error").textContent = "The search was not stored, because the browser's storage is full.";
  }
}

export function noteSearch() {
  const { namespace, query, view } = current();
  const [name, url] = [`${namespace} ${query}`, linkTo({})];
  if (query && view !== "trace" && url.length <= RECENT_LENGTH_MAX)
    write(RECENT_KEY, [{ name, url }, ...without(RECENT_KEY, name)].slice(0, RECENT_MAX));
}

export const clearHistory = () => localStorage.removeItem(RECENT_KEY);

/** @type {(key: string, search: Search) => HTMLElement} */
function searchItem(key, { name, url }) {
  const state = stateOf(url);
  const anchor = link(
    state,
    {},
    ...(key === SAVED_KEY ? [html("strong", {}, name)] : []),
    html("code", {}, state.query || "*"),
    html("small", {}, `${state.namespace} · ${rangeText(state)}`),
  );
  function remove() {
    write(key, without(key, name));
    draw();
    byId("find-search").focus();
  }
  return html("li", {}, anchor, button("×", remove, { class: "icon", "aria-label": `Delete ${name}` }));
}

function draw() {
  const wanted = input("find-search").value.trim().toLowerCase();
  for (const [id, key] of Object.entries({ saved: SAVED_KEY, recent: RECENT_KEY })) {
    const found = read(key).filter(({ name, url }) =>
      `${name} ${stateOf(url).query}`.toLowerCase().includes(wanted),
    );
    const items = found.map((search) => searchItem(key, search));
    byId(id).replaceChildren(...(items.length ? items : [html("li", {}, html("small", {}, "None"))]));
  }
}

/** @param {() => Partial<import("./state.js").State>} typed returns the state of the search form */
export function attachSearches(typed) {
  byId("show-searches").onclick = () => {
    input("find-search").value = "";
    draw();
    dialog("searches").showModal();
  };
  byId("find-search").oninput = draw;
  byId("save-search").onsubmit = (event) => {
    event.preventDefault();
    const name = input("search-name").value.trim();
    write(SAVED_KEY, [{ name, url: linkTo(typed()) }, ...without(SAVED_KEY, name)]);
    input("search-name").value = input("find-search").value = "";
    draw();
  };
  byId("clear-history").onclick = () => {
    clearHistory();
    draw();
  };
  addEventListener("popstate", () => dialog("searches").close());
}
