// Round ticks for the axes of charts.

import { html } from "./dom.js";
import { wallTime, zoneOffsetMs } from "./time.js";

const DAY_S = 86_400;
const TICK_STEPS_S = [
  ...[1, 60].flatMap((unit) => [1, 2, 5, 10, 15, 30].map((count) => count * unit)),
  ...[1, 2, 3, 6, 12].map((hours) => hours * 3600),
  ...[1, 2, 7, 14, 30].map((days) => days * DAY_S),
];
const TICK_WIDTH_MIN_PX = 72;

const VALUE_STEPS = 5;

/**
 * Labels round times of the display zone, as many as fit.
 * @type {(axis: HTMLElement, startMs: number, spanMs: number) => void}
 */
export function drawTimeAxis(axis, startMs, spanMs) {
  const width = axis.clientWidth;
  const neededS = (spanMs / 1000) * (TICK_WIDTH_MIN_PX / width);
  const tickMs =
    1000 * (TICK_STEPS_S.find((step) => step >= neededS) ?? Math.ceil((1.3 * neededS) / DAY_S) * DAY_S);
  const labels = [];
  for (
    let wallMs = Math.ceil((startMs + zoneOffsetMs(startMs)) / tickMs) * tickMs;
    width && spanMs;
    wallMs += tickMs
  ) {
    const timeMs = wallMs - zoneOffsetMs(wallMs - zoneOffsetMs(wallMs));
    const [share, text] = [(timeMs - startMs) / spanMs, wallTime(timeMs)];
    if (!((1 - share) * width > TICK_WIDTH_MIN_PX / 3)) break;
    const date = text.slice(tickMs > 30_000 * DAY_S ? 0 : 5, 10);
    const label = html(
      "span",
      {},
      wallMs % (1000 * DAY_S) ? text.slice(11, tickMs < 60_000 ? 19 : 16) : date,
    );
    label.style.left = `${100 * share}%`;
    labels.push(label);
  }
  axis.replaceChildren(...labels);
}

/** Ascending round numbers that cover a range. @type {(low: number, high: number) => number[]} */
export function roundTicks(low, high) {
  const needed = high / VALUE_STEPS - low / VALUE_STEPS;
  const power = 10 ** Math.floor(Math.log10(needed));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= needed) ?? 10);
  const first = Math.floor(low / step);
  return Array.from({ length: Math.ceil(high / step) - first + 1 }, (_, at) => (first + at) * step);
}
