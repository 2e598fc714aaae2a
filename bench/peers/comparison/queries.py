"""Builds a query in the language of each system, and its variants."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Literal

START, END, LAST_HOUR = "2026-12-24T00:00:00Z", "2026-12-25T00:00:00Z", "2026-12-24T23:00:00Z"
# Variant 0 is the warm-up, and this many follow it.
VARIANTS = 5
# Of a dashboard's range queries.
STEP_S = 60
# Fills ClickHouse's column `message`, the equivalent of VictoriaLogs' `_msg`.
MESSAGE = (
    "if(startsWith(body, '{'), "
    "simpleJSONExtractString(body, 'msg') || simpleJSONExtractString(body, 'message'), body)"
)

# How results are compared. lines: timestamps, in order. number, table: values by key. series: like table, by
# step and key. top: like table, except for keys that tie for last place.
Shape = Literal["lines", "number", "table", "series", "top"]


@dataclass(frozen=True)
class NativeRequest:
    """A request to Siltstone's JSON API, without the time range."""

    route: str
    namespace: str
    query: str
    options: dict[str, str | int]


@dataclass(frozen=True)
class Query:
    """Siltstone has at least one of `native` and `logql`. $RANGE and $TIME are replaced in the request."""

    name: str
    shape: Shape
    native: NativeRequest | None
    logql: str | None
    victoria: str
    clickhouse: str
    since: str = START
    until: str = END
    # Set if a system may return an estimate.
    estimate: Literal["percentile", "distinct"] | None = None
    checks_victoria: bool = True

    def over(self, since: str, until: str) -> Query:
        return replace(self, since=since, until=until)

    def one_hour(self) -> Query:
        return replace(self, name=self.name + ", one hour", since=LAST_HOUR)

    def native_only(self) -> Query:
        return replace(self, logql=None)


@dataclass(frozen=True)
class Variant:
    """The source of a query's values. The default serves to inspect a template."""

    number: int = 0
    # Returns a value that an SQL expression has in the variant's time range.
    sample: Callable[[str], str] = str

    def pick[T](self, values: Sequence[T]) -> T:
        assert len(set(values)) > VARIANTS, "every variant needs its own value"
        return values[self.number % len(values)]

    def text(self, values: str) -> str:
        return self.pick(values.split(", "))

    def near(self, threshold: int) -> int:
        return self.pick(range(threshold, threshold + 70, 7))

    def digits(self) -> str:
        """A character class of all digits but one."""
        return "[0123456789]".replace(self.pick("0987654"), "")


Template = Callable[[Variant], Query]


@dataclass(frozen=True)
class Dataset:
    # Reports and seeds use the position of a query, so add new ones at the end.
    queries: Sequence[Template]
    # ClickHouse's columns for the queried fields: name and type, and the expression that fills it.
    columns: Mapping[str, str] = field(default_factory=dict)
    dashboard: Sequence[Query] = ()
    # The queries that also run on the last 15 minutes.
    recent: Sequence[int] = ()
    stages: Sequence[Template] = ()
    has_speed_targets: bool = True
    checks_victoria: bool = True


def parse_time(timestamp: str) -> datetime:
    return datetime.fromisoformat(timestamp.rstrip("Z"))


def shifted(timestamp: str, hours: float = 0, seconds: int = 0) -> str:
    moment = parse_time(timestamp) + timedelta(hours=hours, seconds=seconds)
    return moment.isoformat(timespec="seconds") + "Z"


def sql(select: str, where: str, rest: str = "") -> str:
    return f"SELECT {select} FROM otel.logs WHERE $TIME AND {where} {rest}"


def sql_string(value: str) -> str:
    return "'" + re.sub(r"['\\]", r"\\\g<0>", value) + "'"


def flat(names: str) -> str:
    """The names of nested fields in LogQL and ClickHouse."""
    return names.replace(".", "_")


def in_fields(condition: str, fields: Sequence[str]) -> str:
    """VictoriaLogs splits JSON lines. Its queries name the fields other than the message that can match."""
    return "(" + " OR ".join([*(f"{name}:{condition}" for name in fields), condition]) + ")"


