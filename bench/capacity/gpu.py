"""Measures one indexer with the GPU pool off and on, on a machine that has a GPU and PyTorch. It builds
nothing, and generates its data.
"""

import argparse
import json
import multiprocessing
import os
import random
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np
from cluster import P99_MS_MAX, free_address
from measure import Read, import_tables, memory_bytes, note, recall_of, status_of, warm_up, world_of
from scaling import ANY_PORT, ENVIRONMENT, PROGRAM, Indexer, indexer, metadata_group, run
from shard_vectors import Shards
from workloads import MIXED, SHARD_QUERIES, WORKLOADS, Workload, queries_of, reads_of

EXACT = Workload("exact, all namespaces", "shard", 1.0, 5_000, 0, is_global=True)
EXACT_P99_MS_MAX = 100
# The loads whose CPU time is measured alone.
SINGLE = [WORKLOADS[0], *(workload for workload in WORKLOADS if workload.is_global)]
# The queries of each workload whose results are checked.
CHECKED_QUERIES = 300
# The distinct queries of each generator process. A file for `siltstone load` has at most 64 MiB.
MIXED_READS, SINGLE_READS = 5_000, 1_000
# The load generators get 1/N of the cores to themselves, one each.
GENERATOR_SHARE = 4
# An indexer seals and indexes with about this many cores.
CORES_PER_IMPORTER = 3
GROWTH = 1.15
CONFIRM_S = 10
SANITIZERS = ("memcheck", "racecheck", "synccheck", "initcheck")

