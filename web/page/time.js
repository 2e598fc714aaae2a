// Times in the display zone, which is the browser's or UTC. The URL and the API always use UTC, so that a
// link means the same everywhere.

const ZONE_KEY = "siltstone-zone";
const DAY_MS = 86_400_000;

let isUtc = localStorage.getItem(ZONE_KEY) === "utc";

export const showsUtc = () => isUtc;

/** @param {boolean} utc */
export function showUtc(utc) {
  isUtc = utc;
  localStorage.setItem(ZONE_KEY, utc ? "utc" : "local");
}

export const zoneName = () => (isUtc ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone);

/** @param {number} timeMs */
export const zoneOffsetMs = (timeMs) => (isUtc ? 0 : -60_000 * new Date(timeMs).getTimezoneOffset());

/** Formats a time in UTC to the second, in a form that the server parses. @param {number} timeMs */
export const isoTime = (timeMs) => new Date(timeMs).toISOString().slice(0, 19);

/** Formats a time in the display zone, as `2026-01-31 08:00:00.000`. @param {number} timeMs */
export const wallTime = (timeMs) =>
  new Date(timeMs + zoneOffsetMs(timeMs)).toISOString().slice(0, 23).replace("T", " ");

/** Month, day and time of an RFC 3339 time, in the display zone. @param {string} time */
export const shortTime = (time, end = 19) => wallTime(Date.parse(time)).slice(5, end);

/** An RFC 3339 time in the display zone, with all its significant digits. @param {string} time */
export const fullTime = (time) =>
  wallTime(Date.parse(time)).slice(0, 19) + (time.match(/\.\d*[1-9]/)?.[0] ?? "");

/** Completes a date or a date with a time, unless it has a zone. @param {string} text */
function withoutZone(text) {
  const [, date, clock = "00:00"] =
    text.match(/^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?))?$/) ?? [];
  return date && `${date}T${clock}`;
}

/** Converts a time from the URL for display. Relative times stay as they are. @param {string} text */
export function shownTime(text) {
  const plain = withoutZone(text.replace(/Z$/, ""));
  const timeMs = plain ? Date.parse(`${plain}Z`) : NaN;
  return Number.isNaN(timeMs) ? text : wallTime(timeMs).replace(/(:00)?\.000$/, "");
}

/**
 * Converts a typed time for the URL. A time of day is its most recent occurrence. The server checks all other
 * text.
 * @param {string} text
 */
export function typedTime(text) {
  const isClock = /^\d\d?:\d\d(:\d\d)?$/.test(text);
  /** @param {string | undefined} plain */
  const parsed = (plain) => (plain ? Date.parse(isUtc ? `${plain}Z` : plain) : NaN);
  /** @param {number} dayMs */
  const onDay = (dayMs) => parsed(`${wallTime(dayMs).slice(0, 10)}T${text.replace(/^\d:/, "0$&")}`);
  const timeMs = isClock
    ? onDay(Date.now() - (onDay(Date.now()) > Date.now() ? DAY_MS : 0))
    : parsed(withoutZone(text));
  return Number.isNaN(timeMs) ? text : new Date(timeMs).toISOString().replace(/(\.000)?Z$/, "");
}

/**
 * Resolves a relative time such as `1h30m`, rounding up to a second. Other text stays.
 * @param {string} text
 */
export function absoluteTime(text) {
  /** @type {Record<string, number>} */
  const unitsMs = { s: 1000, m: 60_000, h: 3_600_000, d: DAY_MS, w: 7 * DAY_MS };
  if (!/^(now-)?(\d+[smhdw])+$/.test(text)) return text;
  const agoMs = [...text.matchAll(/(\d+)(\w)/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * unitsMs[unit],
    0,
  );
  return isoTime(Math.max(0, Date.now() + 999 - agoMs));
}

/** Formats a duration with three significant digits. @param {number} ms */
export function durationText(ms) {
  const units = /** @type {const} */ ([
    [DAY_MS, "d"],
    [3_600_000, "h"],
    [60_000, "min"],
    [1000, "s"],
  ]);
  const [size, unit] = units.find(([size]) => ms >= size) ?? [1, "ms"];
  return `${(ms / size).toLocaleString("en-US", { maximumSignificantDigits: 3 })} ${unit}`;
}
