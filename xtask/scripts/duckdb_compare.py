"""Runs the queries of duckdb_cases.py on a server and in DuckDB. Arguments: BINARY LINES ROUNDS.

The first round queries all namespaces, and the others a random half of them.
"""

import gzip
import json
import math
import random
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from datetime import datetime
from decimal import Decimal
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import duckdb  # type: ignore[import-not-found]
from duckdb_cases import CASES, VIEWS

TIMEOUT_S = 600
ROUNDING_ERROR_MAX = 1e-9
# The store is a directory, so no cloud client may look for the host's credentials.
ENVIRONMENT = {
    "AWS_ACCESS_KEY_ID": "unused",
    "AWS_SECRET_ACCESS_KEY": "unused",
    "AWS_ENDPOINT_URL": "http://127.0.0.1:0",
    "AWS_EC2_METADATA_DISABLED": "true",
}


def prepare(source: str, target: Path) -> None:
    """Adds a line number, which also makes each timestamp unique, and an array, which the lines lack."""
    time_ms = 0
    with gzip.open(source) as lines, target.open("w") as output:
        for number, entry in enumerate(map(json.loads, lines)):
            time_ms = entry.pop("timestamp_ms", time_ms)
            entry |= {"timestamp": time_ms * 10**6 + number, "seq": number}
            if stations := re.search(r"stations=\[(.*?)\]", entry["body"]):
                entry["stops"] = re.findall(r"\w+", stations[1])
            print(json.dumps(entry), file=output)


@contextmanager
def serve(*command: str) -> Iterator[dict[str, str]]:
    """Yields the addresses in the server's first line, by protocol."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT) as process:
        try:
            assert process.stdout
            yield dict(re.findall(r"(\w+)=(\S+)", process.stdout.readline()))
        finally:
            process.terminate()


def get(address: str, path: str) -> str:
    with closing(HTTPConnection(address, timeout=TIMEOUT_S)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


def wait_for_live_rows(address: str, rows: int) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while f"\nsiltstone_indexer_live_rows {rows}\n" not in get(address, "/metrics"):
        if time.monotonic() > deadline:
            sys.exit(f"the server did not reach {rows} live rows in {TIMEOUT_S} s")
        time.sleep(1)


def is_equal(found: Any, expected: Any) -> bool:
    if isinstance(expected, datetime):
        expected = expected.isoformat(timespec="microseconds") + "000Z"
    if isinstance(expected, float | Decimal) and isinstance(found, int | float):
        return math.isclose(found, expected, rel_tol=ROUNDING_ERROR_MAX)
    return bool(found == expected)


def difference(response: str, expected: Sequence[Sequence[Any]]) -> str | None:
    rows = [list(json.loads(line).values()) for line in response.split("\n") if line]
    for number, (found, wanted) in enumerate(zip(rows, expected, strict=False)):
        if len(found) != len(wanted) or not all(map(is_equal, found, wanted, strict=True)):
            return f"row {number} is {found}, expected {wanted}"
    return None if len(rows) == len(expected) else f"{len(rows)} rows, expected {len(expected)}"


def compare(database: Any, address: str, state: str, rounds: int) -> int:
    """Prints the differences, and returns their number."""
    names = [name for (name,) in database.sql("SELECT DISTINCT namespace FROM source ORDER BY 1").fetchall()]
    failures = rows = 0
    for seed in range(rounds):
        selected = random.Random(seed).sample(names, len(names) // 2) if seed else names
        database.execute("CREATE OR REPLACE TABLE logs AS FROM source WHERE namespace IN ?", [selected])
        database.execute(VIEWS)
        for query, statement in CASES:
            expected = database.sql(statement).fetchall()
            assert seed or any(map(any, expected)), f"no line exercises {query}"
            parameters = urlencode({"namespace": ",".join(selected), "query": query})
            if found := difference(get(address, f"/api/v1/export?{parameters}"), expected):
                print(f"{state}, round {seed}: {query}\n    {found}", flush=True)
                failures += 1
            rows += len(expected)
    print(f"{state}: {failures} of {rounds * len(CASES)} results differ ({rows:,} rows)", flush=True)
    return failures


def main(binary: str, source: str, rounds: int) -> int:
    with tempfile.TemporaryDirectory() as directory, ExitStack() as cleanup:
        lines = Path(directory, "lines.ndjson")
        prepare(source, lines)
        database = duckdb.connect(config={"autoinstall_known_extensions": False})
        database.execute("SET TimeZone = 'UTC'")
        (count,) = database.execute(
            "CREATE TABLE source AS SELECT * RENAME (timestamp AS ns) FROM read_json(?, sample_size = -1)",
            [str(lines)],
        ).fetchone()
        with socket.create_server(("127.0.0.1", 0)) as unused:
            group = f"127.0.0.1:{unused.getsockname()[1]}"
        member = ["--id=1", f"--listen={group}", f"--members=1={group}", f"--data={directory}/metadata"]
        cleanup.enter_context(serve(binary, "metadata", "serve", *member))
        indexer = [binary, "indexer", "--listen=127.0.0.1:0", "--listen-metrics=127.0.0.1:0", "--memory=4GiB"]
        indexer += [f"--group={group}", f"--data={directory}/indexer", f"--store={directory}/objects"]
        # Without the build role, nothing is sealed.
        with serve(*indexer, "--roles=ingest,search") as server:
            command = [binary, "import", "--strict", str(lines), "--server", server["grpc"]]
            subprocess.run(command, check=True, capture_output=True, env=ENVIRONMENT, timeout=TIMEOUT_S)
            wait_for_live_rows(server["metrics"], count)
            failures = compare(database, server["http"], "live", rounds)
        with serve(*indexer, "--roles=ingest,search,build") as server:
            wait_for_live_rows(server["metrics"], 0)
            failures += compare(database, server["http"], "sealed", rounds)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2], int(sys.argv[3])))
