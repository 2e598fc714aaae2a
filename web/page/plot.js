// The chart of a stats table: lines if it has time buckets, and bars otherwise.

import { drawTimeAxis, roundTicks } from "./axis.js";
import { button, cellText, grouped, html, multipleOf, quantityText, shortened, svg } from "./dom.js";
import { go } from "./state.js";
import { isoTime, shortTime } from "./time.js";

/** @import {Cell, Column} from "./api.js" */
/** @typedef {{label: string, time: Cell, value: number}} Point */

// The number of series colours in style.css.
export const SERIES_MAX = 8;
const BARS_MAX = 20;
const LABEL_LENGTH_MAX = 80;

// A shorter movement is a click.
const DRAG_MIN_PX = 5;

const HINT = "Point at the chart to read values, or drag across it to zoom in.";

/** Redraws the time axis of the current chart. @type {ResizeObserver | undefined} */
let resizing;
/** The aggregate that the user chose last. It stays chosen after zooming or sorting. */
let chosenName = "";

/** The value range of a chart, which always includes zero. @param {number[]} values */
function rangeOf(values) {
  const [low, high] = [Math.min(0, ...values), Math.max(0, ...values)];
  return [low, low === high ? 1 : high];
}

/** @param {Point[]} points @param {Column} column */
function bars(points, { unit }) {
  const shown = points.slice(0, BARS_MAX);
  const [low, high] = rangeOf(shown.map(({ value }) => value));
  const items = shown.flatMap(({ label, value }) => {
    const bar = html("div");
    bar.style.marginLeft = `${(100 * (Math.min(0, value) - low)) / (high - low)}%`;
    bar.style.width = `${(100 * Math.abs(value)) / (high - low)}%`;
    return [
      html("span", {}, shortened(label, LABEL_LENGTH_MAX)),
      html("div", { "data-series": "0" }, bar),
      html("span", { class: "number" }, quantityText(value, unit)),
    ];
  });
  const note =
    shown.length < points.length
      ? [html("small", {}, `The first ${shown.length} of ${grouped(points.length)} rows`)]
      : [];
  return [html("div", { class: "bars" }, ...items), ...note];
}

/** Returns each label's values by time, largest series first. @param {Point[]} points */
function seriesOf(points) {
  /** @type {Map<string, {label: string, size: number, values: Map<number, number>}>} */
  const all = new Map();
  for (const { label, time, value } of points) {
    const series = all.get(label) ?? {
      label: shortened(label, LABEL_LENGTH_MAX),
      size: 0,
      values: new Map(),
    };
    series.size += Math.abs(value);
    series.values.set(Date.parse(String(time)), value);
    all.set(label, series);
  }
  return [...all.values()].sort((one, other) => other.size - one.size);
}

