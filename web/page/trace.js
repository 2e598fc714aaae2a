// The timeline of one request. Each bar spans the time between a line and the one before it.

import { rowItem } from "./detail.js";
import { html } from "./dom.js";
import { sourceText } from "./lists.js";
import { durationText, shortTime } from "./time.js";

/** @import {Trace} from "./api.js" */

/** @param {Trace} trace */
export function timeline({ trace_id, duration_ms, longest_gap_row, rows }) {
  const items = rows.map((row, at) => {
    const bar = html("span");
    bar.style.left = `${(100 * (row.offset_ms - row.gap_ms)) / (duration_ms || 1)}%`;
    bar.style.width = `${(100 * row.gap_ms) / (duration_ms || 1)}%`;
    const item = rowItem(
      row,
      [],
      [
        html("time", { class: "offset", title: shortTime(row.timestamp, 23) }, durationText(row.offset_ms)),
        html("span", { class: "gap" }, at ? `+${durationText(row.gap_ms)}` : ""),
        html("span", { class: "track", "aria-hidden": "true" }, bar),
      ],
    );
    item.classList.toggle("longest", at === longest_gap_row);
    return item;
  });
  const [before, after] = longest_gap_row ? rows.slice(longest_gap_row - 1) : [];
  const facts = {
    Started: shortTime(rows[0].timestamp, 23),
    Duration: durationText(duration_ms),
    Workloads: String(new Set(rows.map(sourceText)).size),
    ...(after && {
      "Longest gap": `${durationText(after.gap_ms)}, ${sourceText(before)} → ${sourceText(after)}`,
    }),
  };
  const figures = Object.entries(facts).map(([name, text]) =>
    html("div", {}, html("small", {}, name), html("strong", {}, text)),
  );
  const head = html(
    "section",
    { class: "card request" },
    html("h2", {}, "Request", html("code", {}, trace_id)),
    html("div", {}, ...figures),
  );
  const labels = Object.entries({
    offset: "Offset",
    gap: "Gap",
    track: "Timeline",
    level: "Level",
    source: "Source",
    message: "Message",
  });
  const heading = html(
    "li",
    { class: "row heading", "aria-hidden": "true" },
    ...labels.map(([kind, text]) => html("span", { class: kind }, text)),
  );
  return [head, html("ul", { class: "card timeline" }, heading, ...items)];
}
