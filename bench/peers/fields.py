"""Counts JSON lines by field conditions in DuckDB, for `cargo run --release -p siltstone-bench --bin fields`.

Arguments: an NDJSON file, then a field, its type and a condition for each query. Prints one JSON line per query with the count and the best time
in seconds, both on the file and on a table loaded with all queried fields.
"""

import json
import sys
import time

import duckdb

ROUNDS = 5

path, rest = sys.argv[1], sys.argv[2:]
questions = [rest[at : at + 3] for at in range(0, len(rest), 3)]


def lines(fields):
    columns = ", ".join(f"{name}: '{kind}'" for name, kind in fields)
    return f"read_json('{path}', format = 'newline_delimited', columns = {{{columns}}})"


def best(query):
    seconds = []
    for _ in range(ROUNDS):
        started = time.perf_counter()
        ((count,),) = duckdb.sql(query).fetchall()
        seconds.append(time.perf_counter() - started)
    return count, min(seconds)


fields = sorted({(name, kind) for name, kind, _ in questions})
duckdb.sql(f"CREATE TABLE lines AS SELECT * FROM {lines(fields)}")
for name, kind, condition in questions:
    count, on_file = best(f"SELECT count(*) FROM {lines([(name, kind)])} WHERE {condition}")
    in_table_count, in_table = best(f"SELECT count(*) FROM lines WHERE {condition}")
    assert count == in_table_count
    print(json.dumps({"count": count, "on_file_s": on_file, "in_table_s": in_table}), flush=True)
