#!/usr/bin/env python3
"""Measures the reference load on one server and on a small cluster, and projects the size and cost of a large
one. docs/capacity.md explains the model.

`measure`, `cluster` and `gpu` need Linux and numpy, and `gpu` also PyTorch; SILTSTONE_PROGRAM names the
binary. `plan` needs only what they printed.
"""

import argparse
import json
import os
import signal
import sys
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path[:0] = [str(HERE.parent / "scaling"), str(HERE.parent / "peers")]
# Two processes generate data, with one thread each.
os.environ["OMP_NUM_THREADS"] = os.environ["OPENBLAS_NUM_THREADS"] = "1"


def exit_after(seconds: int) -> None:
    for number in (signal.SIGALRM, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit("the run was stopped, or took longer than --timeout-s"))
    signal.alarm(seconds)


def run_gpu(options: argparse.Namespace) -> None:
    from gpu import failures_of, measure_gpu

    exit_after(options.timeout_s)
    measured: dict[str, Any] = {}
    try:
        measure_gpu(options, measured)
    finally:
        print(json.dumps(measured, indent=1))
    if failures := list(failures_of(measured)):
        sys.exit("\n".join(failures))


def run_measure(options: argparse.Namespace) -> None:
    from cluster import measure_cluster
    from measure import failures_of, measure

    exit_after(options.timeout_s)
    measured = (measure_cluster if options.is_cluster else measure)(options)
    print(json.dumps(measured, indent=1))
    if not options.is_cluster and (failures := list(failures_of(measured))):
        sys.exit("\n".join(failures))


def run_plan(options: argparse.Namespace) -> None:
    from plan import plan

    plan(options)


def add_measure_command(commands: Any, name: str, shards: int, step_s: int) -> argparse.ArgumentParser:
    command: argparse.ArgumentParser = commands.add_parser(
        name, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    command.set_defaults(run=run_measure, is_cluster=name == "cluster")
    shared = Path(os.environ.get("SILTSTONE_SHARED", HERE.parents[2] / "shared"))
    command.add_argument(
        "work", type=Path, help="a directory for the store; the import is skipped if it has a finished one"
    )
    command.add_argument(
        "--data", type=Path, default=shared / "data", help="the directory with the real vectors"
    )
    command.add_argument("--scratch", type=Path, help="a directory for temporary files, such as a tmpfs")
    command.add_argument("--shards", type=int, default=shards)
    command.add_argument("--namespaces", type=int, default=500)
    command.add_argument("--seed", type=int, default=1)
    command.add_argument("--step-s", type=int, default=step_s, help="the duration of each load")
    command.add_argument("--timeout-s", type=int, default=7_200)
    return command


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)
    command = add_measure_command(commands, "cluster", 3_000_000, 20)
    command.add_argument("--cores", type=float, default=0.5, help="the CPU limit of each indexer")
    command.add_argument("--memory", default="5GiB", help="the memory limit of each indexer")
    command = add_measure_command(commands, "gpu", 42_000_000, 3)
    command.set_defaults(run=run_gpu)
    command.add_argument("--batches", type=Path, required=True, help="the example gpu_batches")
    command.add_argument("--tests", type=Path, help="the integration tests of siltstone-vector, to run first")
    command.add_argument("--kernel-only", action="store_true", help="start no server")
    command.add_argument("--device", choices=["cuda", "cpu"], default="cuda", help="cpu tries the script")
    command.add_argument("--memory", default="32GiB", help="the limit of the indexer and of the worker")
    command.add_argument("--exact-rate", type=int, default=5_000, help="the first rate of exact searches")
    command = add_measure_command(commands, "measure", 42_000_000, 5)
    command.add_argument(
        "--memory",
        nargs="+",
        default=["4GiB", "22GiB"],
        help="the limits to measure; the last one also imports",
    )
    command.add_argument("--restarts", type=int, default=3, help="each load reports its median over these")
    command.add_argument(
        "--s3", action="store_true", help="also measure S3 with a disk cache; needs a new directory"
    )
    command.add_argument(
        "--no-arrivals",
        action="store_true",
        help="import no further shards, so that the store can be measured again",
    )
    command.add_argument(
        "--contention", action="store_true", help="count contended locks under the mixed load; needs root"
    )
    command = commands.add_parser("plan", formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    command.set_defaults(run=run_plan)
    command.add_argument("measured", type=Path, help="the output of measure, without --no-arrivals")
    command.add_argument("s3", type=Path, help="the output of measure --s3")
    command.add_argument("cluster", type=Path, help="the output of cluster")
    command.add_argument("--queries-per-s", type=int, default=12_500, help="day and night")
    command.add_argument("--utilization", type=float, default=0.5, help="of the cores")
    command.add_argument(
        "--retention-days", type=float, default=30, help="all shards are replaced in this time"
    )
    command.add_argument("--pod-cores", type=int, default=16, help="of an indexer")
    command.add_argument("--pod-memory-gib", type=int, default=96, help="of an indexer")
    command.add_argument(
        "--prices", type=Path, help="the output of siltstone cost --settings, in place of the built-in prices"
    )
    options = parser.parse_args()
    options.run(options)


if __name__ == "__main__":
    main()
