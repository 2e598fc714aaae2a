// Writes the extract stage for a placeholder of a pattern.
//
// A displayed pattern describes the message, which lacks the body's prefix, escapes and colour codes, so its
// text cannot be used as it is. Candidates are built from the stored text around the value instead, and
// checked against sample lines.

import { fieldsOf } from "./api.js";
import { TAGS, quoted } from "./filter.js";

/** @import {Row} from "./api.js" */
/** @typedef {{row: Row, value: string, start: number}} Sample `start` is an offset in the message. */
/** @typedef {{before: string[], after: string}} Template `<_>` separates the literals before the value. */

export const PLACEHOLDER = "<*>";

// These bound the search on long lines.
const CONTEXT_LENGTH_MAX = 400;
const OCCURRENCES_MAX = 100;
const MODELS_MAX = 3;

// One word is too likely to occur earlier in a line outside the sample.
const CONTEXT_WORDS = 2;

// Values that can contain the literal after them: times, quantities, and numbers with separators.
const TIME = /(?:[A-Z][a-z]{2},? +){0,2}[\d/-]+[ T]\d\d:\d\d[\d:.,]*\d/;
const NUMBER = /[\d.]+ (?:[nµum]?s|[kKMGT]i?B)\b|\d+(?:[.:,]\d+)+/;
const COMPOUND = new RegExp(`^(?:${TIME.source}|${NUMBER.source})`);

