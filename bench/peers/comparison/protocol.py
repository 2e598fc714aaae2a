"""Builds the HTTP request for a query in each language, and reduces responses to a form that can be
compared.
"""

import json
import math
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from .datasets import EXPORT, SHOP
from .queries import STEP_S, Query, parse_time, shifted, sql
from .servers import Body

Language = Literal["native", "logql", "victoria", "clickhouse"]
# Timestamps of lines in nanoseconds, or numbers by group key.
Values = list[int] | dict[str, float]

# Siltstone's documented error bound for results that it marks as approximate.
SKETCH_ERROR_MAX = 0.01
# Exact percentiles differ only by rounding.
ROUNDING_ERROR_MAX = 1e-6


@dataclass(frozen=True)
class QueryResult:
    values: Values
    is_approximate: bool


def languages(system: str, query: Query) -> list[Language]:
    """The languages in which a system runs a query. The first one represents the system in the comparison."""
    if system != "siltstone":
        return ["victoria" if system == "victoria" else "clickhouse"]
    spellings: dict[Language, object] = {"native": query.native, "logql": query.logql}
    return [language for language, spelling in spellings.items() if spelling]


def with_time_range(statement: str, since: str, until: str) -> str:
    since, until = (timestamp.replace("T", " ").rstrip("Z") for timestamp in (since, until))
    return statement.replace("$TIME", f"timestamp >= '{since}' AND timestamp < '{until}'")


def request(language: Language, query: Query) -> tuple[str, Body]:
    """The path and body of the request."""
    since, until = query.since, query.until
    if language == "clickhouse":
        return "/", with_time_range(query.clickhouse, since, until)
    if language == "victoria":
        return "/select/logsql/query", {"query": query.victoria, "start": since, "end": until}
    if language == "logql":
        assert query.logql
        if query.shape == "lines":
            return "/loki/api/v1/query_range", {
                "query": query.logql,
                "start": since,
                "end": until,
                "limit": 100,
                "direction": "backward",
            }
        if query.shape == "series":
            # A LogQL sample has the time of its bucket's end.
            return "/loki/api/v1/query_range", {
                "query": query.logql.replace("$RANGE", f"{STEP_S}s"),
                "start": shifted(since, seconds=STEP_S),
                "end": until,
                "step": STEP_S,
            }
        seconds = int((parse_time(until) - parse_time(since)).total_seconds())
        return "/loki/api/v1/query", {"query": query.logql.replace("$RANGE", f"{seconds}s"), "time": until}
    native = query.native
    assert native
    return f"/api/v1/{native.route}", {
        "namespace": native.namespace,
        "query": native.query,
        "since": since,
        "until": until,
        **native.options,
    }


def export_request(system: str) -> tuple[str, Body]:
    """One request for all lines of the export window as NDJSON. Only Siltstone sorts them."""
    if system == "clickhouse":
        return "/", with_time_range(
            sql("*", SHOP.clickhouse, "FORMAT JSONEachRow"), EXPORT.since, EXPORT.until
        )
    if system == "victoria":
        return "/select/logsql/query", {"query": SHOP.victoria, "start": EXPORT.since, "end": EXPORT.until}
    return (
        f"/api/v1/export?format=ndjson&namespace={SHOP.namespace}&since={EXPORT.since}&until={EXPORT.until}",
        None,
    )


def nanoseconds(timestamp: str) -> int:
    seconds, _, fraction = timestamp.rstrip("Z").partition(".")
    return int(datetime.fromisoformat(seconds + "+00:00").timestamp()) * 10**9 + int(fraction.ljust(9, "0"))


def parse_lines(language: Language, body: bytes) -> list[int]:
    if language == "clickhouse":
        return [int(line.partition(b"\t")[0]) for line in body.splitlines()]
    if language == "victoria":
        return [nanoseconds(json.loads(line)["_time"]) for line in body.splitlines()]
    if language == "logql":
        return sorted(
            (int(value[0]) for stream in json.loads(body)["data"]["result"] for value in stream["values"]),
            reverse=True,
        )
    return [nanoseconds(row["timestamp"]) for row in json.loads(body)["rows"]]


