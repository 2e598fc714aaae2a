"""Imports generated log shards into a real server, and measures its queries through gRPC."""

import argparse
import json
import multiprocessing
import os
import random
import resource
import shutil
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from itertools import count, islice, zip_longest
from pathlib import Path
from typing import Any

import numpy as np
import page_cache
from contention import contended_locks
from scaling import ANY_PORT, ENVIRONMENT, Indexer, run, serving
from seaweed import CREDENTIALS, s3_server
from shard_vectors import HOUR_MS, HOURS, Floats, Shards, World, table_lines
from workloads import (
    GLOBAL_QUERIES,
    LIMIT,
    MIXED,
    MIXED_RATE,
    PROJECTED,
    SHARD_QUERIES,
    STARTING,
    WORKLOADS,
    Queries,
    Workload,
    add_block,
    best_of,
    no_results,
    queries_of,
    reads_of,
    versions_of,
)

Read = dict[str, Any]

# Allows for the 32-bit sums of the exact scan.
TOLERANCE = 1e-6
# The queries of each workload whose predicted time is read from `explain`.
EXPLAINED = 10
# A chunk is sealed at this size, or after a day.
CHUNK_ROWS = 2_048
# The unsealed shards of a namespace are imported in this many requests.
UNSEALED_TABLES = 128
# `siltstone load` repeats no query of a file that has this many lines for each request.
LINES_PER_REQUEST = 3
# A rate at which the disk keeps up with queries that miss the page cache.
COLD_RATE = 50


def note(text: str) -> None:
    print(f"{time.strftime('%H:%M:%S')} {text}", file=sys.stderr, flush=True)


@cache
def world_of(data: Path, shards: int, namespaces: int, seed: int) -> tuple[World, list[Queries]]:
    world = World(data, shards, namespaces, seed)
    shard_queries = list(world.shard_queries(SHARD_QUERIES))
    return world, [
        queries_of(world, workload, shard_queries[: GLOBAL_QUERIES if workload.is_global else None])
        for workload in WORKLOADS
    ]


def write_table(path: Path, shards: Shards) -> None:
    path.with_suffix(".ndjson").write_text("".join(table_lines(shards)))
    np.save(path.with_suffix(".npy"), shards.vectors)


def children_cpu_s() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def import_tables(
    options: argparse.Namespace, address: str, namespace: int, visit: Callable[[Shards], None]
) -> None:
    """Imports a namespace, and passes each block in its final version to `visit`."""
    world, _ = world_of(options.data, options.shards, options.namespaces, options.seed)
    with (
        tempfile.TemporaryDirectory(dir=options.scratch or options.work) as tables,
        tempfile.TemporaryDirectory(dir=options.scratch or options.work) as updates,
    ):
        for number in range(world.blocks(namespace)):
            block = world.block(namespace, number)
            for directory, shards in zip((tables, updates), versions_of(block), strict=True):
                if len(shards.vectors):
                    write_table(Path(directory, f"{namespace:03}-{number:04}"), shards)
            visit(block)
        run("import", "shards", tables, "--strict", "--server", address)
        if os.listdir(updates):
            run("import", "shards", updates, "--replace", "--strict", "--server", address)


def import_namespace(options: argparse.Namespace, address: str, namespace: int) -> tuple[list[Floats], float]:
    """Returns the best cosines of every query in this namespace, and the CPU time of the import client."""
    _, all_queries = world_of(options.data, options.shards, options.namespaces, options.seed)
    bests, before = [no_results(queries) for queries in all_queries], children_cpu_s()
    import_tables(options, address, namespace, lambda block: add_block(block, all_queries, bests))
    return bests, children_cpu_s() - before


@contextmanager
def server_of(options: argparse.Namespace, memory: str, store: list[str]) -> Iterator[Indexer]:
    flags = ["--listen", ANY_PORT, "--listen-metrics", ANY_PORT, "--slow-query", "0"]
    with serving("dev", "--data", options.work / "data", "--memory", memory, *flags, *store) as (pid, ready):
        addresses = dict(word.split("=") for word in ready.split() if "=" in word)
        yield Indexer(pid, addresses["grpc"], addresses["metrics"])


