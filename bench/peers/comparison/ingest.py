"""Loads the generated lines into an empty store, once per system."""

import shutil
import time
from dataclasses import asdict, dataclass

from .servers import ClickHouse, Server
from .workspace import BenchError, load, progress, save


@dataclass(frozen=True)
class Ingest:
    """The cost of loading a store. CPU time counts until the server is idle; wall time until the last acknowledgement."""

    date: str
    cpu_s: float
    wall_s: float
    peak_rss_mb: float
    stored_bytes: int


def ingest(server: Server) -> Ingest:
    """Returns the saved result if the store is complete. Delete the server's directory to measure again."""
    result_path = server.directory / "ingest.json"
    if saved := load(result_path):
        return Ingest(**saved)
    files = server.input_files()
    shutil.rmtree(server.directory, ignore_errors=True)
    server.start()
    progress(f"ingesting into {server.title}")
    began, cpu_before = time.perf_counter(), server.cpu_s()
    server.load(files)
    wall_s = time.perf_counter() - began
    server.wait_until_idle()
    result = Ingest(time.strftime("%Y-%m-%d %H:%M"), server.cpu_s() - cpu_before, wall_s, server.peak_rss_mb(), server.stored_bytes())
    if (count := server.count()) != server.workspace.lines:
        raise BenchError(f"{server.title} stored {count:,} of {server.workspace.lines:,} lines")
    server.stop()
    save(result_path, asdict(result))
    if isinstance(server, ClickHouse):
        server.workspace.delete_ndjson_files()
    return result
