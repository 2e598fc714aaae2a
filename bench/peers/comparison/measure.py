"""Times queries and exports, and checks every response.

Systems take turns, so that noise affects them alike.
"""

import secrets
import statistics
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import astuple, dataclass, field
from typing import Literal

from .datasets import trace
from .protocol import Language, Values, compare, export_request, languages, parse, request, tolerance
from .queries import VARIANTS, Query
from .reference import Case
from .servers import RequestError, Server
from .workspace import load, progress, save

State = Literal["new", "first", "repeat"]

REPEATS_MAX = 7
# A pause after a restart, so that the end of the startup work does not count as query time.
STARTUP_PAUSE_S = 0.3


@dataclass(frozen=True)
class Timing:
    """The server's CPU time, and the wall time until the client has the whole response."""

    cpu_ms: float
    wall_ms: float


@dataclass
class Measurement:
    """One query in one language. After a failure, it is not run again."""

    variants: list[Timing] = field(default_factory=list)
    first: Timing | None = None
    repeats: list[Timing] = field(default_factory=list)
    # Of the process, after the first response since a restart.
    peak_rss_mb: float = 0
    relative_error: float = 0
    failure: str | None = None

    def median(self, state: State) -> Timing | None:
        runs = {"new": self.variants, "first": [self.first] if self.first else [], "repeat": self.repeats}[
            state
        ]
        if self.failure or not runs:
            return None
        return Timing(
            statistics.median(run.cpu_ms for run in runs), statistics.median(run.wall_ms for run in runs)
        )

    def needs_repeat(self) -> bool:
        """Slow queries vary less, and are repeated less."""
        warm = self.median("repeat")
        repeats = REPEATS_MAX if warm is None or warm.wall_ms <= 300 else 3 if warm.wall_ms <= 2000 else 1
        return not self.failure and len(self.repeats) < repeats


Results = dict[Language, Measurement]


def timed[T](server: Server, work: Callable[[], T]) -> tuple[T, Timing]:
    cpu_before, began = server.cpu_s(), time.perf_counter()
    result = work()
    wall_s = time.perf_counter() - began
    return result, Timing((server.cpu_s() - cpu_before) * 1000, wall_s * 1000)


def restart(server: Server) -> None:
    server.start()
    time.sleep(STARTUP_PAUSE_S)


def run_query(
    server: Server, language: Language, query: Query, expected: Values | None, measurement: Measurement
) -> Timing | None:
    """Runs a query once.

    A missing or wrong result is recorded in `measurement`, and has no timing. Without `expected`, any result
    counts.
    """
    if measurement.failure:
        return None
    path, body = request(language, query)
    try:
        response, timing = timed(server, lambda: server.call(path, body))
        result = parse(language, query, response)
        is_checked = language != "victoria" or query.checks_victoria
        error = (
            compare(result.values, expected, tolerance(language, query, result))
            if is_checked and expected is not None
            else 0
        )
    except (RequestError, ValueError) as failure:
        measurement.failure = f"{failure}; request: {body!r}"
        return None
    measurement.relative_error = max(measurement.relative_error, error)
    return timing


def measure_variants[T](servers: Sequence[Server], cases: Mapping[T, Sequence[Case]]) -> dict[T, Results]:
    """Runs the warm-up of every query, then the first variant of every query, and so on.

    Siltstone uses only its first language, because the query would not be new in the second.
    """
    results: dict[T, Results] = {key: {} for key in cases}
    for number in range(VARIANTS + 1):
        first = number % len(servers)
        for key, variants in cases.items():
            case = variants[number]
            for server in (*servers[first:], *servers[:first]):
                if not server.is_running():
                    restart(server)
                language = languages(server.name, case.query)[0]
                measurement = results[key].setdefault(language, Measurement())
                timing = run_query(server, language, case.query, case.expected, measurement)
                measurement.variants += [timing] if timing and number else []
        if number == 0:
            # Background work that follows a start must not count as query time.
            for server in filter(Server.is_running, servers):
                server.wait_until_idle(1)
    return results