def memory_bytes(server: Indexer, name: str) -> int:
    return next(
        int(line.split()[1]) << 10
        for line in Path(f"/proc/{server.pid}/status").read_text().splitlines()
        if line.startswith(name)
    )


def counters(server: Indexer) -> dict[str, float]:
    return {
        "cpu_s": server.cpu_s(),
        "gets": server.metric("usage_get_requests_total"),
        "query_gets": server.metric("usage_get_requests_total", 'work="query"'),
        "puts": server.metric("usage_put_requests_total"),
    }


def used_since(server: Indexer, before: dict[str, float], divisor: int = 1) -> dict[str, float]:
    return {name: (value - before[name]) / divisor for name, value in counters(server).items()}


def wait_until_idle(server: Indexer) -> None:
    cpu_s = -1.0
    while server.cpu_s() - cpu_s > 0.1:
        cpu_s = server.cpu_s()
        time.sleep(1)


def status_of(server: Indexer) -> Any:
    return json.loads(run("status", "-o", "json", "--server", server.grpc))


def import_all(options: argparse.Namespace, server: Indexer) -> dict[str, Any]:
    """The elapsed time includes generating the shards and scanning them for the exact results, on the same
    cores.
    """
    started, before = time.monotonic(), counters(server)
    # Forked workers inherit the result of `world_of` instead of computing it during the measurement.
    with ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool:
        parts = [
            pool.submit(import_namespace, options, server.grpc, namespace)
            for namespace in range(options.namespaces)
        ]
        results = []
        for number, part in enumerate(parts):
            results.append(part.result())
            if number & (number + 1) == 0:
                note(f"imported {number + 1} namespaces")
    # Small requests stay unsealed, and are scanned.
    while (
        sum(namespace["vectors_indexed"] for namespace in status_of(server)["namespaces"])
        + server.metric("live_rows")
        < options.shards
    ):
        time.sleep(0.5)
    elapsed_s = time.monotonic() - started
    wait_until_idle(server)
    truth = [best_of(*bests).tolist() for bests in zip(*(bests for bests, _ in results), strict=True)]
    measured = {
        "elapsed_s": elapsed_s,
        "client_cpu_s": sum(cpu_s for _, cpu_s in results),
        "peak_rss_bytes": memory_bytes(server, "VmHWM"),
    }
    return (
        measured
        | used_since(server, before)
        | {"stored_bytes": status_of(server)["stored_bytes"], "truth": truth}
    )


def run_read(server: Indexer, command: str, read: Read, *flags: object) -> str:
    with tempfile.NamedTemporaryFile("w") as vector:
        json.dump(read["vector"], vector)
        vector.flush()
        scope = [f"--namespace={name}" for name in read["namespaces"]] + [
            f"--{key}={read[key]}" for key in ("since", "until") if key in read
        ]
        return run(
            command,
            read["query"],
            *scope,
            "--vector",
            vector.name,
            "--recall",
            read["recall"],
            "--server",
            server.grpc,
            *flags,
        )


def recall_of(server: Indexer, reads: list[Read], truth: list[list[float]]) -> dict[str, float]:
    """A row is a hit if it is as near as the tenth true one. A result is wrong if a row is nearer than the
    true one of its rank, which shows an ignored filter or a replaced row.
    """

    def check(read: Read, best: list[float]) -> tuple[float, bool]:
        rows = run_read(server, "search", read, "-l", LIMIT, "-o", "json").splitlines()
        found = np.array([1 - json.loads(row)["distance"] for row in rows])
        is_wrong = any(found > np.array(best[::-1][: len(found)]) + 10 * TOLERANCE)
        best = [cosine for cosine in best if cosine > -2]
        return (np.sum(found >= best[0] - TOLERANCE) / len(best) if best else 1.0), is_wrong

    with ThreadPoolExecutor((os.cpu_count() or 1) + 1) as pool:
        recalls, wrong = np.array(list(pool.map(check, reads, truth))).T
    return {"recall": recalls.mean(), "share_below_7_of_10": (recalls < 0.7).mean(), "wrong": wrong.sum()}