def parse_table(language: Language, body: bytes) -> tuple[list[list[Any]], bool]:
    """Rows of group keys followed by one number, and whether the response marks the numbers as
    approximate.
    """
    if language == "clickhouse":
        return [line.split("\t") for line in body.decode().splitlines()], False
    if language == "victoria":
        objects = [json.loads(line) for line in body.splitlines()]
        return [
            [nanoseconds(value) // 10**9 if key == "_time" else value for key, value in row.items()]
            for row in objects
        ], False
    response = json.loads(body)
    if language == "logql":
        rows = []
        for series in response["data"]["result"]:
            keys = [value for _, value in sorted(series["metric"].items())]
            if "values" in series:
                rows += [[int(end) - STEP_S, *keys, value] for end, value in series["values"]]
            else:
                rows.append([*keys, series["value"][1]])
        return rows, bool(response.get("warnings"))
    if "columns" in response:
        columns = response["columns"]
        return [[row[column["name"]] for column in columns] for row in response["rows"]], any(
            column["approximate"] for column in columns
        )
    if "series" in response:
        start, step = nanoseconds(response["start"]) // 10**9, int(response["step_s"])
        return [
            [start + i * step, key, n]
            for key, counts in response["series"].items()
            for i, n in enumerate(counts)
            if n
        ], False
    return [[response["count"]]], False


def parse(language: Language, query: Query, body: bytes) -> QueryResult:
    """Raises ValueError if the response does not have the expected form."""
    try:
        if query.shape == "lines":
            return QueryResult(parse_lines(language, body), False)
        rows, is_approximate = parse_table(language, body)
        values = {"/".join(map(str, row[:-1])): float(row[-1]) for row in rows}
    except (LookupError, TypeError, ValueError) as error:
        raise ValueError(f"unexpected response ({error!r}): {body[:200]!r}") from error
    if len(values) != len(rows):
        raise ValueError(f"the response repeats a group: {body[:200]!r}")
    if query.shape == "number" and not values:
        # LogQL has no series for a count of zero.
        values = {"": 0.0}
    if query.shape == "top" and values:
        # Any of the keys that tie for last place may be returned.
        lowest = min(values.values())
        ranked = sorted(values.items(), key=lambda item: -item[1])
        values = {
            key if value > lowest else f"rank {rank}": value for rank, (key, value) in enumerate(ranked, 1)
        }
    return QueryResult(values, is_approximate)


def tolerance(language: Language, query: Query, result: QueryResult) -> float:
    """The largest relative error that counts as correct."""
    if query.estimate and result.is_approximate:
        return SKETCH_ERROR_MAX
    if query.estimate == "percentile":
        # VictoriaLogs computes percentiles from a sample and promises no bound.
        return math.inf if language == "victoria" else ROUNDING_ERROR_MAX
    return 0


def compare(found: Values, expected: Values, error_max: float) -> float:
    """Returns the largest relative error. Raises ValueError if the result is wrong."""
    if isinstance(found, list) or isinstance(expected, list):
        if found != expected:
            raise ValueError(
                f"wrong answer: {len(found)} lines, expected {len(expected)}; "
                f"{len(set(found) & set(expected))} are the same"
            )
        return 0
    if found.keys() != expected.keys():
        missing, unexpected = sorted(expected.keys() - found.keys()), sorted(found.keys() - expected.keys())
        raise ValueError(
            f"wrong answer: {len(missing)} missing groups {missing[:3]}, "
            f"{len(unexpected)} unexpected groups {unexpected[:3]}"
        )
    largest = 0.0
    for key, value in expected.items():
        error = abs(found[key] - value) / (abs(value) or 1)
        # Written so that NaN fails.
        if not error <= error_max:
            raise ValueError(
                f"wrong answer: {found[key]:.10g}, expected {value:.10g}" + (f" for {key}" if key else "")
            )
        largest = max(largest, error)
    return largest
