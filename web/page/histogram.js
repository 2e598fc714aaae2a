// The histogram of entries by level, and time range selection by pointer or keyboard.

import { drawTimeAxis } from "./axis.js";
import { barsPath, button, byId, counted, grouped, html, svg } from "./dom.js";
import { narrowed } from "./filter.js";
import { go } from "./state.js";
import { durationText, isoTime, wallTime, zoneName } from "./time.js";

// Stacking order from the bottom. Errors are on the axis, so that their heights can be compared.
const LEVELS = ["fatal", "error", "warn", "info", "debug", "trace", "unspecified"];

// In percent. Keeps a single error among a million lines visible.
const BAR_HEIGHT_MIN = 1;

const HINT = "Drag across the bars to select a time range.";

const chart = byId("chart");
const selection = svg("rect", { class: "selection", y: "-100", height: "100" });

/** @type {[string, number[]][]} */
let series = [];
let [startMs, stepMs, buckets] = [0, 0, 0];
let [anchor, cursor] = [0, 0];

/** @param {number[]} counts */
const sum = (counts) => counts.reduce((all, count) => all + count, 0);

/** @param {number} bucket */
const timeOf = (bucket) => isoTime(Math.max(0, startMs + bucket * stepMs));

const selected = () => [Math.min(anchor, cursor), Math.max(anchor, cursor) + 1];

/** The displayed time range, if any. */
export const shownRange = () =>
  buckets && !byId("overview").hidden ? { since: timeOf(0), until: timeOf(buckets) } : undefined;

/** The width of a bar, as written in a query. */
export function bucketDuration() {
  const seconds = Math.ceil(stepMs / 1000) || 60;
  return seconds % 60 ? `${seconds}s` : seconds % 3600 ? `${seconds / 60}m` : `${seconds / 3600}h`;
}

export function zoomOut() {
  if (byId("overview").hidden) return;
  const isPast = startMs + 2 * buckets * stepMs < Date.now();
  go(
    buckets
      ? { since: timeOf(-buckets), until: isPast ? timeOf(2 * buckets) : "" }
      : { since: "", until: "" },
  );
}

/** The next round number whose half is whole. @param {number} count */
function roundedUp(count) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(1, count)));
  return (
    unit *
    ([1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10].find(
      (factor) => unit * factor >= count && (unit * factor) % 2 === 0,
    ) ?? 10)
  );
}

const drawAxis = () => drawTimeAxis(byId("axis"), startMs, buckets * stepMs);

/** @param {import("./api.js").Histogram} response */
export function drawHistogram(response) {
  series = LEVELS.filter((level) => level in response.series).map((level) => [level, response.series[level]]);
  [startMs, stepMs, buckets] = [
    Date.parse(response.start ?? ""),
    response.step_s * 1000,
    series[0]?.[1].length ?? 0,
  ];
  const highest = roundedUp(
    Math.max(1, ...Array.from({ length: buckets }, (_, at) => sum(series.map(([, counts]) => counts[at])))),
  );
  const below = Array(buckets).fill(0);
  const paths = series.map(([level, counts]) => {
    const heights = counts.map((count) => count && Math.max(BAR_HEIGHT_MIN, (100 * count) / highest));
    const path = svg("path", { "data-level": level, d: barsPath(heights, below) });
    heights.forEach((height, at) => (below[at] += height));
    return path;
  });
  const box = { viewBox: `0 -100 ${buckets || 1} 100`, preserveAspectRatio: "none", "aria-hidden": "true" };
  chart.replaceChildren(svg("svg", box, ...paths, selection));
  chart.ariaValueMax = String(Math.max(0, buckets - 1));
  byId("total").textContent = counted(response.count, "entry", "entries");
  byId("legend").replaceChildren(
    ...series.map(([level, counts]) => {
      return button(`${level} ${grouped(sum(counts))}`, () => go({ query: narrowed(`severity:${level}`) }), {
        "data-level": level,
      });
    }),
  );
  const scale = [highest, highest / 2, 0].map((count) =>
    count.toLocaleString("en-US", { notation: "compact" }),
  );
  byId("scale").replaceChildren(...scale.map((label) => html("span", {}, label)));
  byId("unit").textContent = buckets ? `Entries per ${durationText(stepMs)} · ${zoneName()}` : "";
  byId("overview").classList.toggle("empty", !buckets);
  drawAxis();
  [anchor, cursor] = [0, 0];
  deselect();
}

/** @param {import("./api.js").Rollout[]} rollouts */
export function markRollouts(rollouts) {
  for (const { at, deployment, message } of rollouts) {
    const share = (Date.parse(at) - startMs) / (buckets * stepMs);
    const marker = html("div", { class: "marker", title: `${deployment}: ${message}` });
    if (share >= 0 && share < 1) chart.appendChild(marker).style.left = `${100 * share}%`;
  }
}

function deselect() {
  selection.setAttribute("width", "0");
  byId("readout").textContent = buckets ? HINT : "";
}

/** @param {number} bucket @param {boolean} isExtending */
function select(bucket, isExtending) {
  if (!buckets) return;
  cursor = Math.max(0, Math.min(buckets - 1, bucket));
  if (!isExtending) anchor = cursor;
  const [from, to] = selected();
  selection.setAttribute("x", String(from));
  selection.setAttribute("width", String(to - from));
  const counts = series
    .map(([level, counts]) => `${grouped(sum(counts.slice(from, to)))} ${level}`)
    .filter((text) => !text.startsWith("0"));
  chart.ariaValueNow = String(cursor);
  const range = [from, to].map((edge) => wallTime(startMs + edge * stepMs).slice(5, 19)).join(" to ");
  byId("readout").textContent = chart.ariaValueText = `${range}: ${counts.join(", ") || "no entries"}`;
}

function zoomIn() {
  const [from, to] = selected();
  if (buckets) go({ since: timeOf(from), until: timeOf(to) });
}

/** @param {PointerEvent} event */
function bucketAt(event) {
  const { left, width } = chart.getBoundingClientRect();
  return Math.floor(((event.clientX - left) / width) * buckets);
}

new ResizeObserver(drawAxis).observe(chart);
chart.onpointerdown = (event) => {
  if (event.button === 0) chart.setPointerCapture(event.pointerId);
  select(bucketAt(event), false);
};
chart.onpointermove = (event) => select(bucketAt(event), chart.hasPointerCapture(event.pointerId));
chart.onpointerup = (event) => {
  if (chart.hasPointerCapture(event.pointerId)) zoomIn();
};
chart.onpointerleave = chart.onblur = deselect;
chart.onfocus = () => select(cursor, false);
chart.onkeydown = (event) => {
  const step = { ArrowLeft: -1, ArrowRight: 1, PageDown: -10, PageUp: 10, Home: -buckets, End: buckets }[
    event.key
  ];
  if (event.key === "Enter") zoomIn();
  if (!step || event.altKey || event.metaKey) return;
  event.preventDefault();
  select(cursor + step, event.shiftKey);
};
