"""The object store requests of the first query of a process with empty caches, on S3 with a fixed latency."""

import shutil
import statistics
import time
from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass
from pathlib import Path

from .datasets import QUERIES
from .measure import Measurement, restart, run_query
from .protocol import languages
from .reference import Case
from .report import figure, summary_row, summary_table, table
from .s3_server import BUCKET, LoggedRequest, S3Server
from .servers import Siltstone
from .workspace import BenchError, progress

TRACE_QUERY, ERRORS_QUERY = 21, 27
LATENCY_MS = 60
RUNS = 3
ROUND_TRIPS_MAX = 5
TRACE_MB_MAX = 20
TRACE_REQUESTS_MAX = 150
ERRORS_MS_MAX = 600
# Read-ahead that completes within this time after the response counts towards the query's bytes.
READ_AHEAD_S = 0.5


class SiltstoneOnS3(Siltstone):
    endpoint = ""

    def command(self) -> list[str | Path]:
        return [*super().command(), "--store", f"s3://{BUCKET}?endpoint={self.endpoint}&region=us-east-1"]

    def environment(self) -> dict[str, str]:
        return super().environment() | {"AWS_ENDPOINT_URL": self.endpoint}


@dataclass(frozen=True)
class ColdQuery:
    wall_ms: float
    cpu_ms: float
    round_trips: float
    requests: float
    concurrent_max: float
    read_mb: float
    startup_mb: float


def round_trips(requests: Sequence[LoggedRequest]) -> int:
    """The longest chain of requests that each start after the previous one has ended.

    It includes waits for a connection or for the CPU.
    """
    count, end = 0, 0.0
    for request in sorted(requests, key=lambda request: request.end):
        if request.start >= end:
            count, end = count + 1, request.end
    return count


def concurrent_max(requests: Sequence[LoggedRequest]) -> int:
    highest = current = 0
    for _, change in sorted(
        event for request in requests for event in ((request.start, 1), (request.end, -1))
    ):
        current += change
        highest = max(highest, current)
    return highest


def run_cold(server: Siltstone, s3: S3Server, case: Case) -> ColdQuery:
    query = case.query
    server.stop()
    shutil.rmtree(server.store / "cache", ignore_errors=True)
    s3.log.clear()
    restart(server)
    began, measurement = time.monotonic(), Measurement()
    if not (timing := run_query(server, languages(server.name, query)[0], query, case.expected, measurement)):
        raise BenchError(f"{query.name} failed: {measurement.failure}")
    ended = time.monotonic()
    time.sleep(READ_AHEAD_S)
    # Health checks and usage records are not part of a query.
    reads = [
        request
        for request in list(s3.log)
        if request.method in ("GET", "HEAD") and {"objects", "batches"} & set(request.key.split("/"))
    ]
    own = [request for request in reads if request.start >= began]
    read_mb, total_mb = (sum(request.size_bytes for request in requests) / 1e6 for requests in (own, reads))
    depth = round_trips([request for request in own if request.end <= ended])
    return ColdQuery(
        timing.wall_ms, timing.cpu_ms, depth, len(own), concurrent_max(own), read_mb, total_mb - read_mb
    )


def measure_cold_s3(original: Siltstone, cases: Mapping[int, Case]) -> list[str]:
    server = SiltstoneOnS3(original.workspace, original.binary, original.memory, "s3")
    s3 = S3Server(server.store / "objects", LATENCY_MS / 1000)
    medians: dict[int, ColdQuery] = {}
    with s3.running(), server.copy_of(original):
        server.endpoint = f"http://127.0.0.1:{s3.port}"
        for index, case in cases.items():
            runs = [run_cold(server, s3, case) for _ in range(RUNS)]
            medians[index] = ColdQuery(*map(statistics.median, zip(*map(astuple, runs), strict=True)))
            progress(
                f"{index}. {QUERIES[index].name}: "
                + ", ".join(f"{run.wall_ms:.0f} ms in {run.round_trips} round trips" for run in runs)
            )
    trace, errors = medians.get(TRACE_QUERY), medians.get(ERRORS_QUERY)
    header = ["query", "wall ms", "CPU ms", "round trips", "requests", "most at once", "MB", "MB at startup"]
    rows = [[f"{index}. {QUERIES[index].name}", *map(figure, astuple(run))] for index, run in medians.items()]
    summary = [
        summary_row(
            "trace id over all namespaces: dependent round trips",
            trace.round_trips if trace else None,
            ROUND_TRIPS_MAX,
        ),
        summary_row("trace id over all namespaces: MB", trace.read_mb if trace else None, TRACE_MB_MAX),
        summary_row(
            "trace id over all namespaces: requests", trace.requests if trace else None, TRACE_REQUESTS_MAX
        ),
        summary_row("newest 100 errors: wall ms", errors.wall_ms if errors else None, ERRORS_MS_MAX),
    ]
    return [
        f"# Empty caches on S3\n\n{original.workspace.lines:,} lines, `--memory {server.memory}`, "
        f"{LATENCY_MS} ms per request.",
        *table(f"Median of {RUNS} starts", header, rows),
        *summary_table(summary),
    ]
