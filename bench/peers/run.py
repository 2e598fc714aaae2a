#!/usr/bin/env python3
"""Compares Siltstone with VictoriaLogs and ClickHouse on generated Kubernetes logs, and prints a Markdown
report.

Installs both peers, generates and ingests the lines, and checks every answer against ClickHouse. Requires
Linux, Go and Python with venv; 10 million lines need about 12 GB of disk. Exits with 1 if an answer is wrong
or missing. A missed target is only reported. Without a mode, it runs `compare`.
"""

import argparse
import math
import os
import signal
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from comparison.cold_s3 import ERRORS_QUERY, TRACE_QUERY, measure_cold_s3
from comparison.datasets import EXPORT, GENERATED, INCIDENTS, QUERIES, REAL, TRACE, trace
from comparison.during_ingest import measure_during_ingest
from comparison.formats import FORMATS
from comparison.indexers import measure_indexers
from comparison.ingest import ingest
from comparison.measure import (
    REPEATS_MAX,
    measure_absent,
    measure_export,
    measure_identical,
    measure_recent,
    measure_variants,
    saved_recent,
)
from comparison.queries import Dataset
from comparison.reference import Reference
from comparison.report import STATE_TITLES, Report, memory_mb
from comparison.scale import ScaleRun
from comparison.servers import ClickHouse, Server, Siltstone, VictoriaLogs
from comparison.workspace import (
    CHDB_VERSION,
    TARGET,
    VICTORIA_LOGS_VERSION,
    BenchError,
    Workspace,
    build_siltstone,
    progress,
)

SYSTEMS = [Siltstone.name, VictoriaLogs.name, ClickHouse.name]
DATASETS = {"compare": GENERATED, "formats": FORMATS, "real": REAL, "incidents": INCIDENTS}
MODES = {
    "compare": "all three systems on generated lines",
    "formats": "all three systems on generated lines in many formats, with real free text",
    "real": "all three systems on a file of real logs of databases, brokers and web servers",
    "incidents": "all three systems on a file of logs of the Train Ticket microservices",
    "during-ingest": "Siltstone's query latency while 20,000 lines per second arrive",
    "s3": "Siltstone's first query on S3 with 60 ms per request and empty caches",
    "indexers": "the throughput of one and three CPU-limited indexers; requires permission to create cgroups",
    "scale": "Siltstone's queries on one day and on many days; continues an interrupted run",
}
NAMED_CASES = {"compare": ["dashboard", "absent", "export", "stages"], "formats": ["dashboard", "stages"]}
MEMORY_DEFAULTS = {"indexers": "384MiB", "scale": "2GiB"}


def selection(text: str, choices: list[str]) -> list[str]:
    """Parses a comma-separated list of choices and of ranges such as 10-14."""
    selected: set[str] = set()
    for item in text.split(","):
        first, _, last = item.strip().partition("-")
        if first not in choices or (last or first) not in choices[choices.index(first) :]:
            raise argparse.ArgumentTypeError(f"invalid value {item!r}; choose from {', '.join(choices)}")
        selected.update(choices[choices.index(first) : choices.index(last or first) + 1])
    return [choice for choice in choices if choice in selected]


def positive(text: str) -> int:
    if (number := int(text.replace(",", ""))) <= 0:
        raise argparse.ArgumentTypeError("must be positive")
    return number


def memory_size(text: str) -> str:
    try:
        memory_mb(text)
    except ValueError:
        raise argparse.ArgumentTypeError("expected whole MiB or GiB, such as 512MiB") from None
    return text