def measure_identical(
    servers: Sequence[Server], case: Case, states: Sequence[State], results: Results
) -> None:
    """Adds the states `first` and `repeat` to `results`, if they are selected."""
    turns = [
        (server, language, results.setdefault(language, Measurement()))
        for server in servers
        for language in languages(server.name, case.query)
    ]
    if "first" in states:
        for server, language, measurement in turns:
            restart(server)
            measurement.first = run_query(server, language, case.query, case.expected, measurement)
            measurement.peak_rss_mb = server.peak_rss_mb() if measurement.first else 0
    for number in range(REPEATS_MAX + 1 if "repeat" in states else 0):
        for server, language, measurement in turns:
            if not server.is_running():
                restart(server)
            if measurement.needs_repeat():
                timing = run_query(server, language, case.query, case.expected, measurement)
                measurement.repeats += [timing] if timing and number else []


def measure_recent(servers: Sequence[Server], cases: Mapping[int, Sequence[Case]]) -> None:
    """Saves the results with each store, because they cannot be measured again after a restart."""
    progress("queries on the last 15 minutes")
    results = measure_variants(servers, cases)
    for server in servers:
        rows = []
        for index, variants in cases.items():
            language = languages(server.name, variants[0].query)[0]
            measurement = results[index][language]
            rows.append([index, language, list(map(astuple, measurement.variants)), measurement.failure])
        save(server.directory / "recent.json", rows)


def saved_recent(servers: Sequence[Server]) -> dict[int, Results]:
    results: dict[int, Results] = {}
    for server in servers:
        for index, language, runs, failure in load(server.directory / "recent.json") or []:
            measurement = Measurement([Timing(*run) for run in runs], failure=failure)
            results.setdefault(index, {})[language] = measurement
    return results


@dataclass(frozen=True)
class TraceLookups:
    """On a warm server. `first` of `new` is the first absent id that the process sees."""

    present: Measurement
    new_present: Measurement
    repeated: Measurement
    new: Measurement


def measure_absent(server: Server, present: Case, *others: Case) -> TraceLookups:
    """Searches in turn for trace ids that exist and that do not, both repeated and new.

    A new id of either kind reads index pages.
    """
    restart(server)
    language = languages(server.name, present.query)[0]
    lookups = TraceLookups(Measurement(), Measurement(), Measurement(), Measurement())
    run_query(server, language, present.query, present.expected, lookups.present)
    absent = secrets.token_hex(16)
    lookups.new.first = run_query(server, language, trace(absent), [], lookups.new)
    for sampled in others:
        turns: list[tuple[Measurement, Query, Values]] = [
            (lookups.present, present.query, present.expected),
            (lookups.repeated, trace(absent), []),
            (lookups.new_present, sampled.query, sampled.expected),
            (lookups.new, trace(secrets.token_hex(16)), []),
        ]
        for measurement, query, lines in turns:
            if measurement.needs_repeat() and (
                timing := run_query(server, language, query, lines, measurement)
            ):
                measurement.repeats.append(timing)
    return lookups


@dataclass
class Export(Measurement):
    lines: int = 0
    size_bytes: int = 0


def run_export(server: Server, expected: Values, export: Export) -> Timing | None:
    def read() -> None:
        export.lines = export.size_bytes = 0
        for chunk in server.stream(*export_request(server.name)):
            export.lines += chunk.count(b"\n")
            export.size_bytes += len(chunk)

    try:
        _, timing = timed(server, read)
        export.peak_rss_mb = export.peak_rss_mb or server.peak_rss_mb()
        compare({"": export.lines}, expected, 0)
    except (RequestError, ValueError) as failure:
        export.failure = str(failure)
        return None
    return timing


def measure_export(servers: Sequence[Server], expected: Values) -> dict[str, Export]:
    exports = {server.name: Export() for server in servers}
    for server in servers:
        restart(server)
        exports[server.name].first = run_export(server, expected, exports[server.name])
    for _ in range(3):
        for server in servers:
            export = exports[server.name]
            if not export.failure and (timing := run_export(server, expected, export)):
                export.repeats.append(timing)
    return exports
