"""The queries of the reference load, and their exact results."""

from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray
from shard_vectors import HOUR_MS, HOURS, START_MS, Floats, Shards, World, unit

LIMIT = 10
# The queries of each workload whose recall is measured. One over all namespaces costs a scan of all shards.
SHARD_QUERIES = 1_000
GLOBAL_QUERIES = 300
# Every Nth shard is imported with another vector first, and then replaced.
REPLACED_EVERY = 100
DAY_MS = 24 * HOUR_MS


@dataclass(frozen=True)
class Workload:
    name: str
    kind: str
    recall: float
    # The target in queries per CPU second. The load is sent at half of it.
    rate: int
    # Its part of the mixed load.
    share: float
    is_global: bool = False
    # 0 selects the query's own deployment, 1 the next smaller one.
    deployment: int | None = None
    # The length of its time range, or 0.
    days: int = 0


WORKLOADS = [
    Workload("shards, one namespace", "shard", 0.99, 1400, 0.48),
    Workload("shards, own deployment", "shard", 0.99, 1100, 0.10, deployment=0),
    Workload("shards, other deployment", "shard", 0.99, 1100, 0.05, deployment=1),
    Workload("shards, one day", "shard", 0.99, 1100, 0.10, days=1),
    Workload("shards, other deployment and day", "shard", 0.99, 1100, 0.05, deployment=1, days=1),
    Workload("shards, all namespaces", "shard", 0.98, 300, 0.10, is_global=True),
    Workload("lines, one namespace", "line", 0.98, 800, 0.04),
    Workload("questions, one namespace", "question", 0.97, 400, 0.05),
    Workload("questions, all namespaces", "question", 0.95, 40, 0.01, is_global=True),
    Workload("shards, 29 days", "shard", 0.99, 1100, 0, days=29),
    Workload("shards, all namespaces, one day", "shard", 0.98, 200, 0.02, is_global=True, days=1),
]

MIXED = "the mixed load"
# Its target in queries per CPU second.
MIXED_RATE = 667
STARTING = "the mixed load, first after a start"
PROJECTED = (MIXED, next(workload.name for workload in WORKLOADS if workload.is_global))


@dataclass(frozen=True)
class Queries:
    """Lines and questions repeat, each time in the namespace of another shard, which is chosen by size."""

    vectors: Floats
    namespace: NDArray[np.int64]
    deployment: NDArray[np.int64]
    start_ms: NDArray[np.int64]


def name_of(namespace: int) -> str:
    return f"ns-{namespace:03}"


def queries_of(world: World, workload: Workload, shards: list[Shards]) -> Queries:
    real = {"line": "heldout-real", "question": "question"}.get(workload.kind)
    vectors = (
        np.resize(world.real_queries(real), (len(shards), world.lines.shape[1]))
        if real
        else np.vstack([shard.vectors for shard in shards])
    )
    deployments = [
        (shard.deployment[0] + (workload.deployment or 0)) % len(world.deployments(shard.namespace).shares)
        for shard in shards
    ]
    last_start_ms = START_MS + HOURS * HOUR_MS - workload.days * DAY_MS
    starts_ms = [min(shard.time_ms[0], last_start_ms) // 1000 * 1000 for shard in shards]
    return Queries(
        unit(vectors.astype(np.float32)),
        np.array([shard.namespace for shard in shards]),
        np.array(deployments),
        np.array(starts_ms),
    )


def reads_of(world: World, workload: Workload, queries: Queries) -> list[dict[str, Any]]:
    """Returns the lines of a file for `siltstone load`."""
    everywhere, reads = [name_of(namespace) for namespace in range(len(world.sizes))], []
    for vector, namespace, deployment, start_ms in zip(
        queries.vectors, queries.namespace, queries.deployment, queries.start_ms, strict=True
    ):
        read = {
            "vector": [float(f"{value:.9g}") for value in vector],
            "limit": LIMIT,
            "recall": workload.recall,
        }
        read["namespaces"] = everywhere if workload.is_global else [name_of(namespace)]
        read["query"] = "*" if workload.deployment is None else f"deployment:app-{deployment:03}"
        if workload.days:
            read["since"], read["until"] = (
                f"{np.datetime64(int(ms), 'ms')}Z" for ms in (start_ms, start_ms + workload.days * DAY_MS)
            )
        reads.append(read)
    return reads


def versions_of(block: Shards) -> tuple[Shards, Shards]:
    """Returns a block as it is first imported, and the shards that then replace some of its rows.

    A replaced row has the vector of another one, mostly of its deployment.
    """
    rows = np.arange(REPLACED_EVERY // 2, len(block.vectors), REPLACED_EVERY)
    by_deployment = rows[np.argsort(block.deployment[rows], kind="stable")]
    vectors = block.vectors.copy()
    vectors[by_deployment] = block.vectors[np.roll(by_deployment, 1)]
    return replace(block, vectors=vectors), Shards(
        block.namespace,
        block.deployment[rows],
        block.pod[rows],
        block.time_ms[rows],
        block.quiet[rows],
        block.vectors[rows],
    )


def best_of(*cosines: Floats) -> Floats:
    """Merges rows of cosines into the best of each row, in ascending order."""
    merged = np.hstack(cosines)
    return np.sort(np.partition(merged, -LIMIT, axis=1)[:, -LIMIT:], axis=1)


def no_results(queries: Queries) -> Floats:
    return np.full((len(queries.vectors), LIMIT), -np.inf, np.float32)


def add_block(block: Shards, all_queries: list[Queries], bests: list[Floats]) -> None:
    """Compares every vector of a block with the queries of every workload, and updates their best cosines."""
    vectors = block.vectors.astype(np.float32)
    vectors /= np.sqrt(np.einsum("ij,ij->i", vectors, vectors))[:, None]
    for workload, queries, best in zip(WORKLOADS, all_queries, bests, strict=True):
        selected = np.flatnonzero((queries.namespace == block.namespace) | workload.is_global)
        for query, cosines in zip(selected, queries.vectors[selected] @ vectors.T, strict=True):
            matches = cosines > best[query, 0]
            if workload.deployment is not None:
                matches &= block.deployment == queries.deployment[query]
            if workload.days:
                start_ms = queries.start_ms[query]
                matches &= (block.time_ms >= start_ms) & (block.time_ms < start_ms + workload.days * DAY_MS)
            best[query] = best_of(best[query][None], cosines[matches][None])[0]