def add_options(parser: argparse.ArgumentParser, mode: str) -> None:
    add = parser.add_argument
    if mode in ("real", "incidents"):
        add(
            "file",
            type=Path,
            help=(
                "NDJSON with namespace, deployment, pod, container, severity and body; optionally .gz or .xz"
            ),
        )
    else:
        add(
            "--lines",
            type=positive,
            default=5_000_000 if mode == "formats" else 10_000_000,
            metavar="N",
            help="number of lines per day. Default: %(default)s",
        )
    add(
        "--work",
        type=Path,
        default=Path(os.environ.get("SILTSTONE_PEERS", TARGET / "peers")) / "logs",
        metavar="DIR",
        help=(
            "directory for tools, lines and stores. Finished steps are reused; "
            "delete DIR/DATASET/SYSTEM to ingest again. Default: target/peers/logs"
        ),
    )
    add("--binary", type=Path, metavar="PATH", help="Siltstone binary. Default: build a release binary")
    add(
        "--memory",
        type=memory_size,
        default=MEMORY_DEFAULTS.get(mode, "1GiB"),
        metavar="SIZE",
        help="Siltstone's --memory. Default: %(default)s",
    )
    numbers = [str(index) for index in range(len(DATASETS.get(mode, GENERATED).queries))]
    if mode in DATASETS:
        named = NAMED_CASES.get(mode, [])
        cases = [*numbers, *named]
        choices = ", ".join([f"query numbers from 0 to {numbers[-1]}", "ranges such as 3-5", *named])
        add(
            "--queries",
            type=lambda text: selection(text, cases),
            default=cases,
            metavar="LIST",
            help=f"{choices}. Default: all",
        )
        add(
            "--systems",
            type=lambda text: selection(text, SYSTEMS),
            default=SYSTEMS,
            metavar="LIST",
            help=f"Default: {','.join(SYSTEMS)}",
        )
        add(
            "--states",
            type=lambda text: selection(text, list(STATE_TITLES)),
            default=",".join(STATE_TITLES),
            metavar="LIST",
            help="; ".join(map(": ".join, STATE_TITLES.items())) + ". Default: %(default)s",
        )
    if mode == "s3":
        default = f"{TRACE_QUERY},{ERRORS_QUERY}"
        add(
            "--queries",
            type=lambda text: selection(text, numbers),
            default=default,
            metavar="LIST",
            help="query numbers. Default: %(default)s",
        )
    if mode in ("during-ingest", "indexers"):
        add(
            "--seconds",
            type=positive,
            default=30,
            metavar="N",
            help="duration of the load. Default: %(default)s",
        )
    if mode == "indexers":
        add(
            "--cores",
            type=float,
            default=0.2,
            metavar="N",
            help="CPU limit of each indexer. Default: %(default)s",
        )
    if mode == "scale":
        add("--days", type=positive, default=10, metavar="N", help="number of days. Default: %(default)s")
        add(
            "--minutes",
            type=float,
            default=math.inf,
            metavar="N",
            help="start no day that would end later than this; the last queries follow",
        )


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="cargo xtask bench peers", description=__doc__)
    modes = parser.add_subparsers(dest="mode", required=True, metavar="MODE")
    for mode, description in MODES.items():
        add_options(modes.add_parser(mode, help=description, description=description), mode)
    words = sys.argv[1:]
    has_mode = words and (not words[0].startswith("-") or words[0] in ("-h", "--help"))
    return parser.parse_args(words if has_mode else ["compare", *words])


def siltstone_binary(arguments: argparse.Namespace) -> Path:
    binary: Path = (arguments.binary or build_siltstone()).resolve()
    if not binary.is_file() or not os.access(binary, os.X_OK):
        raise BenchError(f"{binary} is not an executable file")
    return binary


def create_server(name: str, workspace: Workspace, arguments: argparse.Namespace) -> Server:
    if name == ClickHouse.name:
        return ClickHouse(workspace, DATASETS[arguments.mode].columns)
    if name == VictoriaLogs.name:
        return VictoriaLogs(workspace)
    return Siltstone(workspace, siltstone_binary(arguments), arguments.memory)


def measure_queries(servers: Sequence[Server], selected: Sequence[str], report: Report) -> None:
    with Reference(servers[0].workspace, report.dataset) as reference:
        cases = {int(name): reference.new(int(name)) for name in selected if name.isdigit()}
        panels = report.dataset.dashboard if "dashboard" in selected else []
        refreshes = {panel.name: reference.refreshes(panel) for panel in panels}
        ids = [TRACE, *reference.sample("trace_id")[:REPEATS_MAX]] if "absent" in selected else []
        lookups = [reference.case(trace(trace_id)) for trace_id in ids]
        export = reference.case(EXPORT) if "export" in selected else None
        stages = reference.stages() if "stages" in selected else {}
    if cases and "new" in report.states:
        progress("new queries")
        report.queries = measure_variants(servers, cases)
    if refreshes:
        progress("dashboard")
        report.dashboard = measure_variants(servers, refreshes)
    if report.states != ["new"]:
        for index, variants in cases.items():
            progress(report.label(index))
            measure_identical(servers, variants[0], report.states, report.queries.setdefault(index, {}))
    if lookups:
        progress("absent trace ids")
        report.lookups = {server.name: measure_absent(server, *lookups) for server in servers}
    if export:
        progress("export")
        report.exports = measure_export(servers, export.expected)
    if stages:
        progress("stages")
        report.stages = measure_variants(servers, stages)