CORES = sorted(os.sched_getaffinity(0))
GENERATOR_CORES = CORES[-max(1, len(CORES) // GENERATOR_SHARE) :]
SERVER_CORES = CORES[: -len(GENERATOR_CORES)]


def run_tests(program: Path) -> dict[str, bool]:
    """Runs the tests of the backends on the GPU, plainly and under each sanitizer."""

    def passes(tool: str) -> bool:
        prefix = ["compute-sanitizer", "--error-exitcode=1", f"--tool={tool}"] if tool in SANITIZERS else []
        environment = os.environ | {"SILTSTONE_CUDA_DRIVER": "libcuda.so.1"}
        ended = subprocess.run([*prefix, program, "gpu::"], env=environment, capture_output=True, text=True)
        note(f"tests, {tool}: {ended.stdout[-(3_000 if ended.returncode else 200) :]}")
        return ended.returncode == 0

    with ThreadPoolExecutor() as pool:
        tools = ("plain", *SANITIZERS)
        return dict(zip(tools, pool.map(passes, tools), strict=True))


def generate_namespace(options: argparse.Namespace, namespace: int, address: str | None) -> None:
    """Leaves each block for `Tables.add`, and imports the namespace unless there is no server."""
    world, _ = world_of(options.data, options.shards, options.namespaces, options.seed)

    def leave(block: Shards) -> None:
        path = (options.scratch or options.work) / "blocks" / f"{namespace}-{block.time_ms[0]}"
        np.save(path.with_suffix(".npy"), block.vectors)
        np.savez(path.with_suffix(".npz"), namespace=namespace, deployment=block.deployment, ms=block.time_ms)
        path.with_suffix(".ready").touch()

    if address:
        import_tables(options, address, namespace, leave)
    else:
        for number in range(world.blocks(namespace)):
            leave(world.block(namespace, number))


def reads_path(options: argparse.Namespace, name: str, generator: int) -> Path:
    return Path(options.work, f"{name}-{generator}.ndjson")


def write_reads(options: argparse.Namespace, generator: int) -> None:
    """Writes the queries of one generator process. No shard is a query of two, or has a known result."""
    world, _ = world_of(options.data, options.shards, options.namespaces, options.seed)
    first = SHARD_QUERIES + generator * (MIXED_READS + SINGLE_READS)
    shards = world.shard_queries(MIXED_READS + SINGLE_READS, first=first)

    def write(name: str, parts: list[tuple[Workload, list[Shards]]]) -> None:
        reads = [read for of, own in parts for read in reads_of(world, of, queries_of(world, of, own))]
        random.Random(generator).shuffle(reads)
        reads_path(options, name, generator).write_text("\n".join(map(json.dumps, reads)))

    single = list(islice(shards, SINGLE_READS))
    for workload in (*SINGLE, EXACT):
        write(workload.name, [(workload, single)])
    write(MIXED, [(of, list(islice(shards, round(of.share * MIXED_READS)))) for of in WORKLOADS if of.share])


def fill(options: argparse.Namespace, group: str, measured: dict[str, Any]) -> list[list[list[float]]]:
    """Imports all shards, compares the kernel with PyTorch on them, and returns the exact results."""
    world, all_queries = world_of(options.data, options.shards, options.namespaces, options.seed)
    blocks = (options.scratch or options.work) / "blocks"
    blocks.mkdir(parents=True)
    with ExitStack() as stack:
        flags = ["--roles", "ingest,build", "--chunk-age-ms-max", 3_000, "--seal-wait-ms-max", 1_000]
        count = 0 if options.kernel_only else max(1, len(CORES) // CORES_PER_IMPORTER)
        importers = [
            stack.enter_context(indexer(options.work, f"importer-{at}", group, *flags, memory="12GiB"))
            for at in range(count)
        ]
        # Forked before PyTorch starts its threads.
        pool = stack.enter_context(ProcessPoolExecutor(len(CORES), multiprocessing.get_context("fork")))
        stack.callback(pool.shutdown, cancel_futures=True)
        tasks: list[Future[None]] = []
        for namespace in range(options.namespaces):
            address = importers[namespace % count].grpc if count else None
            tasks.append(pool.submit(generate_namespace, options, namespace, address))
        if importers:
            tasks += [pool.submit(write_reads, options, at) for at in range(len(GENERATOR_CORES))]

        from gpu_exact import BATCH, Tables

        tables = Tables(options.batches, options.device, options.shards, all_queries)
        while tables.starts[-1] < options.shards:
            for ready in list(blocks.glob("*.ready")):
                tables.add(ready)
                for suffix in (".ready", ".npy", ".npz"):
                    ready.with_suffix(suffix).unlink()
                if len(tables.starts) % 100 == 0:
                    note(f"generated {tables.starts[-1]:,} shards")
            for task in filter(Future.done, tasks):
                task.result()
            time.sleep(0.05)
        for task in tasks:
            task.result()
        note("all shards are generated and sent")
        if importers:
            wait_until_indexed(options, importers)
    truth = tables.exact.truth()
    shards = np.vstack([shard.vectors for shard in world.shard_queries(8 * BATCH)])
    of_shards = truth[WORKLOADS.index(SINGLE[1])]
    measured["kernel"] = tables.compare(options.work / "queries.npy", shards, of_shards)
    note(f"kernel: {json.dumps(measured['kernel'])}")
    tables.close()
    return truth


def wait_until_indexed(options: argparse.Namespace, importers: list[Indexer]) -> None:
    cpu_s = -1.0
    while True:
        before, cpu_s = cpu_s, sum(importer.cpu_s() for importer in importers)
        namespaces = status_of(importers[0])["namespaces"]
        indexed = sum(namespace["vectors_indexed"] for namespace in namespaces)
        live = sum(importer.metric("live_rows") for importer in importers)
        if indexed >= options.shards and not live and cpu_s - before < 0.5:
            return note("all shards are indexed")
        time.sleep(2)


@contextmanager
def on_cores(cores: list[int]) -> Iterator[None]:
    """Processes that the calling thread starts inherit the cores."""
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, CORES)


class Bench:
    """An indexer and a worker that share their cores."""

    def __init__(self, options: argparse.Namespace, group: str, server: Indexer, worker: Indexer) -> None:
        self.options, self.group, self.server, self.worker = options, group, server, worker

    def set_pool(self, *flags: object, daily_cap: float = 1_000) -> None:
        policy = [
            "--peak",
            "00:00-24:00",
            "--time-zone",
            "UTC",
            "--price-per-hour",
            5,
            "--monthly-cap",
            9_999,
        ]
        run("metadata", "gpu-pool", "set", *policy, "--daily-cap", daily_cap, *flags, "--group", self.group)
        # The indexer takes a block of the budget.
        time.sleep(0.5)

    def counters(self) -> dict[str, float]:
        is_up = Path(f"/proc/{self.worker.pid}/status").read_text().find("State:\tZ") < 0
        return {
            "indexer_cpu_s": self.server.cpu_s(),
            "worker_cpu_s": self.worker.cpu_s(),
            "gpu_s": self.server.metric("gpu_charged_seconds_total"),
            "passes": self.worker.metric("gpu_passes_total") if is_up else np.nan,
        }

    def load(
        self, name: str, rate: float, seconds: int, meanwhile: Callable[[], None] | None = None
    ) -> dict[str, Any]:
        """Counters are for each query, and the p99 is the worst generator's."""
        flags = ["--rate", rate / len(GENERATOR_CORES), "--steps", 1, "--step", f"{seconds}s", "-o", "json"]
        command = [PROGRAM, "load", "--server", self.server.grpc, *map(str, flags), "--reads"]
        before = self.counters()
        generators = []
        for at, core in enumerate(GENERATOR_CORES):
            with on_cores([core]):
                own = [*command, str(reads_path(self.options, name, at))]
                generators.append(subprocess.Popen(own, env=ENVIRONMENT, stdout=subprocess.PIPE, text=True))
        if meanwhile:
            time.sleep(seconds / 2)
            meanwhile()
        steps = [json.loads(generator.communicate()[0])["steps"][0]["reads"] for generator in generators]
        requests = sum(step["requests"] for step in steps)
        step = {"rate": round(rate), "failed": sum(step["failed"] for step in steps)}
        step |= {key: max(one[key] for one in steps) for key in ("p50_ms", "p99_ms", "send_lag_max_ms")}
        step |= {key: float(f"{(now - before[key]) / requests:.3g}") for key, now in self.counters().items()}
        note(f"{name}: {json.dumps(step)}")
        return step

    def highest_rate(self, name: str, rate: float, p99_ms_max: int) -> dict[str, Any]:
        """Short steps find the knee, and the result is the first long step below it that holds."""

        def holds(step: dict[str, Any]) -> bool:
            return bool(step["p99_ms"] <= p99_ms_max and not step["failed"])

        while holds(self.load(name, rate, self.options.step_s)):
            rate *= GROWTH
        rate /= GROWTH ** (1 / 3)
        while not holds(self.load(name, rate, self.options.step_s)):
            rate /= GROWTH**0.5
        while not holds(step := self.load(name, rate, CONFIRM_S)):
            rate /= GROWTH ** (1 / 3)
        return step

    def check(self, known: list[list[Read]], truth: list[Any], count: int) -> dict[str, Any]:
        results = {
            workload.name: recall_of(self.server, reads[:count], best[:count])
            for workload, reads, best in zip(WORKLOADS, known, truth, strict=True)
        }
        scores = [(round(one["recall"], 4), one["wrong"]) for one in results.values()]
        note(f"recall, wrong: {json.dumps(scores)}")
        return results

    def measure_side(self, known: list[list[Read]], truth: list[Any], side: dict[str, Any]) -> None:
        cores = len(SERVER_CORES)
        self.load(MIXED, 400 * cores, self.options.step_s)
        side["recall"] = self.check(known, truth, CHECKED_QUERIES)
        side["single"] = {of.name: self.load(of.name, of.rate * cores / 2, 2) for of in SINGLE}
        light = self.load(MIXED, 600 * cores, self.options.step_s)
        side["mixed"] = self.highest_rate(MIXED, cores / light["indexer_cpu_s"], P99_MS_MAX)


def serve(options: argparse.Namespace, group: str, truth: list[Any], measured: dict[str, Any]) -> None:
    world, all_queries = world_of(options.data, options.shards, options.namespaces, options.seed)
    known = [reads_of(world, *pair) for pair in zip(WORKLOADS, all_queries, strict=True)]
    with ExitStack() as stack:

        def start(name: str, roles: str, *flags: object) -> Indexer:
            flags = ("--roles", roles, "--listen-http", ANY_PORT, "--slow-query", 0, *flags)
            with on_cores(SERVER_CORES):
                return stack.enter_context(indexer(options.work, name, group, *flags, memory=options.memory))

        begun = time.monotonic()
        worker = start("worker", "gpu", "--gpu-backend", options.device)
        while worker.metric("gpu_vectors", "loaded") < options.shards or worker.metric(
            "gpu_vectors", "waiting"
        ):
            time.sleep(0.2)
        measured["worker"] = {
            "ready_s": time.monotonic() - begun,
            "cpu_s": worker.cpu_s(),
            "peak_rss_bytes": memory_bytes(worker, "VmHWM"),
        }
        note(f"worker: {json.dumps(measured['worker'])}")
        bench = Bench(options, group, start("indexer", "search"), worker)
        warm_up(bench.server, known)
        bench.measure_side(known, truth, measured.setdefault("off", {}))

        bench.set_pool("--hard-query-ms", 0)
        exact = [[read | {"recall": 1.0} for read in reads[:CHECKED_QUERIES]] for reads in known]
        measured["exact_results"] = bench.check(exact, truth, CHECKED_QUERIES // 3)
        measured["exact_on_cpu"] = bench.server.metric("hard_searches_total", "cpu")
        bench.set_pool()
        bench.measure_side(known, truth, measured.setdefault("on", {}))

        # A higher rate would overload the CPUs once the pool is gone.
        rate = measured["off"]["mixed"]["rate"]
        measured["budget_spent"] = bench.load(MIXED, rate, 6, lambda: bench.set_pool(daily_cap=0.001))
        bench.set_pool(daily_cap=9_000)
        measured["exact"] = bench.highest_rate(EXACT.name, options.exact_rate, EXACT_P99_MS_MAX)
        measured["worker_killed"] = bench.load(MIXED, rate, 6, lambda: os.kill(worker.pid, signal.SIGKILL))


def measure_gpu(options: argparse.Namespace, measured: dict[str, Any]) -> None:
    """Fills `measured`, so that a run that is stopped leaves its results so far."""
    options.work.mkdir(parents=True)
    measured |= {"shards": options.shards, "cores": len(SERVER_CORES), "generators": len(GENERATOR_CORES)}
    if options.tests:
        measured["tests"] = run_tests(options.tests)
    group = free_address()
    with ExitStack() as stack:
        if not options.kernel_only:
            stack.enter_context(metadata_group(options.scratch or options.work, group))
        truth = fill(options, group, measured)
        if not options.kernel_only:
            serve(options, group, truth, measured)


def failures_of(measured: dict[str, Any]) -> Iterator[str]:
    """Describes the results that make a run's rates invalid."""
    yield from (
        f"the tests failed: {tool}" for tool, passed in measured.get("tests", {}).items() if not passed
    )
    if measured["kernel"]["wrong"]:
        yield "the kernel missed some of the nearest rows"
    if "on" not in measured:
        return
    exact = [replace(workload, recall=1.0) for workload in WORKLOADS]
    checks = [(WORKLOADS, measured[side]["recall"]) for side in ("off", "on")]
    for workloads, results in (*checks, (exact, measured["exact_results"])):
        for workload in workloads:
            recall, wrong = (results[workload.name][key] for key in ("recall", "wrong"))
            if recall < workload.recall or wrong:
                yield f"{workload.name}: recall {recall:.4f} of {workload.recall}, {wrong:.0f} wrong results"
    if measured["exact_on_cpu"]:
        yield "some of the exact searches ran on the CPU"
    yield from (
        f"{name}: queries failed" for name in ("budget_spent", "worker_killed") if measured[name]["failed"]
    )
