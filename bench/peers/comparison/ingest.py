"""Loads the lines into the empty stores. The systems take turns, because the machine's speed varies."""

import itertools
import math
import shutil
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass

from .servers import ClickHouse, Server, Siltstone
from .workspace import BenchError, load, progress, save

# A turn takes seconds at the default sizes. It has at least one of the generator's NDJSON files.
TURNS_MAX = 25
FILE_LINES = 100_000


@dataclass
class Ingest:
    """The cost of loading a store.

    CPU time counts until the server is idle; wall time until the last acknowledgement of each turn.
    """

    # Equal for systems that took turns with each other.
    date: str
    schema: str
    took_turns: bool = False
    cpu_s: float = 0
    wall_s: float = 0
    peak_rss_mb: float = 0
    stored_bytes: int = 0
    directory_bytes: int = 0
    # None if the system does not report it.
    written_bytes: int | None = None
    # Siltstone keeps partly filled chunks unsealed until a restart. The totals above include sealing them.
    unsealed_rows: int | None = None
    sealing_cpu_s: float | None = None


def saved_ingest(server: Server) -> Ingest | None:
    saved = load(server.directory / "ingest.json")
    return Ingest(**saved) if saved and saved.get("schema") == server.schema else None


def take_turns(results: dict[Server, Ingest]) -> None:
    lines = next(iter(results)).workspace.lines
    turns = min(TURNS_MAX, math.ceil(lines / FILE_LINES))
    inputs = {server: server.input() for server in results}
    for server in results:
        shutil.rmtree(server.directory, ignore_errors=True)
        server.start()
        server.create_schema()
    cpu_before = {server: server.cpu_s() for server in results}
    for turn in range(turns):
        progress(f"ingesting slice {turn + 1} of {turns}: {', '.join(server.title for server in results)}")
        for server, result in results.items():
            requests, count = inputs[server]
            began = time.perf_counter()
            server.load(itertools.islice(requests, count * (turn + 1) // turns - count * turn // turns))
            result.wall_s += time.perf_counter() - began
            server.wait_until_idle(1)

    def finish(server: Server) -> None:
        server.wait_until_idle()
        result = results[server]
        result.took_turns = len(results) > 1
        result.cpu_s, result.peak_rss_mb = server.cpu_s() - cpu_before[server], server.peak_rss_mb()
        if (count := server.count()) != lines:
            raise BenchError(f"{server.title} stored {count:,} of {lines:,} lines")

    with ThreadPoolExecutor() as pool:
        list(pool.map(finish, results))


def complete(server: Server, result: Ingest) -> None:
    if isinstance(server, Siltstone):
        result.unsealed_rows, written_bytes = int(server.metric("live_rows")), server.written_bytes()
        result.sealing_cpu_s = server.seal()
        result.cpu_s += result.sealing_cpu_s
        result.written_bytes = written_bytes + server.written_bytes()
        result.peak_rss_mb = max(result.peak_rss_mb, server.peak_rss_mb())
    result.stored_bytes, result.directory_bytes = server.stored_bytes(), server.directory_bytes()
    server.stop()
    save(server.directory / "ingest.json", asdict(result))


def ingest(
    servers: Sequence[Server], before_restart: Callable[[Sequence[Server]], None] | None = None
) -> dict[str, Ingest]:
    """Loads the stores that are not complete. Delete a server's directory to measure it again.

    `before_restart` gets the servers that were just loaded, except ClickHouse, which it may start itself.
    Its work does not count as ingest.
    """
    date = time.strftime("%Y-%m-%d %H:%M:%S")
    pending = {server: Ingest(date, server.schema) for server in servers if not saved_ingest(server)}
    if pending:
        take_turns(pending)
    for server in list(pending):
        if isinstance(server, ClickHouse):
            complete(server, pending.pop(server))
            server.workspace.delete_ndjson_files()
    if pending and before_restart:
        before_restart(list(pending))
    for server, result in pending.items():
        complete(server, result)
    return {server.name: saved for server in servers if (saved := saved_ingest(server))}