def compare_systems(
    arguments: argparse.Namespace, workspace: Workspace, dataset: Dataset, cleanup: ExitStack
) -> Report:
    servers = [create_server(name, workspace, arguments) for name in arguments.systems]
    for server in servers:
        cleanup.callback(server.stop)

    def query_recent(loaded: Sequence[Server]) -> None:
        with Reference(workspace, dataset) as reference:
            cases = {index: reference.recent(index) for index in dataset.recent}
        measure_recent(loaded, cases)

    ingests = ingest(servers, query_recent if dataset.recent else None)
    for server in servers:
        server.highest_rss_mb = 0
    text_bytes = workspace.summary()["body_bytes"]
    description = (
        f"{workspace.lines:,} lines, {text_bytes / 1e6:,.0f} MB of text, "
        f"{len(os.sched_getaffinity(0))} cores. "
        f"Siltstone with `--memory {arguments.memory}`; "
        f"VictoriaLogs {VICTORIA_LOGS_VERSION} and ClickHouse from chdb-core {CHDB_VERSION} with 4 GiB."
    )
    titles = {server.name: server.title for server in servers}
    report = Report(dataset, arguments.memory, description, titles, text_bytes, arguments.states, ingests)
    report.recent = saved_recent(servers)
    began = time.monotonic()
    measure_queries(servers, arguments.queries, report)
    for server in servers:
        server.stop()
        if isinstance(server, Siltstone):
            report.query_rss_mb, report.directory_bytes = server.highest_rss_mb, server.directory_bytes()
    progress(f"measured in {time.monotonic() - began:.0f} s")
    return report


def measure_copy(arguments: argparse.Namespace, workspace: Workspace, cleanup: ExitStack) -> list[str]:
    """Runs one of the modes that use a temporary copy of Siltstone's store from `compare`."""
    server = Siltstone(workspace, siltstone_binary(arguments), arguments.memory)
    cleanup.callback(server.stop)
    loaded = ingest([server])[server.name]
    with Reference(workspace, GENERATED) as reference:
        traces = reference.sample("trace_id")
        cases = {
            index: reference.case(QUERIES[index]) for index in map(int, getattr(arguments, "queries", []))
        }
    if arguments.mode == "during-ingest":
        return measure_during_ingest(server, traces, arguments.seconds)
    if arguments.mode == "s3":
        return measure_cold_s3(server, cases)
    return measure_indexers(server, loaded.stored_bytes, traces, arguments.cores, arguments.seconds)


def run_mode(arguments: argparse.Namespace, cleanup: ExitStack) -> bool:
    """Prints the report. Returns whether all queries returned correct results."""
    root, mode = arguments.work.resolve(), arguments.mode
    if mode == "scale":
        workspace = Workspace(root, f"scale-{arguments.lines}", arguments.lines)
        scale = ScaleRun(workspace, siltstone_binary(arguments), arguments.memory, arguments.lines)
        try:
            scale.run(arguments.days, arguments.minutes)
        finally:
            print("\n".join(scale.lines()))
        return not scale.failures()
    if "file" in arguments:
        workspace = Workspace(root, mode, arguments.file.resolve())
    elif mode == "formats":
        workspace = Workspace(root, f"formats-{arguments.lines}", arguments.lines, has_formats=True)
    else:
        workspace = Workspace(root, str(arguments.lines), arguments.lines)
    if mode not in DATASETS:
        print("\n".join(measure_copy(arguments, workspace, cleanup)))
        return True
    report = compare_systems(arguments, workspace, DATASETS[mode], cleanup)
    print("\n".join(report.lines()))
    return not report.failures()


def main() -> int:
    arguments = parse_arguments()
    # Unwind, so that the servers are stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        with ExitStack() as cleanup:
            return 0 if run_mode(arguments, cleanup) else 1
    except BenchError as error:
        print(f"bench peers: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
