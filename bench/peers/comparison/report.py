"""Formats the measurements as Markdown, and checks them against the targets."""

import os
import re
import statistics
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from .ingest import Ingest
from .measure import Export, Measurement, Results, State, Timing, TraceLookups
from .protocol import Language, languages
from .queries import VARIANTS, Dataset, Variant

PEERS: list[Language] = ["victoria", "clickhouse"]
# The targets of the geometric means, in the order of PEERS.
MEANS_MAX = {"new": (0.4, 0.6), "first": (0.5, 0.8), "repeat": (0.2, None)}
WORST_RATIO_MAX = 2.0
DASHBOARD_RATIO_MAX = 0.5
STAGES_RATIO_MAX = 0.5
RECENT_RATIO_MAX = 0.8
STORED_RATIO_MAX = 0.8
INGEST_RATIO_MAX = 0.85
LOGQL_RATIO_MAX = 1.3
ABSENT_RATIO_MAX = 2.0
EXPORT_RATIO_MAX = 1.0
LONG_QUERY_MS = 200
# Two busy cores, less the serial parts of a query and the client's share.
CORES_MIN = 0.8 * min(2, len(os.sched_getaffinity(0)))

STATE_TITLES = {
    "new": "new query on a warm server",
    "first": "first query after a restart",
    "repeat": "identical repeat",
}
LANGUAGE_TITLES = {
    "native": "Siltstone",
    "logql": "Siltstone LogQL",
    "victoria": "VictoriaLogs",
    "clickhouse": "ClickHouse",
}


def figure(value: float | None) -> str:
    if value is None:
        return ""
    return f"{value:.3f}" if value < 0.1 else f"{value:.2f}" if value < 10 else f"{value:,.0f}"


def pair(timing: Timing | None) -> str:
    return f"{figure(timing.cpu_ms)} ({figure(timing.wall_ms)})" if timing else ""


def ratio(own: Timing | None, other: Timing | None) -> Timing | None:
    """Both fields of the result are ratios instead of milliseconds."""
    return Timing(own.cpu_ms / other.cpu_ms, own.wall_ms / other.wall_ms) if own and other else None


def timing_of(measurement: Measurement | None, state: State) -> Timing | None:
    return measurement.median(state) if measurement else None


def own_of(results: Results) -> Measurement | None:
    """Siltstone's native query, or LogQL if there is none."""
    return results.get("native") or results.get("logql")


def against(results: Results, state: State, peer: Language) -> Timing | None:
    return ratio(timing_of(own_of(results), state), timing_of(results.get(peer), state))


def mean_against(queries: Iterable[Results], state: State, peer: Language) -> float | None:
    """The geometric mean of the CPU ratios. None if a query failed, since the rest would look better."""
    ratios = [against(results, state, peer) for results in queries]
    if not ratios or None in ratios:
        return None
    return statistics.geometric_mean(value.cpu_ms for value in ratios if value)


def whole_refresh(panels: Sequence[Results]) -> Results:
    """Adds up the panels of each refresh. A failed panel leaves no total."""
    return {
        language: Measurement(
            [
                Timing(sum(run.cpu_ms for run in runs), sum(run.wall_ms for run in runs))
                for runs in zip(*(panel[language].variants for panel in panels), strict=True)
            ]
        )
        for language in (panels[0] if panels else ())
        if not any(panel[language].failure for panel in panels)
    }


def cell(measurement: Measurement | None, state: State) -> str:
    return "**failed**" if measurement and measurement.failure else pair(timing_of(measurement, state))


def cores(timing: Timing | None) -> float | None:
    return timing.cpu_ms / timing.wall_ms if timing and timing.wall_ms > LONG_QUERY_MS else None


def table(title: str, header: Sequence[str], rows: Iterable[Sequence[str]]) -> Iterator[str]:
    """Omits empty columns, and the whole table if it has no rows."""
    rows = list(rows)
    if not rows:
        return
    kept = [column for column in range(len(header)) if any(row[column] for row in rows)]
    yield f"\n## {title}\n"
    for row in (header, ["---", *["--:"] * (len(header) - 1)], *rows):
        yield "| " + " | ".join(row[column] for column in kept) + " |"


