"""The throughput of one and of three CPU-limited indexers on data that exceeds their memory.

Clients keep every indexer saturated.
"""

import itertools
import random
import statistics
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from .cgroup import cpu_group, enter, hold
from .datasets import variant_of
from .protocol import Values, parse, request
from .queries import START, Query, shifted
from .report import figure, memory_mb, summary_row, summary_table, table
from .servers import Siltstone
from .workspace import BenchError, progress

MIX = [0, 2, 5, 6, 8, 9, 10, 12, 21, 27]
WINDOW_HOURS = 6
CLIENTS_PER_INDEXER = 4
RATIO_MIN = 2.5
# The queries of the warm-up have numbers from here on, so that the measured ones are the same for any number
# of indexers.
WARM_UP_FIRST = 5_000


class MetadataMember(Siltstone):
    """Serves the metadata of a copy of a standalone server's store."""

    title = "the metadata member"

    def address(self) -> str:
        return f"127.0.0.1:{self.ports[1]}"

    def command(self) -> list[str | Path]:
        listen = [
            "--listen",
            self.address(),
            "--listen-metrics",
            f"127.0.0.1:{self.ports[2]}",
            "--members",
            f"1={self.address()}",
        ]
        return [self.binary, "metadata", "serve", "--id", "1", *listen, "--data", self.store / "metadata"]


class Indexer(Siltstone):
    def __init__(self, member: MetadataMember, number: int, cgroup: Path) -> None:
        super().__init__(
            member.workspace, member.binary, member.memory, f"{member.directory.name}/indexer-{number}"
        )
        self.member, self.cgroup = member, cgroup

    def command(self) -> list[str | Path]:
        cluster: list[str | Path] = [
            "--group",
            self.member.address(),
            "--store",
            self.member.store / "objects",
        ]
        return [*enter(self.cgroup), self.binary, "indexer", *cluster, *self.flags()]

    def read_bytes(self) -> float:
        return self.metric("store_bytes_total", 'operation="get')


@dataclass(frozen=True)
class Throughput:
    per_s: float
    times_ms: list[float]
    cpu_s: list[float]
    read_mb: float
    results: dict[int, Values]


def numbered_query(number: int, traces: Sequence[str]) -> Query:
    """Time ranges and ids vary, so that the queries read all of the data rather than a part that fits in a
    cache.
    """
    since = shifted(START, random.Random(number).randrange(2 * (24 - WINDOW_HOURS) + 1) / 2)
    query = variant_of(MIX[number % len(MIX)], number // len(MIX), traces)
    return query.over(since, shifted(since, WINDOW_HOURS))


def saturate(indexers: Sequence[Indexer], traces: Sequence[str], first: int, seconds: float) -> Throughput:
    numbers, lock = itertools.count(first), threading.Lock()
    times_ms: list[float] = []
    results: dict[int, Values] = {}
    read_before = sum(indexer.read_bytes() for indexer in indexers)
    cpu_before, began = [indexer.cpu_s() for indexer in indexers], time.monotonic()

    def client(_: int) -> None:
        while (sent := time.monotonic()) < began + seconds:
            with lock:
                number = next(numbers)
            query = numbered_query(number, traces)
            # Shifted in every round, so that each indexer receives each query of the mix.
            indexer = indexers[(number // len(MIX) + number % len(MIX)) % len(indexers)]
            response = indexer.call(*request("native", query))
            times_ms.append((time.monotonic() - sent) * 1000)
            results[number] = parse("native", query, response).values

    clients = CLIENTS_PER_INDEXER * len(indexers)
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(client, range(clients)))
    per_s = len(results) / (time.monotonic() - began)
    cpu_s = [indexer.cpu_s() - before for indexer, before in zip(indexers, cpu_before, strict=True)]
    return Throughput(
        per_s,
        times_ms,
        cpu_s,
        (sum(indexer.read_bytes() for indexer in indexers) - read_before) / 1e6,
        results,
    )


def measure_cluster(
    original: Siltstone, traces: Sequence[str], count: int, cores: float, seconds: int
) -> Throughput:
    member = MetadataMember(original.workspace, original.binary, original.memory, f"indexers-{count}")
    with member.copy_of(original), ExitStack() as cleanup:
        member.start()
        indexers = []
        for number in range(count):
            try:
                cgroup = cleanup.enter_context(cpu_group(str(number)))
            except OSError as error:
                raise BenchError(f"failed to create a cgroup: {error}; run as root") from error
            # A full core during startup and warm-up gives the same number of threads as a fraction of one.
            hold(cgroup, max(1, cores))
            indexers.append(Indexer(member, number, cgroup))
            cleanup.callback(indexers[-1].stop)
            indexers[-1].start()
        progress(f"warming up {count} of 3 indexers")
        saturate(indexers, traces, WARM_UP_FIRST, seconds / 3)
        for indexer in indexers:
            hold(indexer.cgroup, cores)
        progress(f"measuring for {seconds} s")
        return saturate(indexers, traces, 0, seconds)


def measure_indexers(
    original: Siltstone, stored_bytes: int, traces: Sequence[str], cores: float, seconds: int
) -> list[str]:
    one, three = (measure_cluster(original, traces, count, cores, seconds) for count in (1, 3))
    if different := [
        number for number, result in one.results.items() if three.results.get(number, result) != result
    ]:
        raise BenchError(
            f"one and three indexers disagree on {len(different)} queries, "
            f"such as {numbered_query(different[0], traces).name!r}"
        )
    rows = []
    for run in (one, three):
        queries = len(run.results)
        figures = [
            run.per_s,
            statistics.median(run.times_ms),
            max(run.times_ms),
            1000 * sum(run.cpu_s) / queries,
            run.read_mb / queries,
        ]
        rows.append(
            [str(len(run.cpu_s)), str(queries), *map(figure, figures), " / ".join(map(figure, run.cpu_s))]
        )
    header = [
        "indexers",
        "queries",
        "per second",
        "median ms",
        "slowest ms",
        "CPU ms per query",
        "MB read per query",
        "CPU s per indexer",
    ]
    summary = [
        summary_row(
            "queries per second, three indexers against one",
            three.per_s / one.per_s,
            RATIO_MIN,
            is_minimum=True,
        ),
        summary_row(
            "stored bytes against the memory of one indexer",
            stored_bytes / 1e6 / memory_mb(original.memory),
            1,
            is_minimum=True,
        ),
    ]
    description = (
        f"{original.workspace.lines:,} lines; `--memory {original.memory}`, "
        f"{cores} cores and {CLIENTS_PER_INDEXER} clients per indexer."
    )
    return [
        f"# One and three indexers\n\n{description}",
        *table("Throughput", header, rows),
        *summary_table(summary),
    ]
