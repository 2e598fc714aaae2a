"""Query latency while lines arrive, compared with the same queries at rest.

Times are wall times, because the CPU time includes the ingest.
"""

import itertools
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from .datasets import QUERIES, variant_of
from .measure import Measurement, run_query
from .queries import END, shifted
from .report import figure, summary_row, summary_table, table
from .servers import PUSH_SENDERS, Siltstone, push_requests
from .workspace import BenchError, progress

MIX = [0, 2, 5, 6, 8, 9, 11, 21, 27]
LINES_PER_S = 20_000
PAUSE_S = 0.1
RATIO_MAX = 1.5


def run_mix(
    server: Siltstone, traces: Sequence[str], rounds: Iterator[int], is_done: Callable[[], bool]
) -> dict[int, list[float]]:
    """Runs whole rounds, so that all queries have the same weight.

    The time ranges include the day that is being ingested.
    """
    times: dict[int, list[float]] = {index: [] for index in MIX}
    for number in rounds:
        for index in MIX:
            query = variant_of(index, number, traces).over(QUERIES[index].since, shifted(END, 24))
            measurement = Measurement()
            if not (timing := run_query(server, "native", query, None, measurement)):
                raise BenchError(f"query {index} failed: {measurement.failure}")
            times[index].append(timing.wall_ms)
            time.sleep(PAUSE_S)
        if is_done():
            break
    return times


def measure_during_ingest(original: Siltstone, traces: Sequence[str], seconds: int) -> list[str]:
    workspace, rounds = original.workspace, itertools.count()
    server = Siltstone(workspace, original.binary, original.memory, "during-ingest")
    with workspace.extra_day(LINES_PER_S * seconds, 2, END[:10]) as (path, lines):
        requests = list(push_requests(path))
    with server.copy_of(original):
        server.start()
        progress("queries at rest")
        for _ in range(2):
            run_mix(server, traces, rounds, lambda: True)
        rest_end = time.monotonic() + seconds / 2
        at_rest = run_mix(server, traces, rounds, lambda: time.monotonic() > rest_end)
        progress("queries during ingest")
        began, cpu_before = time.monotonic(), server.cpu_s()

        def send(number: int) -> float:
            time.sleep(max(0, began + number * seconds / len(requests) - time.monotonic()))
            server.push(requests[number])
            return time.monotonic() - began

        pool = ThreadPoolExecutor(PUSH_SENDERS)
        try:
            acknowledged = pool.map(send, range(len(requests)))
            during = run_mix(
                server, traces, rounds, lambda: time.monotonic() > began + seconds - len(MIX) * PAUSE_S
            )
            rate = lines / max(seconds, *acknowledged)
        finally:
            pool.shutdown(cancel_futures=True)
        cores = (server.cpu_s() - cpu_before) / (time.monotonic() - began)
        if (count := server.count()) != workspace.lines + lines:
            raise BenchError(f"Siltstone stored {count:,} of {workspace.lines + lines:,} lines")
        peak_rss_mb = server.peak_rss_mb()

    samples = {f"{index}. {QUERIES[index].name}": (at_rest[index], during[index]) for index in MIX}
    samples["all"] = sum(at_rest.values(), []), sum(during.values(), [])
    medians = {
        name: (statistics.median(before), statistics.median(after))
        for name, (before, after) in samples.items()
    }
    rows = [
        [name, *map(figure, [before, after, after / before, max(samples[name][1])])]
        for name, (before, after) in medians.items()
    ]
    summary = [
        summary_row(
            "median query during ingest against at rest", medians["all"][1] / medians["all"][0], RATIO_MAX
        ),
        # A server that falls behind has less work to do during the queries.
        summary_row("lines acknowledged per second", rate, 0.9 * LINES_PER_S, is_minimum=True),
        summary_row("cores in use during ingest", cores),
        summary_row("peak RSS, MB", peak_rss_mb),
    ]
    return [
        f"# Queries during ingest\n\n{workspace.lines:,} lines, `--memory {server.memory}`, "
        f"{LINES_PER_S:,} more per second for {seconds} s.",
        *table(
            "Median wall time, ms",
            ["query", "at rest", "during ingest", "ratio", "slowest during ingest"],
            rows,
        ),
        *summary_table(summary),
    ]