def memory_mb(size: str) -> float:
    """Parses a value of --memory, such as 2GiB. Raises ValueError."""
    if not (parts := re.fullmatch(r"(\d+)([MG])iB", size)):
        raise ValueError(size)
    return int(parts[1]) * (2**20 if parts[2] == "M" else 2**30) / 1e6


def summary_row(
    name: str, value: float | None, limit: float | None = None, is_minimum: bool = False
) -> list[str]:
    """A result and its target. None is a value that was not measured, or a result that has no target."""
    target = "" if limit is None else f"{'≥' if is_minimum else '≤'} {limit:,.2f}".rstrip("0").rstrip(".")
    if value is None:
        return [name, "not measured", target, ""]
    outcome = (
        "" if limit is None else "PASS" if (value >= limit if is_minimum else value <= limit) else "**MISS**"
    )
    return [name, figure(value), target, outcome]


def summary_table(rows: Iterable[Sequence[str]], title: str = "Summary") -> Iterator[str]:
    return table(title, ["measure", "result", "target", "outcome"], rows)


def verdict(target: str, checks: dict[str, tuple[bool, str]]) -> str:
    """One line for a target, from the outcome and the figure of each case."""
    if not checks:
        return f"- not measured: {target}"
    missed = {name: shown for name, (passed, shown) in checks.items() if not passed}
    if missed:
        return f"- **MISS**: {target}: " + "; ".join(f"{name}: {shown}" for name, shown in missed.items())
    return f"- PASS: {target}"


def at_most(own: Timing | None, other: Timing | None, limit: float) -> tuple[bool, str]:
    """Passes if both CPU time and wall time are within the limit."""
    ratios = ratio(own, other)
    return (max(ratios.cpu_ms, ratios.wall_ms) <= limit, pair(ratios)) if ratios else (False, "failed")


def query_table(title: str, queries: dict[str, Results], state: State) -> Iterator[str]:
    rows = []
    for label, results in queries.items():
        systems = [own_of(results), *map(results.get, PEERS)]
        # Without a restart, the peak would include earlier queries.
        peaks = [figure(run.peak_rss_mb or None) for run in systems if run and state == "first"]
        times = [cell(measurement, state) for measurement in systems]
        ratios = [pair(against(results, state, peer)) for peer in PEERS]
        rows.append([label, *times, *ratios, figure(cores(timing_of(systems[0], state))), " / ".join(peaks)])
    header = ["query", "Siltstone", "VictoriaLogs", "ClickHouse", "S / V", "S / C", "S cores", "peak RSS MB"]
    return table(title, header, rows)


