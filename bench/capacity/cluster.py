"""Measures the mixed load on three CPU-limited indexers with TLS, while shards arrive and one is killed.

Requires permission to create cgroups, and `openssl`.
"""

import argparse
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from comparison.cgroup import cpu_group, hold
from measure import (
    Read,
    arriving_shards,
    import_all,
    note,
    status_of,
    summary_of,
    unseen_reads,
    wait_for_pattern_check,
    warm_up,
    world_of,
)
from scaling import ANY_PORT, ENVIRONMENT, Indexer, run, serving
from workloads import MIXED, WORKLOADS, reads_of

INDEXERS = 3
ARRIVING_PER_S = 500
# Imports are sequential, so a slow cluster receives fewer shards.
ARRIVED_SHARE_MIN = 0.9
P99_MS_MAX = 420
GROWTH = 1.19
# The first rate, for each core of the cluster.
RATE_PER_CORE = 300
# Queries repeat after this long at the target rate, because a file for `siltstone load` has at most 64 MiB.
DISTINCT_S = 8


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return f"127.0.0.1:{free.getsockname()[1]}"


def create_certificate(directory: Path) -> tuple[Path, Path]:
    """Returns a self-signed certificate for all processes, and its key."""
    certificate, key = directory / "certificate.pem", directory / "key.pem"
    command = "openssl req -x509 -noenc -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=siltstone"
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"]
    files = ["-out", str(certificate), "-keyout", str(key)]
    subprocess.run([*command.split(), *extensions, *files], check=True, capture_output=True)
    return certificate, key


class Member:
    """An indexer that keeps its addresses and its cgroup when it restarts, as a container does."""

    def __init__(self, flags: list[object], cgroup: Path) -> None:
        self.flags = [*flags, "--listen", free_address(), "--listen-peers", free_address()]
        self.cgroup = cgroup
        self.process = ExitStack()
        self.start()

    def start(self) -> None:
        pid, ready = self.process.enter_context(serving("indexer", *self.flags, cgroup=self.cgroup))
        addresses = dict(word.split("=") for word in ready.split() if "=" in word)
        self.server = Indexer(pid, addresses["grpc"], addresses["metrics"])

    def kill(self) -> None:
        os.kill(self.server.pid, signal.SIGKILL)
        self.process.close()


@contextmanager
def cluster_of(options: argparse.Namespace, count: int, cores: float) -> Iterator[list[Member]]:
    """A single indexer is the baseline, and has no TLS."""
    tls: list[object] = []
    serve_tls: list[object] = []
    ENVIRONMENT.pop("SILTSTONE_CA", None)
    if count > 1:
        certificate, key = create_certificate(options.work)
        ENVIRONMENT["SILTSTONE_CA"] = str(certificate)
        tls = ["--tls-ca", certificate, "--tls-cert", certificate, "--tls-key", key]
        serve_tls = ["--serve-cert", certificate, "--serve-key", key]
    # With a single worker, every query would move to another thread, unlike on a large pod.
    ENVIRONMENT["TOKIO_WORKER_THREADS"] = "2"
    saved = options.work / "group"
    group = saved.read_text() if saved.exists() else free_address()
    saved.write_text(group)
    with ExitStack() as stack:
        member = ["--id", 1, "--listen", group, "--members", f"1={group}", "--data", options.work / "member"]
        stack.enter_context(serving("metadata", "serve", *member, *tls))
        flags = [*tls, *serve_tls, "--group", group]
        flags += ["--store", options.work / "objects", "--memory", options.memory]
        flags += ["--listen-http", ANY_PORT, "--listen-metrics", ANY_PORT, "--slow-query", 0]
        members = []
        for number in range(count):
            cgroup = stack.enter_context(cpu_group(str(number)))
            hold(cgroup, cores)
            members.append(Member([*flags, "--data", options.work / f"indexer-{number}"], cgroup))
            stack.callback(members[-1].process.close)
        yield members


def load(
    options: argparse.Namespace, members: list[Member], reads: list[Read], rate: float
) -> dict[str, Any]:
    path = options.work / "reads.ndjson"
    if not path.exists():
        path.write_text("\n".join(map(json.dumps, reads)))
    flags = ["--server", ",".join(member.server.grpc for member in members), "--reads", path, "-o", "json"]
    report = run("load", *flags, "--rate", rate, "--steps", 1, "--step", f"{options.step_s}s", check=False)
    step = json.loads(report)["steps"][0]["reads"]
    return {"rate": rate} | {name: step[name] for name in ("requests", "failed", "p50_ms", "p99_ms")}