def load(
    options: argparse.Namespace, server: Indexer, reads: list[Read], rate: float, seconds: int
) -> dict[str, float]:
    path, before = options.work / "reads.ndjson", counters(server)
    path.write_text("\n".join(map(json.dumps, reads)))
    flags = [
        "--server",
        server.grpc,
        "--reads",
        path,
        "--rate",
        rate,
        "--steps",
        1,
        "--step",
        f"{seconds}s",
        "--timeout",
        "60s",
        "-o",
        "json",
    ]
    device_reads = page_cache.device_reads(options.work)
    # Serving the other counters is not a query cost.
    before["cpu_s"] = server.cpu_s()
    step = json.loads(run("load", *flags, check=False))["steps"][0]["reads"]
    return used_since(server, before, step["requests"] - step["failed"]) | {
        "rate": rate,
        "device_reads": (page_cache.device_reads(options.work) - device_reads) / step["requests"],
        "p99_ms": step["p99_ms"],
        "failed": step["failed"],
    }


@contextmanager
def arriving_shards(
    options: argparse.Namespace, world: World, server: Indexer, per_s: int
) -> Iterator[Future[None]]:
    """Imports a table each second, into the ten largest namespaces in turn. The future ends with the block,
    or with the first error.
    """
    stop, rng = threading.Event(), np.random.default_rng()

    def send() -> None:
        for number in count():
            due, table = time.monotonic() + 1, options.work / "arriving"
            write_table(
                table,
                world.draw(number % min(10, options.namespaces), np.full(per_s, HOURS * HOUR_MS - 1), rng),
            )
            run("import", "shards", table.with_suffix(".ndjson"), "--strict", "--server", server.grpc)
            if stop.wait(due - time.monotonic()):
                return

    with ThreadPoolExecutor(1) as pool:
        try:
            yield pool.submit(send)
        finally:
            stop.set()


