// The query editor: a transparent textarea over a coloured copy of its text. The browser handles selection,
// undo and input methods, and the copy sets the height.

import { byId, html, input } from "./dom.js";
import { splitStages } from "./stages.js";

const TOKENS = new RegExp(
  Object.entries({
    string: /"(?:\\.|[^"\\])*"?/,
    keyword: /(?:AND|OR|NOT|IN|TO)(?![\w.@/-])|&&|\|\|/,
    clause: /(?:by|as|from|asc|desc|and|or|not|in)(?![\w.@/-])/,
    call: /\w+(?=\()/,
    key: /[a-zA-Z_@][\w.@/-]*(?=:\S|\s*(?:[<>]|!=))/,
    literal: /\d[\d.]*[a-zA-Zµ]{0,3}(?![\w.@/-])/,
    word: /[\w.@/][\w.@/-]*|\\.|\s+|./,
  })
    .map(([kind, { source }]) => `(?<${kind}>${source})`)
    .join("|"),
  "gsu",
);

const field = input("query");

/** @type {(text: string, isInStage: boolean) => (Node | string)[]} */
function coloured(text, isInStage) {
  const keywordAt = isInStage ? text.search(/\S/) : -1;
  return [...text.matchAll(TOKENS)].map(({ 0: token, index, groups = {} }) => {
    const isKeyword = index === keywordAt || (isInStage && groups.clause);
    const kind = isKeyword
      ? "keyword"
      : ["string", "keyword", "call", "key", "literal"].find((name) => groups[name]);
    // A text node, because escaping invisible characters would misalign the copy.
    return kind ? html("span", { "data-token": kind }, new Text(token)) : token;
  });
}

function draw() {
  const [filter, ...stages] = splitStages(field.value);
  const parts = [...coloured(filter, false), ...stages.flatMap((stage) => ["|", ...coloured(stage, true)])];
  // The final line break gives an empty last line its height.
  byId("query-colours").replaceChildren(...parts, "\n");
}

/** @param {string} query */
export function showQuery(query) {
  if (field.value === query) return;
  field.value = query;
  draw();
  // The stages matter more than a long list of pattern ids before them.
  field.closest(".editor")?.scrollTo(0, field.scrollHeight);
}

export function attachEditor() {
  field.addEventListener("input", draw);
  field.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || event.defaultPrevented || event.isComposing || event.shiftKey) return;
    event.preventDefault();
    // Unlike setRangeText, this can be undone.
    if (event.altKey) document.execCommand("insertLineBreak");
    else field.form?.requestSubmit();
  });
  draw();
}