def steady_load(
    options: argparse.Namespace, members: list[Member], reads: list[Read], rate: float
) -> dict[str, Any]:
    def cpu_s() -> float:
        return sum(member.server.cpu_s() for member in members)

    before, step = cpu_s(), load(options, members, reads, rate)
    return step | {"cpu_s": (cpu_s() - before) / step["requests"]}


def load_with_restart(
    options: argparse.Namespace, members: list[Member], reads: list[Read], rate: float
) -> dict[str, Any]:
    """The last member is down for the second quarter of the step, and cold after it."""
    with ThreadPoolExecutor(1) as pool:
        step = pool.submit(load, options, members, reads, rate)
        time.sleep(options.step_s / 4)
        members[-1].kill()
        time.sleep(options.step_s / 4)
        members[-1].start()
        result = step.result()
    return result | {"served_after_restart": members[-1].server.metric("call_seconds_count", 'call="search"')}


def with_arrivals(
    options: argparse.Namespace, server: Indexer, run_step: Callable[[], dict[str, Any]]
) -> dict[str, Any]:
    """Runs a step while shards arrive. A rejected import counts as a failure of the step."""

    def shards() -> int:
        return sum(namespace["rows"] for namespace in status_of(server)["namespaces"])

    world, _ = world_of(options.data, options.shards, options.namespaces, options.seed)
    before, started = shards(), time.monotonic()
    with arriving_shards(options, world, server, ARRIVING_PER_S) as sending:
        step = run_step()
    if error := sending.exception():
        note(str(error))
        step["failed"] += 1
    return step | {"arrived_per_s": (shards() - before) / (time.monotonic() - started)}


def passes(step: dict[str, Any]) -> bool:
    note(json.dumps(step))
    return bool(
        step["p99_ms"] <= P99_MS_MAX
        and not step["failed"]
        and step["arrived_per_s"] >= ARRIVED_SHARE_MIN * ARRIVING_PER_S
        and step.get("served_after_restart", 1)
    )


def prepare(members: list[Member], known: list[list[Read]]) -> None:
    for member in members:
        warm_up(member.server, known)
        wait_for_pattern_check(member.server)


def measure_cluster(options: argparse.Namespace) -> dict[str, Any]:
    options.work.mkdir(parents=True, exist_ok=True)
    world, all_queries = world_of(options.data, options.shards, options.namespaces, options.seed)
    known = [reads_of(world, *pair) for pair in zip(WORKLOADS, all_queries, strict=True)]
    imported = options.work / "imported"
    if not imported.exists():
        with cluster_of(options, 1, os.cpu_count() or 1) as members:
            import_all(options, members[0].server)
        imported.touch()
    reads = unseen_reads(world, DISTINCT_S, is_mixed_only=True)[MIXED]
    (options.work / "reads.ndjson").unlink(missing_ok=True)
    steady: list[dict[str, Any]] = []
    restarts: list[dict[str, Any]] = []
    with cluster_of(options, INDEXERS, options.cores) as members:
        prepare(members, known)
        rate = RATE_PER_CORE * INDEXERS * options.cores
        steady_load(options, members, reads, rate)
        arriving = partial(with_arrivals, options, members[0].server)
        while passes(step := arriving(partial(steady_load, options, members, reads, round(rate)))):
            steady.append(step)
            rate *= GROWTH
        for step in reversed(steady):
            restarts.append(arriving(partial(load_with_restart, options, members, reads, step["rate"])))
            if passes(restarts[-1]):
                break
            # The next step starts with three warm members again.
            load(options, members, reads, steady[0]["rate"])
        else:
            sys.exit(f"no rate had a p99 within {P99_MS_MAX} ms without failures")
    with cluster_of(options, 1, options.cores) as members:
        prepare(members, known)
        runs = [steady_load(options, members, reads, step["rate"] // INDEXERS) for _ in range(4)]
    # The first run fills the caches.
    alone = summary_of(runs[1:])
    return {"shards": options.shards, "best": step, "alone": alone, "steady": steady, "restarts": restarts}
