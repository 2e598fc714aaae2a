// Indents and colours a JSON body. It keeps the tokens as written, because parsing and printing would round
// large numbers, reorder or drop keys, and lose the positions of highlights.

import { html, marked } from "./dom.js";

// Each token becomes an element.
const LENGTH_MAX = 100_000;
const DEPTH_MAX = 20;

/** Whether a body is a JSON object or array, small enough to format. @param {string} body */
export function isFormattable(body) {
  try {
    return body.length <= LENGTH_MAX && JSON.parse(body) instanceof Object;
  } catch {
    return false;
  }
}

/** @param {string} body @param {number[][]} highlights as for `marked` */
export function formattedJson(body, highlights = []) {
  const fragment = new DocumentFragment();
  let [depth, end] = [0, 0];
  const lineBreak = (step = 0) => `\n${"  ".repeat(Math.min(DEPTH_MAX, (depth += step)))}`;
  for (const [token, colon] of body.matchAll(/"(?:\\.|[^"\\])*"(?=(\s*:)?)|\{\s*\}|\[\s*\]|[\w.+-]+|./gs)) {
    const start = end;
    end += [...token].length;
    if (token === "{" || token === "[") fragment.append(token + lineBreak(1));
    else if (token === "}" || token === "]") fragment.append(lineBreak(-1) + token);
    else if (token === ",") fragment.append(token + lineBreak());
    else if (token === ":") fragment.append(": ");
    else if (token.trim()) {
      const ranges = highlights
        .filter(([from, to]) => from < end && to > start)
        .map((range) => range.map((offset) => Math.max(0, offset - start)));
      const kind = colon ? "key" : token.startsWith('"') ? "string" : "literal";
      fragment.append(html("span", { "data-token": kind }, ...marked(token, ranges)));
    }
  }
  return fragment;
}
