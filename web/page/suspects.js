// The suspects of the changes view: the deployments that most likely caused a change, each with its evidence.

import { button, counted, grouped, html } from "./dom.js";
import { PLACEHOLDER } from "./extract.js";
import { narrowed } from "./filter.js";
import { link, linkItem, sourceText } from "./lists.js";
import { copy } from "./share.js";
import { go } from "./state.js";
import { shortTime } from "./time.js";

/** @import {Evidence, Suspect} from "./api.js" */

const SUSPECTS_FIRST = 3;
const MESSAGE_LENGTH_MAX = 300;

const KINDS = new Map([
  ["new_errors", "errors"],
  ["slowdown", "slower"],
  ["missing_step", "missing step"],
  ["number_shift", "value shift"],
  ["earliest_onset", "began first"],
  ["deepest_call", "deepest call"],
]);

/** @param {{query: string}} of */
const linesOf = ({ query }) => ({ view: "lines", query: narrowed(query) });

/** @type {(evidence: Evidence, ...columns: Node[]) => HTMLElement} */
function evidenceItem(evidence, ...columns) {
  const kind = html(
    "span",
    { class: `kind ${KINDS.has(evidence.kind) ? evidence.kind : ""}` },
    KINDS.get(evidence.kind) ?? evidence.kind,
  );
  // The server shortens the patterns that it quotes. Cutting the message could hide its numbers.
  const parts = evidence.message
    .split(/(<\*>|\b[\d.]+%)/)
    .map((part, at) => (at % 2 ? html(part === PLACEHOLDER ? "var" : "strong", {}, part) : part));
  return linkItem(linesOf(evidence), kind, ...columns, html("span", { class: "message evidence" }, ...parts));
}

/** @param {Evidence} shift */
export const shiftItem = (shift) =>
  evidenceItem(
    shift,
    html("time", {}, shortTime(shift.at)),
    html("span", { class: "source" }, sourceText(shift)),
  );

/** @param {Suspect} suspect @param {number} at @param {boolean} isClear */
function suspectCard(suspect, at, isClear) {
  const percent = (/** @type {number} */ share) => `${Math.round(100 * share)}%`;
  const values = suspect.fields.map((field) => {
    const note = html(
      "small",
      {},
      ` ${percent(field.share)} of the affected lines, ${percent(field.other_share)} of the others`,
    );
    return link(
      linesOf(field),
      { class: "chip" },
      html("code", {}, `${field.field}: ${field.value.slice(0, MESSAGE_LENGTH_MAX)}`),
      note,
    );
  });
  const title = html(
    "h3",
    {},
    html("span", { class: "rank" }, String(at + 1)),
    link(linesOf(suspect), {}, sourceText(suspect)),
  );
  const notes = [
    ...(at || !isClear ? [] : [html("span", { class: "verdict" }, "Most likely cause")]),
    html("small", {}, `since ${shortTime(suspect.at)}`),
  ];
  const evidence = html("ul", {}, ...suspect.evidence.map((one) => evidenceItem(one)));
  const head = html("div", { class: "title" }, title, ...notes);
  return html(
    "article",
    { class: "card suspect" },
    head,
    evidence,
    html("div", { class: "chips" }, ...values),
  );
}

/** @param {Evidence[]} chain @param {string} explanation */
function chainCard(chain, explanation) {
  const links = chain.map((step) =>
    html(
      "li",
      {},
      link(linesOf(step), {}, sourceText(step)),
      html("span", {}, step.message),
      html("code", { title: step.example ?? "" }, step.example ?? ""),
    ),
  );
  const copyButton = button("Copy explanation", async () => {
    copyButton.textContent = (await copy(explanation)) ? "Copied" : "Copying failed";
  });
  const title = html("div", { class: "title" }, "From symptom to cause", copyButton);
  const list = html("ol", { "aria-label": "From symptom to cause" }, ...links);
  return html("div", { class: "card chain" }, title, list);
}

/**
 * @param {Suspect[]} suspects
 * @param {string} summary
 * @param {{has_clear_cause?: boolean, explanation?: string, chain?: Evidence[]}} conclusion
 */
export function suspectsSection(suspects, summary, conclusion) {
  const { has_clear_cause: isClear = false, explanation = "", chain = [] } = conclusion;
  if (!suspects.length)
    return html(
      "p",
      { class: "card calm" },
      summary.replace(/^./, (letter) => letter.toUpperCase()),
    );
  const cards = suspects.map((suspect, at) => suspectCard(suspect, at, isClear));
  const section = html(
    "section",
    { class: "suspects", "aria-label": "Suspects" },
    html("h2", {}, "Suspects"),
    cards[0],
    ...(chain.length ? [chainCard(chain, explanation)] : []),
    ...cards.slice(1, SUSPECTS_FIRST),
  );
  const more = button(
    `Show ${counted(cards.length - SUSPECTS_FIRST, "more suspect")}`,
    () => {
      more.replaceWith(...cards.slice(SUSPECTS_FIRST));
      cards[SUSPECTS_FIRST].querySelector("a")?.focus();
    },
    { class: "more" },
  );
  if (cards.length > SUSPECTS_FIRST) section.append(more);
  return section;
}

/**
 * Warns if the comparison omits readable namespaces, because the cause may be in one of them.
 * @param {string} selection names and prefixes, separated by commas
 * @param {{name: string}[]} namespaces
 */
export function scopeNotice(selection, namespaces) {
  const parts = selection.split(",").map((part) => part.trim());
  const { length } = namespaces.filter(({ name }) =>
    parts.some((part) => (part.endsWith("*") ? name.startsWith(part.slice(0, -1)) : name === part)),
  );
  if (length === namespaces.length) return [];
  const text = `${grouped(length)} of ${counted(namespaces.length, "namespace")} compared.`;
  return [
    html(
      "p",
      { class: "notice" },
      `${text} The cause may be in another one.`,
      button("Compare all namespaces", () => go({ namespace: "*" })),
    ),
  ];
}
