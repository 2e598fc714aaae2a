// The time range menu: presets, a custom range, and the display zone.

import { button, byId, input } from "./dom.js";
import { current, go } from "./state.js";
import { showUtc, shownTime, showsUtc, typedTime, zoneName } from "./time.js";

const PRESETS = ["5m", "15m", "1h", "6h", "24h", "7d", "30d", ""];
const UNITS = new Map([
  ["s", "second"],
  ["m", "minute"],
  ["h", "hour"],
  ["d", "day"],
  ["w", "week"],
]);

const [toggle, menu] = [byId("range"), byId("range-menu")];

/** @param {string} time */
export const isRelative = (time) => /^\d+[a-z]$/.test(time);

/** @param {{since: string, until: string}} range */
export function rangeText({ since, until }) {
  const [count, unit] = [parseInt(since), UNITS.get(since.slice(-1))];
  if (!since && !until) return "All time";
  if (!until && isRelative(since) && unit) return count === 1 ? `Last ${unit}` : `Last ${count} ${unit}s`;
  const [from, to] = [since, until].map((time) => (isRelative(time) ? `${time} ago` : shownTime(time)));
  if (!from) return `Until ${to}`;
  return `${from} – ${to.replace(/^[\d-]+ (?=\d)/, (day) => (from.startsWith(day) ? "" : day)) || "now"}`;
}

/** The range in the menu's inputs, in UTC. */
export function typedRange() {
  const state = current();
  // An unchanged time is not converted back, because a local time is ambiguous when the clocks go back.
  const [since, until] = /** @type {const} */ (["since", "until"]).map((name) => {
    const text = input(name).value.trim();
    return text === shownTime(state[name]) ? state[name] : typedTime(text);
  });
  // A relative start such as "15m" implies "until now", regardless of any previously selected range.
  return { since, until: since !== state.since && isRelative(since) && until === state.until ? "" : until };
}

/** Shows the range of the URL, and closes the menu. */
export function showRange() {
  const { since, until, view } = current();
  if (menu.contains(document.activeElement)) toggle.focus();
  [menu.hidden, toggle.ariaExpanded] = [true, "false"];
  [input("since").value, input("until").value] = [shownTime(since), shownTime(until)];
  input("range").disabled = view === "tail" || view === "trace";
  toggle.textContent =
    view === "tail" ? "Live" : rangeText(view === "trace" ? { since: "", until: "" } : { since, until });
  byId("zone").textContent = zoneName();
  input("utc").checked = showsUtc();
  [...byId("presets").children].forEach(
    (preset, at) => (preset.ariaCurrent = String(!until && PRESETS[at] === since)),
  );
}

/** @param {(range: {since: string, until: string}) => void} choose */
export function attachRange(choose) {
  byId("presets").append(
    ...PRESETS.map((since) => button(rangeText({ since, until: "" }), () => choose({ since, until: "" }))),
  );
  toggle.onclick = () => {
    if (!menu.hidden) return showRange();
    [menu.hidden, toggle.ariaExpanded] = [false, "true"];
  };
  input("utc").onchange = () => {
    showUtc(input("utc").checked);
    go({});
  };
  const field = byId("range-field");
  field.onkeydown = (event) => (event.key === "Escape" && !menu.hidden ? showRange() : undefined);
  /** @param {Event} event */
  function closeIfOutside({ target }) {
    // The search buttons submit what was typed, so it must not be reset before their click.
    if (
      !menu.hidden &&
      target instanceof Element &&
      !field.contains(target) &&
      !target.closest("#search > button")
    )
      showRange();
  }
  addEventListener("pointerdown", closeIfOutside);
  addEventListener("focusin", closeIfOutside);
}
