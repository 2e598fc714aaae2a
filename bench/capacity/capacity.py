#!/usr/bin/env python3
"""Sizes and prices a cluster from what one namespace takes of a real process. docs/guides/sizing.md explains the model.

`measure` needs Linux; SILTSTONE_PROGRAM names the program. `plan` needs only what `measure` printed.
"""

import argparse
import json
import math
import os
import random
import signal
import struct
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / "scaling"))
from scaling import ANY_PORT, Indexer, run, serving  # noqa: E402

GIB = 1 << 30
MONTH_HOURS = 730
MONTH_S = MONTH_HOURS * 3600
# Assumed cached copies of each entry. This holds for segments, but not for vector indexes: they are searched on the indexer that receives the
# query, and nothing routes queries by namespace, so every indexer needs all of them.
COPIES = 2
# A writer puts a batch twice a second, however little has come.
FLUSHES_PER_S = 2


def vectors(dimension: int) -> Iterator[bytes]:
    """Vectors of 16-bit floats around 200 centres, the same in every run."""
    rng = random.Random(1)
    centres = [int.from_bytes(struct.pack(f"<{dimension}e", *(rng.gauss(0, 1) for _ in range(dimension))), "little") for _ in range(200)]
    # The mantissa and the lowest bit of the exponent.
    noise = int.from_bytes(b"\xff\x07" * dimension, "little")
    while True:
        yield (rng.choice(centres) ^ (rng.getrandbits(16 * dimension) & noise)).to_bytes(2 * dimension, "little")


def write_material(folder: Path, entries: int, dimension: int) -> int:
    """The demo's logs in one namespace, a vector for each, and the queries. Gives the number of entries."""
    run("demo", "--once", "--lines", entries, "--listen", ANY_PORT, "--data", folder / "demo")
    with (folder / "demo" / f"sample-{entries}.ndjson").open() as sample:
        lines = [json.dumps(json.loads(line) | {"namespace": "bench"}) + "\n" for line in sample]
    (folder / "logs.ndjson").write_text("".join(lines))
    made = vectors(dimension)
    header = str({"descr": "<f2", "fortran_order": False, "shape": (len(lines), dimension)}).ljust(117).encode() + b"\n"
    (folder / "vectors.npy").write_bytes(b"\x93NUMPY\1\0" + struct.pack("<H", len(header)) + header + b"".join(next(made) for _ in lines))
    filters = ["", "severity>=warn"] * 100
    queries = (json.dumps({"query": query, "limit": 10, "vector": struct.unpack(f"<{dimension}e", next(made))}) for query in filters)
    (folder / "vector.ndjson").write_text("\n".join(queries))
    reads = [json.loads(line) for line in (HERE.parent / "scaling/reads.ndjson").read_text().splitlines() if line.startswith("{")]
    (folder / "text.ndjson").write_text("\n".join(json.dumps(read | {"namespaces": []}) for read in reads))
    return len(lines)


def counters(server: Indexer) -> dict[str, float]:
    return {"cpu_s": server.cpu_s(), "gets": server.metric("usage_get_requests_total"), "puts": server.metric("usage_put_requests_total")}


def used_since(server: Indexer, before: dict[str, float], count: int) -> dict[str, float]:
    return {name: (value - before[name]) / count for name, value in counters(server).items()}


def measure_queries(server: Indexer, reads: Path, options: argparse.Namespace) -> dict[str, float]:
    """What a query takes. The first steps warm the caches and find the rate that keeps the cores as busy as planned."""
    rate, cores = 20.0, len(os.sched_getaffinity(0))
    for seconds in (2, 2, 2, options.step_s):
        before = counters(server)
        flags = ["--server", server.grpc, "--reads", reads, "-n", "bench", "--rate", rate, "--steps", 1, "--step", f"{seconds}s", "-o", "json"]
        step = json.loads(run("load", *flags, check=False))["steps"][0]["reads"]
        if step["failed"]:
            sys.exit(step["first_error"])
        used = used_since(server, before, step["requests"])
        rate = min(rate * 20, cores * options.utilization / max(used["cpu_s"], 1e-5))
    return used | {"p99_ms": step["p99_ms"], "per_s": step["answered_per_s"], "utilization": step["answered_per_s"] * used["cpu_s"] / cores}


def measure(options: argparse.Namespace) -> None:
    for number in (signal.SIGALRM, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit("the run was stopped, or took longer than --timeout-s"))
    signal.alarm(options.timeout_s)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        entries = write_material(folder, options.entries, options.dimension)
        flags = ["--listen", ANY_PORT, "--listen-metrics", ANY_PORT, "--chunk-age-ms-max", 3000, "--seal-wait-ms-max", 1000]
        with serving("dev", "--data", folder / "data", *flags) as (pid, ready):
            addresses = dict(word.split("=") for word in ready.split() if "=" in word)
            server = Indexer(pid, addresses["grpc"], addresses["metrics"])
            before, cpu_s = counters(server), -1.0
            run("import", folder / "logs.ndjson", "--vectors", folder / "vectors.npy", "--server", server.grpc)

            # Until the jobs rest.
            while server.metric("live_rows") or server.metric("patterns_waiting") or server.cpu_s() - cpu_s > 0.1:
                cpu_s = server.cpu_s()
                time.sleep(2)
            status = json.loads(run("status", "-o", "json", "--server", server.grpc))
            entry = used_since(server, before, entries) | {"stored_bytes": status["stored_bytes"] / entries}
            entry["indexed_share"] = status["namespaces"][0]["vectors_indexed"] / entries
            text, vector = (measure_queries(server, reads, options) for reads in (folder / "text.ndjson", folder / "vector.ndjson"))
            entry["memory_bytes"] = server.metric("held_bytes") / entries
            prices = json.loads(run("cost", "--settings", "--server", server.grpc))["prices"]
    print(json.dumps({"entries": entries, "dimension": options.dimension, "entry": entry, "text": text, "vector": vector, "prices": prices}, indent=2))


