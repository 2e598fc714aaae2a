"""Holds all shards on the GPU twice, in PyTorch and in the pool's table, to compute exact results and to
compare the two.
"""

import json
import statistics
import subprocess
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import torch  # type: ignore[import-not-found]  # Only a machine with a GPU has it.
from shard_vectors import Halves
from workloads import DAY_MS, LIMIT, WORKLOADS, Queries

BATCH = 128
# The scores of all rows would not fit on most devices, so PyTorch gets the best of these steps.
TORCH_STEP_ROWS = (1 << 18, 1 << 20, 1 << 23)
TORCH_BATCHES = 3
# Allows for the 32-bit sums of the exact scan.
TOLERANCE = 1e-6


class ExactScan:
    """The best cosines of the queries of all workloads."""

    def __init__(self, all_queries: list[Queries], device: str) -> None:
        def column(of: Callable[[Any, Queries], Any]) -> torch.Tensor:
            pairs = zip(WORKLOADS, all_queries, strict=True)
            parts = [of(workload, queries) + 0 * queries.namespace for workload, queries in pairs]
            return torch.from_numpy(np.concatenate(parts)).to(device)

        self.sizes = [len(queries.vectors) for queries in all_queries]
        self.vectors = torch.from_numpy(np.vstack([queries.vectors for queries in all_queries])).to(device)
        self.namespace = column(lambda of, queries: -1 if of.is_global else queries.namespace)
        self.deployment = column(lambda of, queries: -1 if of.deployment is None else queries.deployment)
        self.start_ms = column(lambda of, queries: queries.start_ms if of.days else 0)
        self.end_ms = column(lambda of, queries: queries.start_ms + of.days * DAY_MS if of.days else 1 << 62)
        self.best = torch.full((len(self.vectors), LIMIT), -torch.inf, device=device)

    def add(self, vectors: torch.Tensor, namespace: int, deployment: torch.Tensor, ms: torch.Tensor) -> None:
        own = torch.nonzero((self.namespace == namespace) | (self.namespace < 0))[:, 0]
        cosines = self.vectors[own] @ torch.nn.functional.normalize(vectors.float()).T
        wanted = self.deployment[own, None]
        matches = (wanted < 0) | (wanted == deployment)
        matches &= (self.start_ms[own, None] <= ms) & (ms < self.end_ms[own, None])
        merged = torch.hstack([self.best[own], cosines.masked_fill(~matches, -torch.inf)])
        self.best[own] = merged.topk(LIMIT).values

    def truth(self) -> list[list[list[float]]]:
        """Returns the cosines of each workload's queries in ascending order."""
        return [part.flip(1).tolist() for part in self.best.split(self.sizes)]


class Tables:
    """All shards, in PyTorch and in a `gpu_batches` process."""

    def __init__(self, program: Path, device: str, shards: int, all_queries: list[Queries]) -> None:
        self.process = subprocess.Popen(
            [program, device], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1
        )
        self.exact = ExactScan(all_queries, device)
        self.vectors = torch.empty((shards, self.exact.vectors.shape[1]), dtype=torch.half, device=device)
        self.starts = [0]

    def send(self, command: str) -> None:
        print(command, file=self.process.stdin)

    def receive(self) -> Any:
        assert self.process.stdout
        return json.loads(self.process.stdout.readline())

    def add(self, path: Path) -> None:
        """Adds a block from its vectors and, next to them, its tags."""
        self.send(f"add {path.with_suffix('.npy')}")
        block = torch.from_numpy(np.load(path.with_suffix(".npy")))
        rows = self.vectors[self.starts[-1] : self.starts[-1] + len(block)].copy_(block)
        self.starts.append(self.starts[-1] + len(block))
        with np.load(path.with_suffix(".npz")) as tags:
            deployment, ms = (torch.from_numpy(tags[name]).to(rows.device) for name in ("deployment", "ms"))
            self.exact.add(rows, int(tags["namespace"]), deployment, ms)
        self.receive()

    def torch_top(self, queries: torch.Tensor, step_rows: int) -> torch.Tensor:
        tops = [(queries @ part.T).topk(LIMIT) for part in self.vectors.split(step_rows)]
        rows = torch.hstack([top.indices + at * step_rows for at, top in enumerate(tops)])
        return rows.gather(1, torch.hstack([top.values for top in tops]).topk(LIMIT).indices).cpu()

    def torch_ms(self, queries: torch.Tensor, step_rows: int) -> float:
        times_ms = []
        for batch in queries.split(BATCH)[: TORCH_BATCHES + 1]:
            begun = time.perf_counter()
            self.torch_top(batch, step_rows)
            times_ms.append((time.perf_counter() - begun) * 1e3)
        return statistics.median(times_ms[1:])

    def is_exact(self, query: torch.Tensor, candidates: list[list[int]], best: list[float]) -> bool:
        rows = self.vectors[[self.starts[part] + row for part, row in candidates]]
        unit = partial(torch.nn.functional.normalize, dim=-1)
        found = (unit(rows.double()) @ unit(query.double())).topk(LIMIT).values.flip(0).cpu().numpy()
        return bool(np.allclose(found, best, rtol=0, atol=TOLERANCE))

    def compare(self, path: Path, vectors: Halves, truth: list[list[float]]) -> dict[str, Any]:
        """Both times are wall time from the queries to the rows in main memory. `truth` is that of the first
        vectors.
        """
        queries = torch.from_numpy(vectors).to(self.vectors.device)
        pass_ms = {}
        for count in (1, 32, 64, BATCH):
            np.save(path, vectors if count > 1 else vectors[:32])
            self.send(f"search {path} {count}")
            found = self.receive()
            pass_ms[count] = statistics.median(found["pass_ms"])
        checks = zip(queries, found["candidates"], truth, strict=False)
        return {
            "pass_ms": pass_ms,
            "torch_ms": {rows: self.torch_ms(queries, rows) for rows in TORCH_STEP_ROWS},
            "mean_candidates": statistics.mean(map(len, found["candidates"])),
            "wrong": sum(not self.is_exact(*check) for check in checks),
        }

    def close(self) -> None:
        self.process.communicate()
        del self.vectors
        torch.cuda.empty_cache()
