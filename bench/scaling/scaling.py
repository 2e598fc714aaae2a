#!/usr/bin/env python3
"""Compares the query throughput of one and three CPU-limited indexers, using `siltstone load`, on data that
fits in every cache.

Requires Linux and permission to create cgroups. SILTSTONE_PROGRAM sets the binary. Exits with 1 if the
speedup is below the target.
"""

import argparse
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "peers"))
from comparison.cgroup import cpu_group, enter, hold

PROGRAM = os.environ.get("SILTSTONE_PROGRAM", "target/release/siltstone")
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("SILTSTONE_")} | {
    "AWS_EC2_METADATA_DISABLED": "true"
}
# Otherwise the group warns about every lease left by the previous process.
ENVIRONMENT.setdefault("RUST_LOG", "warn,openraft=off,siltstone_raft::leases=error")
NAMESPACES = ["shop", "payments", "platform", "kube-system", "observability", "analytics"]
RATIO_MIN = 2.5
GROWTH = 1.19
ANY_PORT = "127.0.0.1:0"


@dataclass
class Indexer:
    pid: int
    grpc: str
    metrics: str

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def metric(self, name: str, label: str = "") -> float:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            f"http://{self.metrics}/metrics", timeout=30
        ) as response:
            lines = response.read().decode().splitlines()
        return sum(
            float(line.split()[-1])
            for line in lines
            if line.replace("{", " ").startswith(f"siltstone_indexer_{name} ") and label in line
        )


