"""Grows one Siltstone store by a day at a time, and compares its queries with those on one day and one hour.

The three stores take turns, because the machine's speed varies.

Progress is saved after each day and each query, and a new run continues from there. Another binary or memory
limit measures all queries again. Only the counts that the generator determines are checked.
"""

import hashlib
import re
import shutil
import statistics
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from pathlib import Path

from .datasets import QUERIES, variant_of
from .measure import Measurement, restart, run_query
from .protocol import Values, languages
from .queries import START, shifted
from .report import figure, memory_mb, summary_row, summary_table, table
from .servers import Body, Siltstone, push_requests
from .workspace import BenchError, Workspace, load, progress, save

FIRST_DAY = "2026-12-01T00:00:00Z"
COUNT_QUERY = 26
# Also run over the last hour only, like the two queries that always are.
LAST_HOUR_MIX = [2, 8, 21, 26, 27, 28]
FIRST_RUNS = 5
WARM_RUNS = 3
# A query may grow this much more than the data.
GROWTH_MAX = 1.2
# The growth of a faster first query is mostly noise.
FIRST_MS_MIN = 50
# The allowance for noise and for the larger manifest in the cost of the last hour.
LAST_HOUR_RATIO_MAX = 1.5
QUERY_TIMEOUT_S = 600
HOUR_ALONE = "hour"

# The number and the time range of each query, by name.
Cases = dict[str, tuple[int, str, str]]


@dataclass(frozen=True)
class Day:
    """The ingest of one day, and the totals after it. A day without `wall_s` was interrupted."""

    total_lines: int
    wall_s: float | None = None
    cpu_s: float | None = None
    written_bytes: int | None = None
    stored_bytes: int | None = None
    directory_bytes: int | None = None


@dataclass(frozen=True)
class Cost:
    """Median CPU times after a restart, and with new values on the warm server."""

    first_ms: float | None
    warm_ms: float | None
    failure: str | None


@dataclass(frozen=True)
class Store:
    """A loaded server. `stage` is its number of days, or HOUR_ALONE."""

    stage: str
    server: Siltstone
    lines: int
    cases: Cases


def day_start(number: int) -> str:
    return shifted(FIRST_DAY, 24 * number)


def cases(days: int) -> Cases:
    """The queries over all days, then those over the last hour."""
    end = day_start(days)
    whole = {
        f"{index}. {query.name}": (index, FIRST_DAY, end)
        for index, query in enumerate(QUERIES)
        if query.since == START
    }
    return whole | last_hour_cases(days)


def last_hour_cases(days: int) -> Cases:
    end = day_start(days)
    selected = {
        index: query for index, query in enumerate(QUERIES) if query.since != START or index in LAST_HOUR_MIX
    }
    return {
        f"{index}. {query.name.removesuffix(', one hour')}, last hour": (index, shifted(end, -1), end)
        for index, query in selected.items()
    }


