"""Prints the measured results as tables, and projects the monthly cost of a cluster from them."""

import argparse
import json
import math
import statistics
from typing import Any

from workloads import MIXED, PROJECTED, WORKLOADS

GIB = 1 << 30
MONTH_HOURS = 730
MONTH_S = MONTH_HOURS * 3600
PODS_MIN = 3
# A writer uploads at most two batches a second.
FLUSHES_PER_S = 2
# Each replacement of a pod reads the whole store into its disk cache again.
REPLACEMENTS_PER_MONTH = 4


def print_workloads(memory: str, measured: dict[str, Any]) -> None:
    print(
        f"\n`--memory {memory}`: peak RSS {measured['peak_rss_bytes'] / 1e9:.1f} GB, "
        f"warm after {measured['warm_up_s']:.0f} s, "
        f"{measured['cold_device_reads']:.1f} device reads when cold\n"
    )
    print(
        "| Queries | Recall | Per CPU second | Sent per second | p99, ms | Failed |\n|---" + "|--:" * 5 + "|"
    )
    for name, result in measured["workloads"].items():
        recall = f"{result['recall']:.3f}" if "recall" in result else ""
        recall += f", **{result['wrong']:.0f} wrong results**" if result.get("wrong") else ""
        for key, suffix in (("once", ""), ("arriving", ", while shards arrive")):
            if load := result.get(key):
                print(
                    f"| {name.capitalize()}{suffix} | {recall} | {1 / load['cpu_s']:,.0f} "
                    f"| {load['rate']:.0f} | {load['p99_ms']:.0f} | {load['failed']} |"
                )


def hard_share(workloads: dict[str, Any], threshold_ms: float) -> float:
    predicted = ((workload.share, workloads[workload.name]["predicted_ms"]) for workload in WORKLOADS)
    return sum(share * sum(ms >= threshold_ms for ms in times) / len(times) for share, times in predicted)


def monthly_cost(
    options: argparse.Namespace, measured: dict[str, Any], s3: dict[str, Any], query_cpu_s: float
) -> dict[str, float]:
    prices = json.loads(options.prices.read_text())["prices"] if options.prices else measured["prices"]
    price = {name: float(value) for name, value in prices.items() if name not in ("source", "asOf")}
    shards, of_s3, stored_gib = (
        measured["shards"],
        list(s3["memory"].values())[-1],
        measured["import"]["stored_bytes"] / GIB,
    )
    written_per_s = shards / (options.retention_days * 86_400)
    cores = options.queries_per_s * query_cpu_s + written_per_s * measured["import"]["cpu_s"] / shards
    pods = max(PODS_MIN, math.ceil(cores / options.utilization / options.pod_cores))
    gets = (
        MONTH_S * written_per_s * s3["import"]["gets"] / s3["shards"]
        + pods * REPLACEMENTS_PER_MONTH * of_s3["gets"] * shards / s3["shards"]
    )
    gets += MONTH_S * options.queries_per_s * of_s3["workloads"][MIXED]["once"]["query_gets"]
    puts = MONTH_S * (
        min(pods * FLUSHES_PER_S, written_per_s) + written_per_s * s3["import"]["puts"] / s3["shards"]
    )

    def pod_month(pod_cores: float, memory_gib: float, volume_gib: float) -> float:
        return (
            MONTH_HOURS * (pod_cores * price["cpuCoreHour"] + memory_gib * price["memoryGibHour"])
            + volume_gib * price["volumeGibMonth"]
        )

    return {
        f"{pods} indexers, with {cores:.0f} busy cores": pods
        * pod_month(options.pod_cores, options.pod_memory_gib, 1.25 * stored_gib),
        "3 metadata members of 1 core and 2 GiB": 3 * pod_month(1, 2, 10),
        f"{stored_gib:,.0f} GiB stored": stored_gib * price["storageGibMonth"],
        f"{puts / 1e6:,.1f} million PUT requests": puts / 1e3 * price["thousandPuts"],
        f"{gets / 1e6:,.1f} million GET requests": gets / 1e3 * price["thousandGets"],
    }


def s3_ratios(small: dict[str, Any]) -> dict[str, float]:
    """Returns each load's CPU time on S3 relative to the directory's, as a geometric mean over restarts."""
    directory, s3 = (list(store["memory"].values())[-1]["workloads"] for store in (small, small["s3"]))
    return {
        name: statistics.geometric_mean(
            remote["cpu_s"] / local["cpu_s"]
            for remote, local in zip(s3[name]["runs"], result["runs"], strict=True)
        )
        for name, result in directory.items()
    }


def plan(options: argparse.Namespace) -> None:
    paths = (options.measured, options.s3, options.cluster)
    measured, small, cluster = (json.loads(path.read_text()) for path in paths)
    print(f"measured: import of {measured['shards']:,} shards: {json.dumps(measured['import'])}")
    for memory, of_memory in measured["memory"].items():
        print_workloads(memory, of_memory)
    workloads = list(measured["memory"].values())[-1]["workloads"]
    print(
        "\nhard queries in the mixed load: "
        f"{', '.join(f'{hard_share(workloads, ms):.1%} at {ms} ms' for ms in (50, 10, 1))}"
    )
    ratios = s3_ratios(small)
    print("CPU time on S3:", ", ".join(f"{ratio:.2f} for {name}" for name, ratio in ratios.items()))
    s3_factor = statistics.geometric_mean(ratios.values())
    cluster_factor = cluster["best"]["cpu_s"] / cluster["alone"]["cpu_s"]
    print(f"CPU time compared with one server on a directory: {s3_factor=:.2f}, {cluster_factor=:.2f}")
    for name in PROJECTED:
        cpu_s = max(workloads[name][key]["cpu_s"] for key in ("once", "arriving"))
        # One load's ratio may be low by chance.
        cpu_s *= max(1.0, s3_factor, ratios[name]) * max(1.0, cluster_factor)
        rows = monthly_cost(options, measured, small["s3"], cpu_s)
        print(
            f"\nprojected: {options.queries_per_s:,} queries a second of {name}, "
            f"at {cpu_s * 1e3:.2f} ms of CPU each\n"
        )
        print("| | USD a month |\n|---|--:|")
        for row, dollars in (rows | {"Total": sum(map(round, rows.values()))}).items():
            print(f"| {row} | {round(dollars):,} |")