// A colour code, a word, or one other character.
const TOKEN = /\x1b\[[\d;]*m|[\p{L}\p{N}_]+(?:[.@-][\p{L}\p{N}_]+)*|./gsu;

// Quoted text, a path after `=`, or a word.
const PHRASE = /(?<=[ =:]")[^"]+(?=")|(?<==)\/\S*|[\p{L}_][\p{L}_.@-]*/gu;

// Noncharacters that stand for the chosen placeholder and for any other.
const [CHOSEN, OTHER] = ["\ufdd0", "\ufdd1"];

const RESERVED =
  /^(body|message|msg|level|near|pattern|time(stamp)?|count|by|as|from|in|and|or|not|true|false|null)$/;

/**
 * Splits a pattern at its placeholders, and at text that only its example has. Returns the literals and the
 * new index of the chosen placeholder.
 * @type {(pattern: string, chosen: number, rows: Row[]) => [string[], number]}
 */
function sharedLiterals(pattern, chosen, rows) {
  const text = pattern
    .split(PLACEHOLDER)
    .reduce((all, literal, at) => all + (at - 1 === chosen ? CHOSEN : OTHER) + literal);
  const shared = text.replace(PHRASE, (phrase, at) => {
    const written = text.charAt(at - 1).replace(/[\ufdd0\ufdd1]/, "") + phrase;
    return phrase.includes(CHOSEN) || rows.every(({ message }) => message.includes(written)) ? phrase : OTHER;
  });
  const [before, after] = shared.split(/\ufdd1*\ufdd0\ufdd1*/).map((half) => half.split(/\ufdd1+/));
  return [[...before, ...after], before.length - 1];
}

/**
 * Finds the text that a placeholder stands for in a line.
 * @type {(literals: string[], at: number, row: Row) => Sample | undefined}
 */
function sampleOf(literals, at, row) {
  const { message, attributes = {}, body } = row;
  // The server appends an error attribute to the message, but not to the pattern.
  const error = Object.values(attributes)
    .map((value) => `: ${value}`)
    .find((end) => message.endsWith(end) && !body.includes(end.slice(2)));
  const text = error ? message.slice(0, -error.length) : message;
  if (!text.startsWith(literals[0])) return undefined;
  for (let [start, next] = [literals[0].length, 1]; ; next += 1) {
    const literal = literals[next];
    const length = text.slice(start).match(COMPOUND)?.[0].length ?? 1;
    const end =
      next === literals.length - 1 && text.endsWith(literal)
        ? text.length - literal.length
        : text.indexOf(literal, start + (text.startsWith(literal, start + length) ? length : 1));
    if (end <= start) return undefined;
    if (next > at) return { row, value: text.slice(start, end), start };
    start = end + literal.length;
  }
}

/** Mirrors the extract stage. @type {(template: Template, text: string) => string | undefined} */
function captured({ before, after }, text) {
  let start = 0;
  for (const literal of before) {
    const at = text.indexOf(literal, start);
    if (at < 0) return undefined;
    start = at + literal.length;
  }
  const end = after ? text.indexOf(after, start) : text.length;
  return end < 0 ? undefined : text.slice(start, end);
}

/**
 * Returns the stored text before and after a sample's value. An equal value elsewhere does not count.
 * @param {string} text the body or a field
 * @param {Sample} sample
 */
function around(text, { row: { message }, value, start }) {
  const [head, tail] = [message.slice(0, start), message.slice(start + value.length)];
  for (
    let at = -1, found = 0;
    found < OCCURRENCES_MAX && (at = text.indexOf(value, at + 1)) >= 0;
    found += 1
  ) {
    const sides = [text.slice(0, at), text.slice(at + value.length)];
    const [left, right] = sides.map((side) => side.replace(/\x1b\[[\d;]*m/g, ""));
    if (
      (left.endsWith(head) || head.endsWith(left)) &&
      (right.startsWith(tail) || tail.startsWith(right.trimEnd()))
    )
      return sides;
  }
  return undefined;
}

/**
 * Yields templates with more and more of the text before a value.
 * @param {string[]} sides
 * @param {(token: string) => boolean} varies
 * @returns {Generator<Template>}
 */
function* templates([head, tail], varies) {
  const isWord = (token = "") => /[\p{L}\p{N}]/u.test(token);
  const left = head.slice(-CONTEXT_LENGTH_MAX).match(TOKEN) ?? [];
  const right = tail.slice(0, CONTEXT_LENGTH_MAX).match(TOKEN) ?? [];
  const stop = right.findIndex((token, next) => varies(token) || isWord(right[next - 1]));
  const afters = new Set([right.slice(0, stop < 0 ? undefined : stop).join(""), right[0] ?? ""]);
  const starts = left.flatMap((token, start) => (isWord(token) && !varies(token) ? start : [])).reverse();
  for (const start of [...starts.slice(CONTEXT_WORDS - 1), ...starts.slice(0, CONTEXT_WORDS - 1), 0]) {
    const before = [""];
    for (const token of left.slice(start)) {
      if (varies(token)) before.push("");
      else before[before.length - 1] += token;
    }
    for (const after of afters) yield { before: before.filter(Boolean), after };
  }
}

/**
 * Names a value after a neighbouring word, without hiding a field.
 * @type {(before: string, after: string, samples: Sample[]) => string}
 */
function nameOf(before, after, samples) {
  const key = before.match(/([a-z]\w*)"?(?:=|: ?)["']?$/i);
  const unit = /^[\d.]+$/.test(samples[0].value) ? after.match(/^ (ms|[a-z]{2,}s)\b/i) : null;
  let name = (key ?? unit ?? before.match(/([a-z]{4,})\W{1,2}$/i))?.[1].toLowerCase() ?? "value";
  while (RESERVED.test(name) || TAGS.includes(name) || samples.some(({ row }) => fieldsOf(row).has(name)))
    name += "_value";
  return name;
}

/**
 * Returns the field that holds a placeholder's values, the stages that create it, and its values in the rows
 * for which they work. Returns nothing if they work for none.
 * @param {string} pattern
 * @param {number} chosen the index of the placeholder
 * @param {Row[]} rows lines of the pattern
 * @returns {{name: string, stages: string[], values: string[]} | undefined}
 */
export function extractionOf(pattern, chosen, rows) {
  const [literals, at] = sharedLiterals(pattern, chosen, rows);
  const samples = rows.flatMap((row) => sampleOf(literals, at, row) ?? []);
  if (!samples.length) return undefined;
  const [values, fields] = [samples.map(({ value }) => value), samples.map(({ row }) => fieldsOf(row))];
  const key = literals[at].match(/([\w.@-]+)="?$/)?.[1] ?? "";
  if (
    !RESERVED.test(key) &&
    !TAGS.includes(key) &&
    values.every((value, row) => fields[row].get(key) === value)
  )
    return { name: key, stages: [], values };

  const name = nameOf(literals[at], literals[at + 1], samples);
  const escaped = (/** @type {string} */ literal) => literal.replaceAll("<", "&lt;");
  let best;
  const whole = { before: literals.slice(0, at + 1).filter(Boolean), after: literals[at + 1] };
  for (const sample of samples.slice(0, MODELS_MAX)) {
    const { body, fields: parsed } = sample.row;
    // The fields of a JSON body have no escapes, so they are tried first. The empty name is the body.
    const names = Object.keys(parsed).sort((one, other) => parsed[other].length - parsed[one].length);
    for (const source of body.startsWith("{") ? [...names, ""] : ["", ...names]) {
      const sides = around(source ? parsed[source] : body, sample);
      if (!sides) continue;
      const texts = samples.map(({ row }, other) => (source ? (fields[other].get(source) ?? "") : row.body));
      const varies = (/** @type {string} */ token) =>
        /^[\p{L}\p{N}_]/u.test(token) &&
        (/\d/.test(token) || texts.some((text) => text && !text.includes(token)));
      for (const template of [...templates(sides, varies), whole]) {
        if (captured(template, sides.join(CHOSEN)) !== CHOSEN) continue;
        const right = values.filter((expected, other) => captured(template, texts[other]) === expected);
        if (right.length <= (best?.values.length ?? 0)) continue;
        const text = `${template.before.map(escaped).join("<_>")}<${name}>${escaped(template.after)}`;
        best = {
          name,
          stages: [`extract ${quoted(text)}${source && ` from ${quoted(source)}`}`],
          values: right,
        };
        if (right.length === values.length) return best;
      }
    }
  }
  return best;
}