class ScaleRun:
    def __init__(self, workspace: Workspace, binary: Path, memory: str, lines_per_day: int) -> None:
        self.workspace, self.lines_per_day = workspace, lines_per_day
        self.server = Siltstone(workspace, binary, memory)
        self.server.query_timeout_s = QUERY_TIMEOUT_S
        self.path = workspace.directory / "progress.json"
        saved = load(self.path) or {"days": [], "costs": {}, "traces": [], "peak_rss_mb": 0}
        self.build = f"{hashlib.sha256(binary.read_bytes()).hexdigest()} {memory}"
        if saved.get("build") != self.build:
            saved |= {"costs": {}, "peak_rss_mb": 0}
        self.days = [Day(**day) for day in saved["days"]]
        # By number of days, or HOUR_ALONE, and then by query.
        self.costs = {
            stage: {name: Cost(**cost) for name, cost in costs.items()}
            for stage, costs in saved["costs"].items()
        }
        self.traces: list[str] = saved["traces"]
        self.server.highest_rss_mb = saved["peak_rss_mb"]

    def save(self) -> None:
        if self.server.is_running():
            self.server.highest_rss_mb = max(self.server.highest_rss_mb, self.server.peak_rss_mb())
        costs = {
            stage: {name: asdict(cost) for name, cost in costs.items()} for stage, costs in self.costs.items()
        }
        save(
            self.path,
            {
                "build": self.build,
                "days": list(map(asdict, self.days)),
                "costs": costs,
                "traces": self.traces,
                "peak_rss_mb": self.server.highest_rss_mb,
            },
        )

    def complete_days(self) -> int:
        """The number of days up to the last one that has all of its lines."""
        totals = [0, *(day.total_lines for day in self.days)]
        return max(
            number
            for number in range(1, len(totals))
            if totals[number] - totals[number - 1] == self.lines_per_day
        )

    def total_lines(self) -> int:
        return self.days[-1].total_lines if self.days else 0

    def add_day(self) -> None:
        server, number, began = self.server, len(self.days), time.monotonic()
        with self.workspace.extra_day(self.lines_per_day, 100 + number, day_start(number)[:10]) as (
            path,
            lines,
        ):
            progress(f"ingesting day {number + 1}")
            cpu_before, written_before = server.cpu_s(), server.written_bytes()
            server.load(push_requests(path))
        server.wait_until_idle(3)
        cpu_s, written_bytes = server.cpu_s() - cpu_before, server.written_bytes() - written_before
        if (count := server.count()) != self.total_lines() + lines:
            raise BenchError(f"Siltstone stored {count:,} of {self.total_lines() + lines:,} lines")
        self.days.append(
            Day(
                count,
                time.monotonic() - began,
                cpu_s,
                written_bytes,
                server.stored_bytes(),
                server.directory_bytes(),
            )
        )
        self.save()

    def sample_traces(self) -> None:
        """Takes ids from different hours of the first day."""
        for hour in range(1, 24, 3):
            body: Body = {
                "namespace": "shop",
                "query": "trace_id:*",
                "until": shifted(FIRST_DAY, hour),
                "order": "newest",
                "limit": 1,
            }
            self.traces += re.findall(r"\b[0-9a-f]{32}\b", self.server.call("/api/v1/search", body).decode())[
                :1
            ]
        if not self.traces:
            raise BenchError("found no trace id in the first day; use more --lines")

    def measure(self, name: str, stores: list[Store]) -> None:
        measurements = {store.stage: Measurement() for store in stores}
        first_ms: dict[str, list[float]] = {store.stage: [] for store in stores}
        # The first queries are all variant 0.
        for number in [0] * FIRST_RUNS + list(range(1, WARM_RUNS + 1)):
            # All stores run the same variants.
            if number and not all(measurement.needs_repeat() for measurement in measurements.values()):
                break
            if number == 1:
                # Background work that follows a start must not count as query time.
                for store in stores:
                    store.server.wait_until_idle(1)
            for store in stores:
                server, measurement = store.server, measurements[store.stage]
                index, since, until = store.cases[name]
                query = variant_of(index, number, self.traces).over(since, until)
                is_total = index == COUNT_QUERY and since == FIRST_DAY
                if not number:
                    restart(server)
                language = languages(server.name, query)[0]
                expected: Values | None = {"": store.lines} if is_total else None
                timing = run_query(server, language, query, expected, measurement)
                if timing and number:
                    measurement.repeats.append(timing)
                elif timing:
                    first_ms[store.stage].append(timing.cpu_ms)
        for stage, measurement in measurements.items():
            warm = measurement.median("repeat")
            cost = self.costs.setdefault(stage, {})[name] = Cost(
                statistics.median(first_ms[stage]) if first_ms[stage] else None,
                warm.cpu_ms if warm else None,
                measurement.failure,
            )
            progress(f"{name} ({stage}): {cost.failure or figure(cost.first_ms)}")
        self.save()

    def load_baseline(self, stage: str, cleanup: ExitStack) -> Store:
        """Loads a separate store with the first day, or with only its last hour."""
        server = Siltstone(self.workspace, self.server.binary, self.server.memory, f"baseline-{stage}")
        shutil.rmtree(server.directory, ignore_errors=True)
        server.query_timeout_s = QUERY_TIMEOUT_S
        cleanup.callback(shutil.rmtree, server.store, ignore_errors=True)
        cleanup.callback(server.stop)
        server.start()
        skipped_hours, queries = (23, last_hour_cases(1)) if stage == HOUR_ALONE else (0, cases(1))
        generated = self.workspace.extra_day(self.lines_per_day, 100, FIRST_DAY[:10], skipped_hours)
        with generated as (path, lines):
            server.load(push_requests(path))
        server.seal()
        return Store(stage, server, lines, queries)

    def measure_missing(self) -> None:
        days = self.complete_days()
        grown = Store(str(days), self.server, self.days[days - 1].total_lines, cases(days))
        if not (missing := [name for name in grown.cases if name not in self.costs.get(grown.stage, {})]):
            return
        self.server.seal()
        with ExitStack() as cleanup:
            stages = [stage for stage in (HOUR_ALONE, "1") if stage != grown.stage]
            baselines = [self.load_baseline(stage, cleanup) for stage in stages]
            for name in missing:
                self.measure(name, [store for store in (*baselines, grown) if name in store.cases])

    def run(self, days: int, minutes: float) -> None:
        deadline = time.monotonic() + 60 * minutes
        if not self.days:
            shutil.rmtree(self.server.directory, ignore_errors=True)
        try:
            self.server.start()
            # Pushes are not idempotent, so the lines of an interrupted day stay and the run continues with
            # the next day.
            if (count := self.server.count()) > self.total_lines():
                self.days.append(Day(count))
            if not self.days:
                self.add_day()
            if not self.traces:
                self.sample_traces()
            while (
                self.total_lines() < days * self.lines_per_day
                and time.monotonic() + (self.days[-1].wall_s or 0) < deadline
            ):
                self.add_day()
            self.measure_missing()
        finally:
            self.server.stop()
            self.save()

    def last_stage(self) -> int:
        return max(
            (int(stage) for stage, costs in self.costs.items() if stage != HOUR_ALONE and costs), default=1
        )

    def failures(self) -> dict[str, str]:
        return {
            f"{name} ({stage})": cost.failure
            for stage in (HOUR_ALONE, "1", str(self.last_stage()))
            for name, cost in self.costs.get(stage, {}).items()
            if cost.failure
        }

    def lines(self) -> Iterator[str]:
        yield (
            f"# Growth\n\n{self.total_lines():,} lines in {len(self.days)} days, "
            f"`--memory {self.server.memory}`. Times are CPU ms."
        )
        rows = []
        for number, day in enumerate(self.days, 1):
            sizes = (
                size and size / 1e6 for size in (day.written_bytes, day.stored_bytes, day.directory_bytes)
            )
            rows.append([str(number), f"{day.total_lines:,}", *map(figure, [day.wall_s, day.cpu_s, *sizes])])
        yield from table(
            "Ingest",
            ["day", "total lines", "wall s", "CPU s", "written MB", "stored MB", "directory MB"],
            rows,
        )
        if not self.days:
            return
        stage, unknown = self.last_stage(), Cost(None, None, None)
        first, last, alone = (self.costs.get(name, {}) for name in ("1", str(stage), HOUR_ALONE))
        growth: dict[str, float] = {}
        first_growth: dict[str, float] = {}
        hour_ratios: dict[str, float] = {}
        rows = []
        for name, after in last.items():
            before, hour = first.get(name, unknown), alone.get(name, unknown)
            if after.warm_ms and before.warm_ms and stage > 1:
                growth[name] = after.warm_ms / before.warm_ms
            if after.first_ms and before.first_ms and after.first_ms > FIRST_MS_MIN and stage > 1:
                first_growth[name] = after.first_ms / before.first_ms
            if after.warm_ms and hour.warm_ms:
                hour_ratios[name] = after.warm_ms / hour.warm_ms
            figures = [
                before.warm_ms,
                after.warm_ms,
                growth.get(name),
                hour.warm_ms,
                hour_ratios.get(name),
                before.first_ms,
                after.first_ms,
                first_growth.get(name),
            ]
            rows.append([name + (" **failed**" if after.failure else ""), *map(figure, figures)])
        header = [
            "query",
            "1 day",
            f"{stage} days",
            "growth",
            "the hour alone",
            "against it",
            "first, 1 day",
            f"first, {stage} days",
            "growth",
        ]
        yield from table("Queries", header, rows)
        yield from (f"\n{name}: {' '.join(failure.split())}" for name, failure in self.failures().items())

        def highest(title: str, ratios: dict[str, float], limit: float) -> list[str]:
            name = max(ratios, key=ratios.__getitem__, default=None)
            return summary_row(title + (f" ({name})" if name else ""), ratios[name] if name else None, limit)

        measured_lines = self.days[stage - 1].total_lines
        growth_max = GROWTH_MAX * measured_lines / self.lines_per_day
        succeeded = sum(not cost.failure for cost in last.values())
        written_bytes, stored_bytes = (
            sum(day.written_bytes or 0 for day in self.days),
            self.days[-1].stored_bytes,
        )
        summary = [
            summary_row(
                f"queries answered on {measured_lines:,} lines", succeeded, len(cases(1)), is_minimum=True
            ),
            highest("highest growth, warm", growth, growth_max),
            highest(f"highest growth, first queries over {FIRST_MS_MIN} ms", first_growth, growth_max),
            highest("last hour against that hour alone", hour_ratios, LAST_HOUR_RATIO_MAX),
            summary_row("peak RSS, MB", self.server.highest_rss_mb, memory_mb(self.server.memory)),
            summary_row("bytes written per byte stored", stored_bytes and written_bytes / stored_bytes),
        ]
        yield from summary_table(summary)