def plan(options: argparse.Namespace) -> None:
    measured = json.loads(options.measured.read_text())
    prices = json.loads((options.prices or options.measured).read_text())["prices"]
    price = {name: float(value) for name, value in prices.items() if name not in ("source", "asOf")}
    entry, text, vector = (measured[name] for name in ("entry", "text", "vector"))
    searched = options.entries_per_query or measured["entries"]
    scale = max(1, searched / measured["entries"])
    query = {name: scale * (vector[name] * options.vector_share + text[name] * (1 - options.vector_share)) for name in ("cpu_s", "gets")}
    written_per_s = options.entries / (options.retention_days * 86400)
    utilization = min(text["utilization"], vector["utilization"])
    cores = (options.queries_per_s * query["cpu_s"] + written_per_s * entry["cpu_s"]) * options.cluster_overhead / utilization
    # Caches get half of a pod's memory.
    memory_gib = 2 * COPIES * options.entries * entry["memory_bytes"] / GIB
    pods = max(COPIES, math.ceil(cores / options.pod_cores), math.ceil(memory_gib / options.pod_memory_gib)) + 1
    stored_gib = options.entries * entry["stored_bytes"] / GIB
    # The measured process has no disk cache: each miss of its memory was a request.
    gets = MONTH_S * written_per_s * entry["gets"] + MONTH_S * options.queries_per_s * query["gets"] * options.disk_cache_misses
    puts = MONTH_S * (min(pods * FLUSHES_PER_S, written_per_s) + written_per_s * entry["puts"])

    def pod_month(pod_cores: float, gib: float, volume_gib: float) -> float:
        return MONTH_HOURS * (pod_cores * price["cpuCoreHour"] + gib * price["memoryGibHour"]) + volume_gib * price["volumeGibMonth"]

    indexer = pod_month(options.pod_cores, options.pod_memory_gib, COPIES * stored_gib / (pods - 1))
    rows = {
        f"{pods} indexers of {options.pod_cores} cores and {options.pod_memory_gib} GiB, with disk caches": pods * indexer,
        "3 metadata members of 1 core and 2 GiB": 3 * pod_month(1, 2, 10),
        f"{stored_gib:,.1f} GiB stored": stored_gib * price["storageGibMonth"],
        f"{puts / 1e6:,.1f} million PUT requests": puts / 1e3 * price["thousandPuts"],
        f"{gets / 1e6:,.1f} million GET requests": gets / 1e3 * price["thousandGets"],
    }
    p99_ms = max(text["p99_ms"], vector["p99_ms"])
    print(f"{options.entries:,} entries, {options.queries_per_s:,} queries a second over {searched:,} entries each")
    print(f"a query: {query['cpu_s'] * 1e3:.2f} ms of CPU; an entry: {entry['stored_bytes']:,.0f} bytes stored, {entry['memory_bytes']:,.0f} in memory")
    print(f"needed: {cores:,.0f} cores, {utilization:.0%} busy, and {memory_gib:,.0f} GiB of memory")
    print(f"p99 of one process that busy, over {measured['entries']:,} entries: {p99_ms:.0f} ms (bound: {options.p99_ms})\n")
    print("| | USD a month |\n|---|---|")
    for name, dollars in (rows | {"total": sum(map(round, rows.values()))}).items():
        print(f"| {name} | {round(dollars):,} |")
    print(f"\nprices: {prices['source']}, as of {prices['asOf']}")
    print("warning: this is an extrapolation from one process, not an established cost")
    if options.vector_share > 0:
        print(f"warning: memory is underestimated: the model assumes {COPIES} copies of each vector index, but every indexer needs them all")
    if p99_ms > options.p99_ms:
        sys.exit("the bound was missed: measure again with a lower --utilization")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)
    command = commands.add_parser("measure", formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    command.set_defaults(run=measure)
    command.add_argument("--entries", type=int, default=84_000, help="of the namespace")
    command.add_argument("--dimension", type=int, default=384, help="of its vectors")
    command.add_argument("--utilization", type=float, default=0.5, help="how busy queries keep the cores")
    command.add_argument("--step-s", type=int, default=10, help="how long each kind of query is measured")
    command.add_argument("--timeout-s", type=int, default=600, help="the run is given up after so long")
    command = commands.add_parser("plan", formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    command.set_defaults(run=plan)
    command.add_argument("measured", type=Path, help="what measure printed")
    command.add_argument("--entries", type=int, default=42_000_000, help="of the cluster")
    command.add_argument("--queries-per-s", type=int, default=12_500, help="day and night")
    command.add_argument("--p99-ms", type=int, default=420, help="the bound of latency")
    command.add_argument("--entries-per-query", type=int, help="in the namespaces of a query, if more than were measured")
    command.add_argument("--vector-share", type=float, default=0.5, help="of the queries; the others are by text")
    command.add_argument("--retention-days", type=float, default=30, help="all entries are written anew in this time")
    command.add_argument("--cluster-overhead", type=float, default=1.5, help="a factor on CPU time, for TLS and calls between indexers")
    command.add_argument("--disk-cache-misses", type=float, default=0.01, help="the share of queries' reads that reaches the object store")
    command.add_argument("--pod-cores", type=int, default=8, help="of an indexer")
    command.add_argument("--pod-memory-gib", type=int, default=16, help="of an indexer")
    command.add_argument("--prices", type=Path, help="what siltstone cost --settings prints, in place of the built-in prices")
    options = parser.parse_args()
    options.run(options)


if __name__ == "__main__":
    main()