def run(*arguments: object, check: bool = True) -> str:
    ended = subprocess.run(
        [PROGRAM, *map(str, arguments)],
        env=ENVIRONMENT,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    if ended.returncode != 0 and (check or not ended.stdout):
        sys.exit(ended.stderr)
    return ended.stdout


@contextmanager
def serving(*arguments: object, cgroup: Path | None = None) -> Iterator[tuple[int, str]]:
    """Starts a process and waits for its first line.

    It starts inside its cgroup and sizes its thread pools accordingly, as in a pod.
    """
    prefix = enter(cgroup) if cgroup else []
    with subprocess.Popen(
        [*prefix, PROGRAM, *map(str, arguments)], env=ENVIRONMENT, stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            assert process.stdout
            yield (
                process.pid,
                process.stdout.readline() or sys.exit(f"siltstone {arguments[0]} did not start"),
            )
        finally:
            process.terminate()
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()


@contextmanager
def metadata_group(folder: Path, address: str) -> Iterator[None]:
    with serving(
        "metadata",
        "serve",
        "--id",
        1,
        "--listen",
        address,
        "--members",
        f"1={address}",
        "--data",
        folder / "member",
    ):
        yield


@contextmanager
def indexer(
    folder: Path, name: str, group: str, *flags: object, cgroup: Path | None = None, memory: str = "2GiB"
) -> Iterator[Indexer]:
    places = [
        "--data",
        folder / name,
        "--store",
        folder / "objects",
        "--group",
        group,
        "--listen",
        ANY_PORT,
        "--listen-metrics",
        ANY_PORT,
    ]
    with serving("indexer", *places, "--memory", memory, *flags, cgroup=cgroup) as (pid, ready):
        addresses = dict(word.split("=") for word in ready.split() if "=" in word)
        yield Indexer(pid, addresses["grpc"], addresses["metrics"])


def fill(folder: Path, group: str, sample: Path) -> None:
    """Imports the sample and waits until it is sealed and embedded and the background jobs are idle."""
    with (
        metadata_group(folder, group),
        indexer(folder, "filler", group, "--chunk-age-ms-max", 3000, "--seal-wait-ms-max", 1000) as filler,
    ):
        run("import", sample, "--server", filler.grpc)
        commits = -1.0
        while (
            filler.metric("live_rows")
            or filler.metric("patterns_waiting")
            or commits != filler.metric("job_commits_total")
        ):
            commits = filler.metric("job_commits_total")
            time.sleep(2)


def measure(count: int, folder: Path, group: str, writes: Path, options: argparse.Namespace) -> float:
    with ExitStack() as stack:
        stack.enter_context(metadata_group(folder, group))
        cgroups = [stack.enter_context(cpu_group(str(number))) for number in range(count)]
        # A full core during startup and warm-up gives the same number of threads.
        for cgroup in cgroups:
            hold(cgroup, max(1, options.cores))
        indexers = [
            stack.enter_context(indexer(folder, cgroup.name, group, cgroup=cgroup)) for cgroup in cgroups
        ]
        flags = [
            "--server",
            ",".join(one.grpc for one in indexers),
            "--reads",
            options.reads,
            "--p99",
            f"{options.p99_ms}ms",
            "--output",
            "json",
        ]
        flags += [f"--namespace={name}" for name in NAMESPACES]
        if options.write_rate:
            flags += ["--writes", writes, "--write-rate", options.write_rate, "--batch", 20]

        def load(rate: float, steps: int, is_shown: bool = True) -> tuple[Any, float]:
            """Returns the best step that met the latency target, if any, and the CPU seconds per query
            including background work.
            """
            before = [one.cpu_s() for one in indexers]
            report = json.loads(
                run(
                    "load",
                    *flags,
                    "--rate",
                    rate,
                    "--steps",
                    steps,
                    "--step",
                    f"{options.step_s}s",
                    check=False,
                )
            )
            used = [one.cpu_s() - cpu_s for one, cpu_s in zip(indexers, before, strict=True)]
            query_s = max(sum(used), 0.01) / sum(step["reads"]["requests"] for step in report["steps"])
            if is_shown:
                for step in report["steps"]:
                    reads = step["reads"]
                    note = (
                        "held"
                        if step["held"]
                        else reads["first_error"] or (step["writes"] or {}).get("first_error") or "missed"
                    )
                    print(
                        f"{count:8} {step['rate']:8.1f} {reads['answered_per_s']:8.1f} "
                        f"{reads['p50_ms']:8.1f} {reads['p99_ms']:8.1f}  {note}"
                    )
                print(
                    f"{'':9}CPU: {query_s * 1e3:.2f} ms per query; seconds per indexer: "
                    f"{' '.join(f'{cpu_s:.2f}' for cpu_s in used)}",
                    flush=True,
                )
            return report["best"], query_s

        load(40 * count, 1, is_shown=False)
        _, query_s = load(40 * count, 1, is_shown=False)
        for cgroup in cgroups:
            hold(cgroup, options.cores)
        # Start at half of the CPU-bound rate, well below saturation.
        best, _ = load(count * options.cores / query_s / 2, 20)
        if not best:
            sys.exit(f"no step met the latency target with {count} indexers")
        # Refine the result, because full steps leave the ratio uncertain by 20%.
        for part in (1 / 2, 1 / 4):
            best = load(best["rate"] * GROWTH**part, 1)[0] or best
        return float(best["reads"]["answered_per_s"])


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument("--lines", type=int, default=200_000, help="number of entries to search")
    parser.add_argument("--cores", type=float, default=0.2, help="CPU limit of each indexer")
    parser.add_argument("--p99-ms", type=int, default=420, help="p99 latency target")
    parser.add_argument("--step-s", type=int, default=4, help="duration of each step")
    parser.add_argument(
        "--write-rate", type=float, default=1, help="concurrent writes per second, of 20 entries each"
    )
    parser.add_argument(
        "--reads", type=Path, default=Path(__file__).with_name("reads.ndjson"), help="file of queries"
    )
    parser.add_argument("--timeout-s", type=int, default=600, help="timeout for the whole run")
    options = parser.parse_args()
    for number in (signal.SIGALRM, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit("the run was interrupted or exceeded --timeout-s"))
    signal.alarm(options.timeout_s)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        run(
            "demo",
            "--once",
            "--end",
            "2026-06-01",
            "--lines",
            options.lines,
            "--listen",
            ANY_PORT,
            "--data",
            folder / "demo",
        )
        sample, writes = folder / "demo" / f"sample-{options.lines}.ndjson", folder / "writes.ndjson"
        with sample.open("rb") as lines:
            writes.write_bytes(b"".join(lines.readlines(1 << 20)))
        with socket.create_server(("127.0.0.1", 0)) as free:
            group = f"127.0.0.1:{free.getsockname()[1]}"
        fill(folder / "filled", group, sample)
        print("indexers   sent/s answered   p50 ms   p99 ms")
        # Both runs start from identical data.
        one, three = (
            measure(count, shutil.copytree(folder / "filled", folder / str(count)), group, writes, options)
            for count in (1, 3)
        )
    print(f"\n{options.lines:,} entries, {options.cores} cores per indexer, p99 within {options.p99_ms} ms")
    print(
        f"1 indexer: {one:.1f} queries/s; 3 indexers: {three:.1f} queries/s; "
        f"ratio {three / one:.2f} (target {RATIO_MIN})"
    )
    sys.exit(three / one < RATIO_MIN)


if __name__ == "__main__":
    main()