/** @param {Point[]} points @param {Column} column */
function lines(points, { name, unit }) {
  const all = seriesOf(points);
  const series = all.slice(0, SERIES_MAX);
  const times = [...new Set(points.map(({ time }) => Date.parse(String(time))))].sort(
    (one, other) => one - other,
  );
  const [startMs, spanMs] = [times[0], times[times.length - 1] - times[0]];
  const gaps = times.slice(1).map((time, at) => time - times[at]);
  const stepMs = Math.min(...gaps);
  // Months, and days on which the clocks change, differ in length.
  const isNext = (/** @type {number} */ gapMs) => gapMs < 1.5 * stepMs;
  const [least, most] = rangeOf(series.flatMap(({ values }) => [...values.values()]));
  const multiple = multipleOf(Math.max(-least, most), unit);
  const ticks = roundTicks(least / multiple[1], most / multiple[1]).map((tick) => tick * multiple[1]);
  const [low, high] = [ticks[0], ticks[ticks.length - 1]];
  const x = (/** @type {number} */ time) => (spanMs ? (100 * (time - startMs)) / spanMs : 50);
  const paths = series.map(({ values }, at) => {
    const known = [...values]
      .sort(([one], [other]) => one - other)
      .map(([time, value], index, sorted) => {
        // A missing bucket is not always zero, so it interrupts the line. A point without neighbours is drawn
        // as a dot.
        const [follows, precedes] = [
          isNext(time - sorted[index - 1]?.[0]),
          isNext(sorted[index + 1]?.[0] - time),
        ];
        return {
          follows,
          isAlone: !follows && !precedes,
          position: `${x(time).toFixed(3)} ${((100 * (high - value)) / (high - low)).toFixed(2)}`,
        };
      });
    const line = known.map(({ follows, position }) => `${follows ? "L" : "M"}${position}`).join("");
    const dots = known.map(({ isAlone, position }) => (isAlone ? `M${position}h.001` : "")).join("");
    return svg(
      "g",
      { "data-series": String(at) },
      svg("path", { d: line }),
      svg("path", { class: "dots", d: dots }),
    );
  });
  const timeText = (/** @type {number} */ time) =>
    shortTime(new Date(time).toISOString(), stepMs < 1000 ? 23 : stepMs < 60_000 ? 19 : 16);
  const marker = html("div", { class: "marker", hidden: "" });
  const readout = html("div", { class: "readout", "aria-hidden": "true" }, HINT);
  const range = { "aria-valuemin": "0", "aria-valuenow": "0", "aria-valuemax": String(times.length - 1) };
  const label = `Chart of ${name} over time. Arrow keys move, Shift extends, Enter zooms in.`;
  const drawing = svg(
    "svg",
    { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" },
    ...paths,
  );
  const plot = html(
    "div",
    { class: "lines", role: "slider", tabindex: "0", "aria-label": label, ...range },
    drawing,
    marker,
  );
  let [anchor, cursor, pressedPx] = [0, 0, 0];

  /** @param {number} bucket */
  function select(bucket, isExtending = false) {
    cursor = Math.max(0, Math.min(times.length - 1, bucket));
    if (!isExtending) anchor = cursor;
    const time = times[cursor];
    const values = series.flatMap(({ label, values }) =>
      values.has(time) ? [`${label} ${quantityText(values.get(time) ?? 0, unit)}`] : [],
    );
    marker.hidden = false;
    marker.style.left = `${x(Math.min(time, times[anchor]))}%`;
    marker.style.width = `${Math.abs(x(time) - x(times[anchor]))}%`;
    plot.ariaValueNow = String(cursor);
    readout.replaceChildren(html("span", {}, `${timeText(time)}: ${values.join(" · ") || "no values"}`));
    plot.ariaValueText = readout.textContent;
  }

  function zoomIn() {
    const [from, to] = [Math.min(anchor, cursor), Math.max(anchor, cursor)];
    const endMs = isNext(times[to + 1] - times[to])
      ? times[to + 1]
      : times[to] + Math.max(...gaps.filter(isNext));
    if (spanMs) go({ since: isoTime(times[from]), until: isoTime(endMs + 999) });
  }

  /** @param {PointerEvent} event */
  function bucketAt(event) {
    const { left, width } = plot.getBoundingClientRect();
    const distances = times.map((time) => Math.abs(x(time) - (100 * (event.clientX - left)) / width));
    return distances.indexOf(Math.min(...distances));
  }

  plot.onpointerdown = (event) => {
    if (event.button === 0) plot.setPointerCapture(event.pointerId);
    pressedPx = event.clientX;
    select(bucketAt(event));
  };
  plot.onpointermove = (event) => select(bucketAt(event), plot.hasPointerCapture(event.pointerId));
  plot.onpointerup = (event) => {
    if (plot.hasPointerCapture(event.pointerId) && Math.abs(event.clientX - pressedPx) >= DRAG_MIN_PX)
      zoomIn();
  };
  plot.onfocus = () => select(cursor);
  plot.onpointerleave = plot.onblur = () => ([marker.hidden, readout.textContent] = [true, HINT]);
  plot.onkeydown = (event) => {
    const step = {
      ArrowLeft: -1,
      ArrowRight: 1,
      PageDown: -10,
      PageUp: 10,
      Home: -times.length,
      End: times.length,
    }[event.key];
    if (event.key === "Enter") zoomIn();
    if (!step || event.altKey || event.metaKey) return;
    event.preventDefault();
    select(cursor + step, event.shiftKey);
  };

  plot.style.setProperty("--steps", String(ticks.length - 1));
  const scale = ticks.toReversed().map((tick) => html("span", {}, quantityText(tick, unit, multiple)));
  const axis = html("div", { class: "axis", "aria-hidden": "true" });
  resizing?.disconnect();
  resizing = new ResizeObserver(() => {
    drawTimeAxis(axis, startMs, spanMs);
    if (!axis.children.length) axis.append(html("span", {}, timeText(startMs + spanMs / 2)));
  });
  resizing.observe(axis);
  const legend = series.map(({ label }, at) => html("span", { "data-series": String(at) }, label));
  const note =
    series.length < all.length
      ? [html("small", {}, `The largest ${series.length} of ${grouped(all.length)} series`)]
      : [];
  const frame = html(
    "div",
    { class: "frame" },
    html("div", { class: "scale", "aria-hidden": "true" }, ...scale),
    plot,
    axis,
  );
  return [frame, html("div", { class: "legend" }, ...legend, ...note), readout];
}

/**
 * Returns the chart of a table, with a button for each numeric aggregate, or nothing if the table has no
 * groups or no numbers.
 * @param {Column[]} columns
 * @param {Record<string, Cell>[]} rows
 */
export function plotOf(columns, rows) {
  const [groups, time] = [
    columns.filter(({ kind }) => kind === "group"),
    columns.find(({ kind }) => kind === "time"),
  ];
  const aggregates = columns.filter(
    ({ name, kind }) => kind === "aggregate" && rows.some((row) => typeof row[name] === "number"),
  );
  if (!aggregates.length || !(groups.length || time)) return [];
  const drawing = html("div");
  const choices = aggregates.map(({ name, approximate }, at) =>
    button(approximate ? `≈ ${name}` : name, () => {
      chosenName = name;
      draw(at);
    }),
  );

  /** @param {number} chosen */
  function draw(chosen) {
    const { name } = aggregates[chosen];
    const points = rows.flatMap((row) => {
      const [value, label] = [row[name], groups.map((group) => cellText(group, row[group.name])).join(", ")];
      return typeof value === "number"
        ? [{ label: groups.length ? label : name, time: time ? row[time.name] : null, value }]
        : [];
    });
    choices.forEach((choice, at) => (choice.ariaPressed = String(at === chosen)));
    drawing.replaceChildren(...(time ? lines : bars)(points, aggregates[chosen]));
  }

  draw(
    Math.max(
      0,
      aggregates.findIndex(({ name }) => name === chosenName),
    ),
  );
  const controls = html(
    "div",
    { class: "bar", role: "group", "aria-label": "Aggregate to draw" },
    ...choices,
  );
  return [html("section", { class: "card plot", "aria-label": "Result chart" }, controls, drawing)];
}
