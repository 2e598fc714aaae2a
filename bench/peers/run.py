#!/usr/bin/env python3
"""Compares Siltstone with VictoriaLogs and ClickHouse on generated Kubernetes logs, and prints a Markdown report.

Installs both peers, generates and ingests the lines, and checks every answer against ClickHouse. Requires Linux, Go and Python with venv;
10 million lines need about 12 GB of disk. Exits with 1 if an answer is wrong or missing. A missed speed target is only reported.
"""

import argparse
import os
import signal
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from comparison.ingest import ingest
from comparison.measure import measure_absent, measure_export, measure_query
from comparison.queries import EXPORT_COUNT, QUERIES
from comparison.reference import Reference
from comparison.report import Report, cell
from comparison.servers import ClickHouse, Server, Siltstone, VictoriaLogs
from comparison.workspace import CHDB_VERSION, TARGET, VICTORIA_LOGS_VERSION, BenchError, Workspace, build_siltstone, progress

SYSTEMS = [Siltstone.name, VictoriaLogs.name, ClickHouse.name]
CASES = [*map(str, range(len(QUERIES))), "absent", "export"]


def selection(text: str, choices: list[str]) -> list[str]:
    """Parses a comma-separated list of choices and of ranges such as 10-14."""
    selected: set[str] = set()
    for item in text.split(","):
        first, _, last = item.strip().partition("-")
        if first not in choices or (last or first) not in choices[choices.index(first) :]:
            raise argparse.ArgumentTypeError(f"invalid value {item!r}; choose from {', '.join(choices)}")
        selected.update(choices[choices.index(first) : choices.index(last or first) + 1])
    return [choice for choice in choices if choice in selected]


def line_count(text: str) -> int:
    if (lines := int(text.replace(",", ""))) <= 0:
        raise argparse.ArgumentTypeError("must be positive")
    return lines


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="cargo xtask bench peers", description=__doc__)
    add = parser.add_argument
    add("--lines", type=line_count, default=10_000_000, metavar="N", help="number of lines. Default: 10,000,000")
    add(
        "--work",
        type=Path,
        default=Path(os.environ.get("SILTSTONE_PEERS", TARGET / "peers")) / "logs",
        metavar="DIR",
        help="directory for tools, lines and stores. Finished steps are reused; delete DIR/N/SYSTEM to ingest again. Default: target/peers/logs",
    )
    add("--binary", type=Path, metavar="PATH", help="Siltstone binary. Default: build a release binary")
    add("--memory", default="16GiB", metavar="SIZE", help="Siltstone's --memory. The peers are configured for 4 GiB. Default: 16GiB")
    add(
        "--queries",
        type=lambda text: selection(text, CASES),
        default=CASES,
        metavar="LIST",
        help=f"query numbers from 0 to {len(QUERIES) - 1}, ranges, absent and export, such as 10,13-16,export. Default: all",
    )
    add("--systems", type=lambda text: selection(text, SYSTEMS), default=SYSTEMS, metavar="LIST", help=f"Default: {','.join(SYSTEMS)}")
    add("--skip-first", action="store_true", help="do not restart the servers for each query, and report only warm times")
    return parser.parse_args()


def create_server(name: str, workspace: Workspace, arguments: argparse.Namespace) -> Server:
    if name != Siltstone.name:
        return VictoriaLogs(workspace) if name == VictoriaLogs.name else ClickHouse(workspace)
    binary = (arguments.binary or build_siltstone()).resolve()
    if not binary.is_file() or not os.access(binary, os.X_OK):
        raise BenchError(f"{binary} is not an executable file")
    return Siltstone(workspace, binary, arguments.memory)


def compare_systems(arguments: argparse.Namespace, cleanup: ExitStack) -> Report:
    workspace = Workspace(arguments.work.resolve(), arguments.lines)
    servers = [create_server(name, workspace, arguments) for name in arguments.systems]
    for server in servers:
        cleanup.callback(server.stop)
    ingests = {server.name: ingest(server) for server in servers}
    reference = Reference(workspace)
    text_bytes = workspace.summary()["body_bytes"]
    description = (
        f"{workspace.lines:,} lines, {text_bytes / 1e6:,.0f} MB of text, {len(os.sched_getaffinity(0))} cores. "
        f"Siltstone with `--memory {arguments.memory}`, VictoriaLogs {VICTORIA_LOGS_VERSION}, ClickHouse from chdb-core {CHDB_VERSION}."
    )
    titles = {server.name: server.title for server in servers}
    report = Report(description, titles, text_bytes, ["warm"] if arguments.skip_first else ["warm", "first"], ingests)
    began = time.monotonic()
    for index in (int(case) for case in arguments.queries if case.isdigit()):
        query = QUERIES[index]
        results = report.queries[index] = measure_query(servers, query, reference.answer(query), arguments.skip_first)
        progress(f"{index}. {query.name}: " + ", ".join(f"{language} {run.failure or cell(run, 'warm')}" for language, run in results.items()))
    if "absent" in arguments.queries:
        progress("absent trace ids")
        report.lookups = {server.name: measure_absent(server, reference) for server in servers}
    if "export" in arguments.queries:
        progress("export")
        report.exports = measure_export(servers, reference.answer(EXPORT_COUNT))
    progress(f"measured in {time.monotonic() - began:.0f} s")
    return report


def main() -> int:
    arguments = parse_arguments()
    # Unwind, so that the servers are stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        with ExitStack() as cleanup:
            report = compare_systems(arguments, cleanup)
    except BenchError as error:
        print(f"bench peers: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    print("\n".join(report.lines()))
    return 1 if report.failures() else 0


if __name__ == "__main__":
    sys.exit(main())
