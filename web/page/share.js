// Copies text and links, and finds the line that a link names.

import { fetchLines } from "./api.js";
import { shownRange } from "./histogram.js";
import { current, linkTo } from "./state.js";
import { absoluteTime } from "./time.js";

/** @import {Row} from "./api.js" */

// Lines can share a timestamp, and no filter selects an address.
const PAGE_ROWS = 1000;
const PAGES_MAX = 20;

/** Returns whether the text was copied. @param {string} text */
export async function copy(text) {
  if (navigator.clipboard)
    return navigator.clipboard.writeText(text).then(
      () => true,
      () => false,
    );
  // The clipboard API is unavailable on pages without TLS.
  document.oncopy = (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  const isCopied = document.execCommand("copy");
  document.oncopy = null;
  return isCopied;
}

/** @param {Row} row */
export const lineId = ({ timestamp, address, namespace }) => [timestamp, address, namespace].join("_");

/**
 * A link with absolute times, so that it shows the same results later.
 * @param {string} line a `lineId`, or ""
 */
export function permanentLink(line) {
  const { view, since, until } = current();
  // The histogram has the server's reading of the range. LogQL has none.
  const shown = shownRange() ?? { since: absoluteTime(since), until: absoluteTime(until || "0s") };
  const isAbsolute = (/** @type {string} */ time) => /^\d{4}-/.test(time);
  const range =
    view === "tail" || view === "trace"
      ? {}
      : { ...shown, ...(isAbsolute(since) && { since }), ...(isAbsolute(until) && { until }) };
  return new URL(linkTo({ ...range, line }), location.href).href;
}

/** @type {(line: string, signal: AbortSignal) => Promise<Row>} */
export async function fetchLine(line, signal) {
  const [, timestamp, address, namespace] = line.match(/^([\d:.TZ-]+)_([\da-f]+)_(.+)$/) ?? [];
  if (!namespace) throw new Error("the link is incomplete");
  const params = { namespace, query: `timestamp:${timestamp}`, limit: PAGE_ROWS };
  for (let [pages, page] = [0, ""]; pages < PAGES_MAX; pages += 1) {
    const { rows, next_page } = await fetchLines({ ...params, page }, signal);
    const row = rows.find((row) => row.address === address);
    if (row) return row;
    if (!next_page) throw new Error("it has expired or was deleted");
    page = next_page;
  }
  throw new Error("too many lines have its timestamp");
}