def import_unsealed(options: argparse.Namespace, world: World, server: Indexer) -> None:
    """Imports the shards that are unsealed on average when all arrive evenly: half a chunk or half a day."""
    rng = np.random.default_rng(options.seed)
    lines: list[str] = []
    parts = []
    for namespace, size in enumerate(world.sizes):
        rows = max(1, min(CHUNK_ROWS, size * 24 // HOURS) // 2)
        shards = world.draw(namespace, HOURS * HOUR_MS - 1 - np.arange(rows), rng)
        lines += table_lines(shards)
        parts.append(shards.vectors)
    vectors = np.vstack(parts)
    with tempfile.TemporaryDirectory(dir=options.work) as tables:
        for number in range(min(UNSEALED_TABLES, len(lines))):
            Path(tables, f"{number}.ndjson").write_text("".join(lines[number::UNSEALED_TABLES]))
            np.save(Path(tables, f"{number}.npy"), vectors[number::UNSEALED_TABLES])
        run("import", "shards", tables, "--strict", "--server", server.grpc)
    wait_until_idle(server)


def warm_up(server: Indexer, reads: list[list[Read]]) -> None:
    """Lets the server open its indexes, load what fits and build the shared routers."""
    for workload, of_workload in zip(WORKLOADS, reads, strict=True):
        if workload.is_global and workload.share:
            for read in of_workload[:100]:
                run_read(server, "search", read, "-l", LIMIT)
    # A large namespace has its own router, and the server builds one at a time.
    for first in range(0, 150, 30):
        wait_until_idle(server)
        for read in reads[0][first : first + 30]:
            run_read(server, "search", read, "-l", LIMIT)
    wait_until_idle(server)


def wait_for_pattern_check(server: Indexer) -> None:
    """After a start, the embed job reads every segment's patterns once. This is not a query cost."""
    gets = -1.0
    while gets != (gets := server.metric("usage_get_requests_total", 'work="embed"')):
        # A status request ends the job's pauses.
        status_of(server)
        time.sleep(2)


def unseen_reads(world: World, seconds: int, is_mixed_only: bool = False) -> dict[str, list[Read]]:
    """Returns the queries of each load, and of the mixed one. No shard is a query twice."""
    unseen = world.shard_queries(1 << 30, first=SHARD_QUERIES)

    def reads(workload: Workload, rate: float) -> list[Read]:
        shards = list(islice(unseen, round(rate / 2 * seconds * LINES_PER_REQUEST)))
        return reads_of(world, workload, queries_of(world, workload, shards))

    def mixed_reads() -> list[Read]:
        parts = (reads(workload, MIXED_RATE * workload.share) for workload in WORKLOADS if workload.share)
        mixed = [read for part in parts for read in part]
        random.Random(1).shuffle(mixed)
        return mixed

    mixed = {MIXED: mixed_reads()}
    if is_mixed_only:
        return mixed
    single = {workload.name: reads(workload, workload.rate) for workload in WORKLOADS}
    return {STARTING: mixed_reads()} | single | mixed


def summary_of(runs: list[dict[str, float]]) -> dict[str, float]:
    """Returns the run with the median CPU time, but the worst latency and all failures."""
    median = sorted(runs, key=lambda one: one["cpu_s"])[len(runs) // 2]
    return median | {
        "p99_ms": max(one["p99_ms"] for one in runs),
        "failed": sum(one["failed"] for one in runs),
    }


def measure_queries(
    options: argparse.Namespace, memory: str, store: list[str], truth: list[Any]
) -> Generator[None, None, dict[str, Any]]:
    """One server warms the page cache with the queries, and every later one gets each of them once. Yields
    after the first server, and after each later load.
    """
    world, all_queries = world_of(options.data, options.shards, options.namespaces, options.seed)
    known = [
        reads_of(world, workload, queries) for workload, queries in zip(WORKLOADS, all_queries, strict=True)
    ]
    unseen = unseen_reads(world, options.step_s)
    results: dict[str, dict[str, Any]] = {MIXED: {}, STARTING: {}}
    rates = {workload.name: workload.rate / 2 for workload in WORKLOADS}
    rates[MIXED] = rates[STARTING] = MIXED_RATE / 2
    data, pages = options.work / "data", {}
    shutil.rmtree(data / "cache", ignore_errors=True)
    with server_of(options, memory, store) as server:
        warm_up(server, known)
        wait_for_pattern_check(server)
        page_cache.evict(data)
        for workload, reads, best in zip(WORKLOADS, known, truth, strict=True):
            plans = [run_read(server, "explain", read) for read in reads[:EXPLAINED]]
            predicted_ms = [float(plan.partition("take about ")[2].split()[0]) for plan in plans]
            results[workload.name] = recall_of(server, reads, best) | {"predicted_ms": predicted_ms}
        for name, reads in unseen.items():
            # Half of the target, unless that would need more than one core. The first run is cold.
            cpu_s = min(load(options, server, reads, rates[name] / 5, 1)["cpu_s"] for _ in range(2))
            rates[name] = min(rates[name], 1 / max(cpu_s, 1e-4))
        # This server now has the footers of packs in memory, so the loads do not read them.
        footers = page_cache.resident(data)
        for name, reads in unseen.items():
            page_cache.evict(data)
            load(options, server, reads, rates[name], options.step_s)
            pages[name] = page_cache.resident(data)
        first_gets = counters(server)["gets"]
    measured: dict[str, Any] = {"warm_up_s": 0.0, "gets": first_gets, "workloads": results}
    yield
    for restart in range(options.restarts):
        started = time.monotonic()
        with server_of(options, memory, store) as server:
            warm_up(server, known)
            measured["warm_up_s"] = max(measured["warm_up_s"], time.monotonic() - started)
            page_cache.read(footers)
            for name, reads in unseen.items():
                page_cache.read(pages[name])
                runs = results[name].setdefault("runs", [])
                runs.append(load(options, server, reads, rates[name], options.step_s))
                results[name]["once"] = summary_of(runs)
                note(f"{name}: recall {results[name].get('recall')}, {json.dumps(runs[-1])}")
                if name == STARTING:
                    wait_for_pattern_check(server)
                yield
            if restart < options.restarts - 1:
                continue
            if options.contention:
                # Queries overlap only if they need more than one core.
                rate = round(1.2 / results[MIXED]["once"]["cpu_s"])
                load(options, server, unseen[MIXED], rate, options.step_s)
                with contended_locks(server.pid) as counts:
                    failed = load(options, server, unseen[MIXED], rate, options.step_s)["failed"]
                queries = rate * options.step_s - failed
                measured["contended_per_query"] = {kind: count / queries for kind, count in counts.items()}
            page_cache.evict(data)
            cold = load(options, server, unseen[WORKLOADS[0].name], COLD_RATE, options.step_s)
            measured["cold_device_reads"] = cold["device_reads"]
            # Last, because new shards change the exact results.
            if memory == options.memory[-1] and not options.no_arrivals:
                import_unsealed(options, world, server)
                measured["unsealed_shards"] = server.metric("live_rows")
                per_s = max(1, options.shards // (HOURS * 3600))
                with arriving_shards(options, world, server, per_s) as sending:
                    for name in PROJECTED:
                        step = partial(load, options, server, unseen[name], rates[name], options.step_s)
                        step()
                        results[name]["arriving"] = summary_of([step() for _ in range(options.restarts)])
                sending.result()
            measured["peak_rss_bytes"] = memory_bytes(server, "VmHWM")
            measured["prices"] = json.loads(run("cost", "--settings", "--server", server.grpc))["prices"]
    return measured


def measure_store(options: argparse.Namespace, store: list[str], measured: dict[str, Any]) -> Generator[None]:
    """Fills `measured`, and yields after each load."""
    options.work.mkdir(exist_ok=True)
    imported = options.work / "import.json"
    if not imported.exists():
        with server_of(options, options.memory[-1], store) as server:
            imported.write_text(json.dumps(import_all(options, server)))
    result = json.loads(imported.read_text())
    truth = result.pop("truth")
    measured |= {"shards": options.shards, "namespaces": options.namespaces, "import": result, "memory": {}}
    note(f"import: {json.dumps(result)}")
    for memory in options.memory:
        measured["memory"][memory] = yield from measure_queries(options, memory, store, truth)
        measured["prices"] = measured["memory"][memory].pop("prices")


def measure(options: argparse.Namespace) -> dict[str, Any]:
    """The loads of two stores are interleaved, because the machine's speed varies more than theirs."""
    options.work.mkdir(parents=True, exist_ok=True)
    measured: dict[str, Any] = {}
    with ExitStack() as stack:
        turns = [measure_store(options, [], measured)]
        if options.s3:
            ENVIRONMENT.update(CREDENTIALS)
            of_s3 = argparse.Namespace(**vars(options) | {"work": options.work / "on-s3"})
            store = ["--store", stack.enter_context(s3_server(options.work / "s3")), "--cache-bytes", "16GiB"]
            turns.append(measure_store(of_s3, store, measured.setdefault("s3", {})))
        for turn in turns:
            stack.callback(turn.close)
        list(zip_longest(*turns))
    return measured


def failures_of(measured: dict[str, Any]) -> Iterator[str]:
    """Describes the results that make a run's rates invalid."""
    if "s3" in measured:
        yield from (f"S3, {failure}" for failure in failures_of(measured["s3"]))
    for memory, of_memory in measured["memory"].items():
        results = of_memory["workloads"]
        for workload in WORKLOADS:
            recall, wrong = (results[workload.name][key] for key in ("recall", "wrong"))
            if recall < workload.recall or wrong:
                yield f"{memory}, {workload.name}: recall {recall:.4f}, {wrong:.0f} wrong results"
        for name, result in results.items():
            if failed := sum(result[key]["failed"] for key in ("once", "arriving") if key in result):
                yield f"{memory}, {name}: {failed} queries failed"
