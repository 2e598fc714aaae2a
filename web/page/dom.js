// DOM and formatting helpers. Strings are only ever inserted as text nodes.

import { fullTime } from "./time.js";

/** @import {Cell, Column} from "./api.js" */

// Control, invisible and bidirectional characters.
const DECEPTIVE =
  /[\0-\x08\x0b-\x1f\x7f-\x9f\xad\u061c\u180e\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff]/g;

// More than a table cell should show. A line can be a megabyte long.
const CELL_LENGTH_MAX = 600;

/** @type {Map<string, Record<string, number>>} */
const MULTIPLES = new Map()
  .set("s", { ns: 1e-9, µs: 1e-6, ms: 1e-3, s: 1, min: 60, h: 3600, d: 86_400 })
  .set("bytes", { B: 1, kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12 });

/** @param {string} text */
export const visible = (text) =>
  text.replace(DECEPTIVE, (letter) => `\\u{${letter.charCodeAt(0).toString(16)}}`);

/**
 * @template {Element} E
 * @param {E} element
 * @param {Record<string, string>} attributes
 * @param {(Node | string)[]} children
 */
function filled(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.map((child) => (typeof child === "string" ? visible(child) : child)));
  return element;
}

/**
 * @type {(tag: string, attributes?: Record<string, string>, ...children: (Node | string)[]) => HTMLElement}
 */
export const html = (tag, attributes = {}, ...children) =>
  filled(document.createElement(tag), attributes, children);

/** @type {(tag: string, attributes: Record<string, string>, ...children: Node[]) => SVGElement} */
export const svg = (tag, attributes, ...children) =>
  filled(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/**
 * Splits a text into strings and `mark` elements.
 * @param {string} text
 * @param {number[][]} ranges ascending pairs of offsets, in code points
 */
export function marked(text, ranges = []) {
  if (!ranges.length) return [text];
  const letters = [...text];
  const bounds = [0, ...ranges.flat(), letters.length];
  const parts = bounds.slice(1).map((end, at) => letters.slice(bounds[at], end).join(""));
  return parts.map((part, at) => (at % 2 && part ? html("mark", {}, part) : part));
}

/** @type {(label: string, onclick: () => void, attributes?: Record<string, string>) => HTMLElement} */
export const button = (label, onclick, attributes = {}) =>
  Object.assign(html("button", { type: "button", ...attributes }, label), { onclick });

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
export const input = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** @param {string} id */
export const dialog = (id) => /** @type {HTMLDialogElement} */ (byId(id));

/** @param {number} count */
export const grouped = (count) => String(count).replace(/\B(?=(\d{3})+$)/g, ",");

/** @type {(count: number, one: string, many?: string) => string} */
export const counted = (count, one, many = `${one}s`) => `${grouped(count)} ${count === 1 ? one : many}`;

/**
 * Rounds to three decimals, or to three significant digits if that is more precise.
 * @param {number} number
 */
export const numberText = (number) =>
  number.toLocaleString("en-US", Math.abs(number) < 1 ? { maximumSignificantDigits: 3 } : {});

/** @type {(text: string, lengthMax: number) => string} */
export const shortened = (text, lengthMax) =>
  text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text;

/**
 * The multiple of a column's unit that suits a value, as its symbol and size.
 * @type {(value: number, unit?: string) => [string, number]}
 */
export function multipleOf(value, unit = "") {
  const multiples = Object.entries(MULTIPLES.get(unit) ?? { [unit]: 1 });
  return multiples.findLast(([, size]) => size <= Math.abs(value || 1)) ?? multiples[0];
}

/** @param {number} value @param {string} [unit] */
export function quantityText(value, unit, [symbol, size] = multipleOf(value, unit)) {
  return `${numberText(value / size)} ${symbol}`.trim();
}

/**
 * Formats a table cell. Only aggregates and quantities are rounded, because a field may be an id.
 * @type {(column: Column, value: Cell) => string}
 */
export function cellText({ kind, unit }, value) {
  if (value === null) return "–";
  if ((kind === "aggregate" || unit) && typeof value === "number") return quantityText(value, unit);
  return shortened(kind === "time" ? fullTime(String(value)) : String(value), CELL_LENGTH_MAX);
}

/**
 * Draws bars of width 1, stacked on `below`, as one path. Up is negative.
 * @param {number[]} heights
 * @param {number[]} below
 */
export function barsPath(heights, below = []) {
  return heights
    .map((height, at) => (height ? `M${at + 0.07} ${-(below[at] ?? 0)}v${-height}h.86v${height}z` : ""))
    .join("");
}