@dataclass(frozen=True)
class Selection:
    """A set of lines in each language. A filter that omits one of Siltstone's languages drops it.

    `by` is a comma-separated list of fields in alphabetical order, in which LogQL returns them.
    """

    namespace: str
    native: str | None
    logql: str | None
    victoria: str
    clickhouse: str

    def where(
        self, victoria: str, clickhouse: str, *, native: str | None = None, logql: str | None = None
    ) -> Selection:
        def both(first: str | None, second: str | None) -> str | None:
            return None if first is None or second is None else f"{first} {second}".strip()

        return Selection(
            self.namespace,
            both(self.native, native),
            both(self.logql, logql),
            f"{self.victoria} {victoria}".removeprefix("* "),
            f"{self.clickhouse} AND {clickhouse}",
        )

    def native_only(self) -> Selection:
        return replace(self, logql=None)

    def logql_only(self) -> Selection:
        return replace(self, native=None)

    def word(self, word: str, *fields: str) -> Selection:
        return self.where(in_fields(word, fields), f"hasAllTokens(body, '{word}')", native=word)

    def word_in_any_case(self, word: str) -> Selection:
        return self.where(f"i({word})", f"hasAllTokens(body, '{word}')", native=word)

    def phrase(self, words: str, *fields: str) -> Selection:
        clickhouse = f"hasAllTokens(body, '{words}') AND body LIKE '%{words}%'"
        return self.where(in_fields(f'"{words}"', fields), clickhouse, native=f'"{words}"')

    def line_filter(self, words: str, *fields: str) -> Selection:
        """Whole words: a substring in LogQL, which has nothing else, and a phrase in the peers."""
        return replace(self.phrase(words, *fields), native=None, logql=f'{self.logql} |= "{words}"')

    def substring(self, part: str, *fields: str) -> Selection:
        columns = [*map(flat, fields), "message"] if fields else ["body"]
        clickhouse = " OR ".join(f"{column} LIKE '%{part}%'" for column in columns)
        return self.where(in_fields(f"*{part}*", fields), f"({clickhouse})", logql=f'|= "{part}"')

    def regex(self, regex: str) -> Selection:
        return self.where(f"~`{regex}`", f"match(body, {sql_string(regex)})", logql=f"|~ `{regex}`")

    def json(self, victoria: str, clickhouse: str, native: str, label_filter: str) -> Selection:
        parser = "" if "| json" in (self.logql or "") else "| json "
        logql = f'{parser}| {label_filter} | __error__=""'
        return self.where(victoria, clickhouse, native=native, logql=logql)

    def equal(self, name: str, value: str) -> Selection:
        column = flat(name)
        return self.json(
            f'{name}:="{value}"', f"{column} = '{value}'", f"{name}:{value}", f'{column}="{value}"'
        )

    def above(self, name: str, value: int) -> Selection:
        comparison = f"{flat(name)} > {value}"
        return self.json(f"{name}:>{value}", comparison, f"{name}>{value}", comparison)

    def has(self, name: str, missing: str | int = "") -> Selection:
        """`missing` is the value of ClickHouse's column in lines without the field."""
        return self.json(f"{name}:*", f"{flat(name)} != {missing!r}", f"{name}:*", f'{flat(name)} != ""')

    def request(self, route: str, stages: str = "", **options: str | int) -> NativeRequest | None:
        if self.native is None:
            return None
        return NativeRequest(route, self.namespace, f"{self.native} {stages}".strip() or "*", options)

    def query(
        self,
        name: str,
        shape: Shape,
        native: NativeRequest | None,
        logql: str | None,
        pipes: str,
        select: str,
        rest: str = "",
    ) -> Query:
        return Query(
            ("all: " if self.namespace == "*" else "") + name,
            shape,
            native,
            self.logql and logql,
            f"{self.victoria} | {pipes}",
            sql(select, self.clickhouse, rest),
        )

    def newest(self, name: str, limit: int = 100) -> Query:
        native = self.request("search", order="newest", limit=limit)
        pipes, rest = f"sort by (_time desc) limit {limit}", f"ORDER BY timestamp DESC LIMIT {limit}"
        return self.query(name, "lines", native, None if native else self.logql, pipes, LINE, rest)

    def largest(self, name: str, of: str) -> Query:
        native = self.request("search", f"| sort {of} desc | limit 10")
        pipes, rest = f"sort by ({of} desc) limit 10", f"ORDER BY {of} DESC LIMIT 10"
        return self.query(name, "lines", native, None, pipes, LINE, rest)

    def count(self, name: str) -> Query:
        logql = f"sum(count_over_time({self.logql} [$RANGE]))"
        return self.query(name, "number", self.request("count"), logql, "count() n", "count()")

    def logql_counts(self, by: str) -> str:
        return f"sum by ({flat(by)}) (count_over_time({self.logql} [$RANGE]))"

    def count_by(self, name: str, by: str) -> Query:
        native = self.request("search", f"| stats count() as n by {by}")
        pipes, select = f"stats by ({by}) count() n", f"{flat(by)}, count()"
        return self.query(name, "table", native, self.logql_counts(by), pipes, select, "GROUP BY ALL")

    def top(self, name: str, by: str) -> Query:
        native = self.request("search", f"| stats count() as n by {by} | sort n desc | limit 10")
        logql, pipes = f"topk(10, {self.logql_counts(by)})", f"top 10 by ({by}) hits as n"
        rest = "GROUP BY ALL ORDER BY n DESC LIMIT 10"
        return self.query(name, "top", native, logql, pipes, f"{flat(by)}, count() n", rest)

    def distinct(self, of: str) -> Query:
        native = self.request("search", f"| stats count_distinct({of}) as n")
        logql, select = f"count({self.has(of).logql_counts(of)})", f"uniqExact({flat(of)})"
        query = self.query(
            f"distinct {of}", "number", native, logql, f"count_uniq({of}) n", select, f"AND {flat(of)} != ''"
        )
        return replace(query, estimate="distinct")

    def p99(self, of: str, by: str) -> Query:
        lines = self.json(f"{of}:*", f"{of} != 0", f"{of}:*", f"unwrap {of}")
        query = lines.query(
            f"p99 by {by}",
            "table",
            lines.request("search", f"| stats p99({of}) as n by {by}"),
            f"quantile_over_time(0.99, {lines.logql} [$RANGE]) by ({flat(by)})",
            f"stats by ({by}) quantile(0.99, {of}) n",
            f"{flat(by)}, quantileExactInclusive(0.99)({of})",
            "GROUP BY ALL",
        )
        return replace(query, estimate="percentile")

    def by_level(self, level: str = "severity") -> Query:
        """`level` is the peers' field."""
        return replace(self.count_by("lines by level", level), logql=self.logql_counts("detected_level"))

    def histogram(self, level: str = "severity") -> Query:
        query = per_step(self.count_by("histogram by level", level), 1800)
        return replace(query, native=self.request("histogram", by="severity", step="30m"), logql=None)


LINE = "toUnixTimestamp64Nano(timestamp), *"
ALL = Selection("*", "", '{namespace=~".+"}', "*", "1")


def stream(namespace: str, **labels: str) -> Selection:
    """The namespace * selects all."""
    matched = labels if namespace == "*" else {"namespace": namespace, **labels}
    selector = "{" + ", ".join(f'{name}="{value}"' for name, value in matched.items()) + "}"
    native = " ".join(f"{name}:{value}" for name, value in labels.items())
    clickhouse = " AND ".join(f"{name} = '{value}'" for name, value in matched.items())
    return Selection(namespace, native, selector, selector, clickhouse)


def per_step(query: Query, step_s: int = STEP_S) -> Query:
    """Turns a grouped aggregation into a range query."""
    bucket = f"toUnixTimestamp(toStartOfInterval(timestamp, INTERVAL {step_s} SECOND))"
    return replace(
        query,
        shape="series",
        native=None,
        victoria=query.victoria.replace("stats by (", f"stats by (_time:{step_s}s, "),
        clickhouse=query.clickhouse.replace("SELECT", f"SELECT {bucket},", 1),
    )