@dataclass
class Report:
    dataset: Dataset
    memory: str
    description: str
    titles: dict[str, str]
    text_bytes: int
    states: list[State]
    ingests: dict[str, Ingest]
    queries: dict[int, Results] = field(default_factory=dict)
    dashboard: dict[str, Results] = field(default_factory=dict)
    stages: dict[str, Results] = field(default_factory=dict)
    recent: dict[int, Results] = field(default_factory=dict)
    lookups: dict[str, TraceLookups] = field(default_factory=dict)
    exports: dict[str, Export] = field(default_factory=dict)
    # Of Siltstone, after the last query.
    query_rss_mb: float | None = None
    directory_bytes: int | None = None

    def label(self, index: int) -> str:
        query = self.dataset.queries[index](Variant())
        return f"{index}. {query.name}" + ("" if query.native else " (LogQL)")

    def labelled(self, queries: dict[int, Results]) -> dict[str, Results]:
        return {self.label(index): results for index, results in queries.items()}

    def identical_states(self) -> list[State]:
        """The states in which a query runs in both of Siltstone's languages."""
        return [state for state in self.states if state != "new"] if self.in_both_languages() else []

    def turns_note(self, *systems: str) -> str:
        dates = {self.ingests[name].date for name in systems if name in self.ingests}
        return " (**did not take turns**)" if len(dates) > 1 else ""

    def in_both_languages(self) -> dict[int, Results]:
        return {
            index: results
            for index, results in self.queries.items()
            if "native" in results and "logql" in results
        }

    def measurements(self) -> Iterator[tuple[str, Measurement]]:
        for kind, queries in (
            ("query", self.queries),
            ("panel", self.dashboard),
            ("stages", self.stages),
            ("recent", self.recent),
        ):
            for key, results in queries.items():
                for language, measurement in results.items():
                    yield f"{kind} {key}, {LANGUAGE_TITLES[language]}", measurement
        for name, lookups in self.lookups.items():
            yield from (
                (f"{kind} trace id, {self.titles[name]}", measurement)
                for kind, measurement in vars(lookups).items()
            )
        yield from ((f"export, {self.titles[name]}", export) for name, export in self.exports.items())

    def failures(self) -> dict[str, str]:
        return {name: measurement.failure for name, measurement in self.measurements() if measurement.failure}

    def ingest_table(self) -> Iterator[str]:
        own, rows = self.ingests.get("siltstone"), []
        for name, ingest in self.ingests.items():
            figures = [
                ingest.cpu_s,
                ingest.wall_s,
                ingest.peak_rss_mb,
                ingest.stored_bytes / 1e6,
                100 * ingest.stored_bytes / self.text_bytes,
            ]
            ratios = (
                [own.cpu_s / ingest.cpu_s, own.stored_bytes / ingest.stored_bytes]
                if own and own is not ingest
                else [None, None]
            )
            unsealed = (
                [f"{ingest.unsealed_rows:,}", figure(ingest.sealing_cpu_s)]
                if ingest.unsealed_rows
                else ["", ""]
            )
            date = ingest.date + ("" if ingest.took_turns else ", did not take turns")
            rows.append([self.titles[name], date, *map(figure, [*figures, *ratios]), *unsealed])
        header = [
            "system",
            "measured",
            "CPU s",
            "wall s",
            "peak RSS MB",
            "stored MB",
            "% of the text",
            "S / it, CPU",
            "S / it, bytes",
        ]
        return table(
            "Ingest" + self.turns_note(*self.ingests),
            [*header, "rows sealed last", "their part of CPU s"],
            rows,
        )

    def logql_table(self) -> Iterator[str]:
        header, rows = ["query"], {index: [self.label(index)] for index in self.in_both_languages()}
        for state in self.identical_states():
            header += [f"native, {state}", f"LogQL, {state}", "LogQL / native", "LogQL cores"]
            for index, results in self.in_both_languages().items():
                native, logql = timing_of(results["native"], state), timing_of(results["logql"], state)
                rows[index] += [
                    cell(results["native"], state),
                    cell(results["logql"], state),
                    pair(ratio(logql, native)),
                    figure(cores(logql)),
                ]
        return table("LogQL and native queries", header, rows.values())

    def lookup_table(self) -> Iterator[str]:
        rows = []
        for name, lookups in self.lookups.items():
            pairs = [(lookups.present, lookups.repeated), (lookups.new_present, lookups.new)]
            times = [cell(measurement, "repeat") for both in pairs for measurement in both]
            rows.append(
                [
                    self.titles[name],
                    *times,
                    cell(lookups.new, "first"),
                    *(
                        pair(ratio(absent.median("repeat"), found.median("repeat")))
                        for found, absent in pairs
                    ),
                ]
            )
        kinds = ["present, repeated", "absent, repeated", "present, new", "absent, new", "first absent"]
        header = ["system", *kinds, "absent / present, repeated", "absent / present, new"]
        return table("Trace ids on a warm server", header, rows)

    def export_table(self) -> Iterator[str]:
        own, rows = self.exports.get("siltstone"), []
        for name, export in self.exports.items():
            ratios = [
                pair(ratio(timing_of(own, state), timing_of(export, state))) if own is not export else ""
                for state in ("repeat", "first")
            ]
            sizes = [f"{export.lines:,}", figure(export.size_bytes / 1e6), figure(export.peak_rss_mb or None)]
            rows.append([self.titles[name], cell(export, "repeat"), cell(export, "first"), *ratios, *sizes])
        return table(
            "Export",
            ["system", "repeat", "first", "S / it, repeat", "S / it, first", "lines", "MB", "peak RSS MB"],
            rows,
        )

    def summary(self) -> Iterator[list[str]]:
        def speed_row(name: str, value: float | None, limit: float | None) -> list[str]:
            return summary_row(name, value, limit if self.dataset.has_speed_targets else None)

        selected = f"{len(self.queries)} of {len(self.dataset.queries)}"
        for state in self.states:
            for peer, limit in zip(PEERS, MEANS_MAX[state], strict=True):
                name = f"{STATE_TITLES[state]}, geometric mean of {selected} against {LANGUAGE_TITLES[peer]}"
                yield speed_row(name, mean_against(self.queries.values(), state, peer), limit)
        # The ratio against the better peer is the higher one.
        worst = {
            index: max(ratios)
            for index, results in self.queries.items()
            if (ratios := [value.cpu_ms for peer in PEERS if (value := against(results, "new", peer))])
        }
        ranked = sorted(worst, key=lambda index: -worst[index])
        missed = [index for index in ranked if worst[index] > WORST_RATIO_MAX] or ranked[:1]
        name = f"worst new query against the better peer ({', '.join(map(str, missed)) or 'none'})"
        yield speed_row(name, max(worst.values(), default=None), WORST_RATIO_MAX)
        note = self.turns_note("siltstone", "victoria")
        if self.dataset.has_speed_targets:
            refresh = mean_against([whole_refresh(list(self.dashboard.values()))], "new", "victoria")
            yield summary_row("dashboard refresh against VictoriaLogs", refresh, DASHBOARD_RATIO_MAX)
            stages = [mean_against([results], "new", "victoria") for results in self.stages.values()]
            highest = None if None in stages else max(filter(None, stages), default=None)
            yield summary_row("stages, worst query against VictoriaLogs", highest, STAGES_RATIO_MAX)
            name = "stages, geometric mean against VictoriaLogs"
            yield summary_row(name, mean_against(self.stages.values(), "new", "victoria"))
            name = "last 15 minutes, geometric mean against VictoriaLogs" + note
            yield summary_row(name, mean_against(self.recent.values(), "new", "victoria"), RECENT_RATIO_MAX)
        own, victoria = self.ingests["siltstone"], self.ingests.get("victoria")
        stored = own.stored_bytes / victoria.stored_bytes if victoria else None
        yield summary_row("stored bytes against VictoriaLogs", stored, STORED_RATIO_MAX)
        name = "ingest CPU against VictoriaLogs, with sealing and embedding" + note
        yield speed_row(name, own.cpu_s / victoria.cpu_s if victoria else None, INGEST_RATIO_MAX)

    def resources(self) -> Iterator[list[str]]:
        own = self.ingests["siltstone"]
        yield summary_row("peak RSS during ingest, MB", own.peak_rss_mb, memory_mb(self.memory))
        yield summary_row("peak RSS during queries, MB", self.query_rss_mb, memory_mb(self.memory))
        yield summary_row(
            "bytes written per byte stored", own.written_bytes and own.written_bytes / own.stored_bytes
        )
        yield summary_row("stored MB", own.stored_bytes / 1e6)
        yield summary_row("directory after ingest, MB", own.directory_bytes / 1e6)
        yield summary_row(
            "directory after the queries, MB", self.directory_bytes and self.directory_bytes / 1e6
        )

    def targets(self) -> Iterator[str]:
        queries = [*self.queries.values(), *self.stages.values()]
        succeeded = sum(not any(run.failure for run in results.values()) for results in queries)
        outcome = "**FAIL**" if self.failures() else "PASS"
        yield f"- {outcome}: every answer agrees with ClickHouse ({succeeded} of {len(queries)} queries)"
        yield from (f"  - {name}: {' '.join(failure.split())}" for name, failure in self.failures().items())
        if not self.dataset.has_speed_targets:
            return
        for state in self.identical_states():
            checks = {
                f"query {index}": at_most(
                    timing_of(results["logql"], state), timing_of(results["native"], state), LOGQL_RATIO_MAX
                )
                for index, results in self.in_both_languages().items()
            }
            yield verdict(f"LogQL takes at most {LOGQL_RATIO_MAX} times the native query, {state}", checks)
        for state in self.states:
            checks = {}
            for index, results in self.queries.items():
                for language in languages("siltstone", self.dataset.queries[index](Variant())):
                    if used := cores(timing_of(results.get(language), state)):
                        checks[f"query {index}" + (" LogQL" if language == "logql" else "")] = (
                            used >= CORES_MIN,
                            figure(used),
                        )
            yield verdict(
                f"queries over {LONG_QUERY_MS} ms use at least {CORES_MIN:.1f} cores, {state}", checks
            )
        checks = {}
        if lookups := self.lookups.get("siltstone"):
            pairs = {
                "repeated": (lookups.repeated, lookups.present),
                "new": (lookups.new, lookups.new_present),
            }
            checks = {
                kind: at_most(absent.median("repeat"), present.median("repeat"), ABSENT_RATIO_MAX)
                for kind, (absent, present) in pairs.items()
            }
        yield verdict(f"an absent trace id takes at most {ABSENT_RATIO_MAX:g} times a present one", checks)
        checks = {}
        if "siltstone" in self.exports and "victoria" in self.exports:
            ratios = ratio(
                self.exports["siltstone"].median("repeat"), self.exports["victoria"].median("repeat")
            )
            checks = {
                "repeat": (ratios.wall_ms <= EXPORT_RATIO_MAX, figure(ratios.wall_ms))
                if ratios
                else (False, "failed")
            }
        yield verdict("an export takes no longer than in VictoriaLogs, by wall time", checks)

    def lines(self) -> Iterator[str]:
        yield f"# Siltstone, VictoriaLogs and ClickHouse\n\n{self.description}\n"
        yield (
            "Times are the server's CPU time in ms, with the wall time in parentheses, and so are ratios. "
            "S / V is Siltstone over VictoriaLogs:"
        )
        yield (
            "below 1, Siltstone is faster. Cores are CPU time over wall time, "
            f"for queries over {LONG_QUERY_MS} ms. New queries and refreshes are medians of {VARIANTS}."
        )
        yield from self.ingest_table()
        for state in self.states:
            yield from query_table(STATE_TITLES[state].capitalize(), self.labelled(self.queries), state)
        if self.dashboard:
            total = {"whole refresh": whole_refresh(list(self.dashboard.values()))}
            yield from query_table("Dashboard refresh (LogQL)", self.dashboard | total, "new")
        yield from query_table("Stages, " + STATE_TITLES["new"], self.stages, "new")
        title = "Last 15 minutes, measured at ingest" + self.turns_note("siltstone", "victoria")
        yield from query_table(title, self.labelled(self.recent), "new")
        yield from self.logql_table()
        yield from self.lookup_table()
        yield from self.export_table()
        estimates = [
            [name, figure(100 * run.relative_error)]
            for name, run in self.measurements()
            if run.relative_error >= 1e-5
        ]
        yield from table("Estimates", ["answer", "largest error, %"], estimates)
        yield "\n## Targets\n"
        yield from self.targets()
        if "siltstone" in self.ingests:
            yield from summary_table(self.resources(), "Siltstone's memory and disk")
            yield from summary_table(self.summary())
