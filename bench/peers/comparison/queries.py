"""The 33 queries, in the language of each system.

Reports refer to them by their position, so add new ones at the end.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Literal

START, END, LAST_HOUR = "2026-12-24T00:00:00Z", "2026-12-25T00:00:00Z", "2026-12-24T23:00:00Z"
# In this window, `shop` has a tenth of all lines.
EXPORT_START, EXPORT_END = "2026-12-24T10:00:00Z", "2026-12-24T13:30:00Z"
# The generator puts this id in 12 lines.
TRACE = "7c1e9b52d04a4f6e8b3d5a97e2c60f18"
REGEX = r"(?i)timed? ?out after \d+ ?ms"
# The largest number of warm repeats of a query.
REPEATS_MAX = 7

# How results are compared. lines: timestamps, in order. number, table: values by key. top: like table, except
# for keys that tie for last place.
Shape = Literal["lines", "number", "table", "top"]


@dataclass(frozen=True)
class NativeRequest:
    """A request to Siltstone's JSON API, without the time range."""

    route: str
    namespace: str
    query: str = "*"
    options: dict[str, str | int] = field(default_factory=dict)


@dataclass(frozen=True)
class Query:
    name: str
    shape: Shape
    # None if the native query language cannot express it.
    native: NativeRequest | None
    victoria: str
    clickhouse: str
    logql: str | None = None
    since: str = START
    # Set if a system may return an estimate.
    estimate: Literal["percentile", "distinct"] | None = None
    until: str = END
    # Builds the query with another value, from the number of the repeat and a sample of trace ids that exist.
    variant: "Callable[[int, Sequence[str]], Query] | None" = None
    checks_victoria: bool = True

    def repeat(self, number: int, traces: Sequence[str]) -> "Query":
        """The query for a warm repeat.

        Substring, regex and id queries get a new value, so that no system can return a cached result.
        """
        if not self.variant:
            return self
        return replace(self.variant(number, traces), checks_victoria=self.checks_victoria).over(
            self.since, self.until
        )

    def over(self, since: str, until: str) -> "Query":
        """The same query over another time range."""
        seconds = int((parse_time(until) - parse_time(since)).total_seconds())
        logql = self.logql and re.sub(r"\[\d+[dhs]\]\)", f"[{seconds}s])", self.logql)
        return replace(self, since=since, until=until, logql=logql)


def parse_time(timestamp: str) -> datetime:
    return datetime.fromisoformat(timestamp.rstrip("Z"))


def shifted(timestamp: str, hours: float) -> str:
    return (parse_time(timestamp) + timedelta(hours=hours)).isoformat(timespec="seconds") + "Z"


def newest(namespace: str, query: str = "*", limit: int = 100) -> NativeRequest:
    return NativeRequest("search", namespace, query, {"order": "newest", "limit": limit})


def count(namespace: str, query: str = "*") -> NativeRequest:
    return NativeRequest("count", namespace, query)


def histogram(namespace: str) -> NativeRequest:
    return NativeRequest("histogram", namespace, options={"by": "severity", "step": "30m"})


def last(limit: int = 100) -> str:
    return f" | sort by (_time desc) limit {limit}"


def sql(select: str, where: str, rest: str = "") -> str:
    return f"SELECT {select} FROM otel.logs WHERE $TIME AND {where} {rest}"


def sql_lines(where: str, limit: int = 100, order: str = "Timestamp DESC") -> str:
    return sql("toUnixTimestamp64Nano(Timestamp), *", where, f"ORDER BY {order} LIMIT {limit}")


def text(name: str) -> str:
    return f"simpleJSONExtractString(Body, '{name}')"


def number(name: str) -> str:
    return f"simpleJSONExtractFloat(Body, '{name}')"


@dataclass(frozen=True)
class Scope:
    """One namespace or all of them, in each language."""

    prefix: str
    namespace: str
    logql: str
    victoria: str
    clickhouse: str
    native_filter: str = ""

    def parsed(self, condition: str) -> str:
        return f'count_over_time({self.logql} | json | {condition} | __error__="" [1d])'


SHOP = Scope("", "shop", '{namespace="shop"}', '{namespace="shop"} ', "Namespace = 'shop'")
# Siltstone also finds `method`, `path` and `status` in Envoy's access log. The peers only parse JSON.
SHOP_WITHOUT_ENVOY = Scope(
    "",
    "shop",
    '{namespace="shop", container!="envoy"}',
    '{namespace="shop", container!="envoy"} ',
    "Namespace = 'shop' AND Container != 'envoy'",
    " -container:envoy",
)
ALL = Scope("all: ", "*", '{namespace=~".+"}', "", "1")
COUNT = " | count() n"


def newest_with_word(name: str, scope: Scope, word: str, limit: int = 100) -> Query:
    clickhouse = sql_lines(f"{scope.clickhouse} AND hasAllTokens(Body, '{word}')", limit)
    return Query(
        scope.prefix + name,
        "lines",
        newest(scope.namespace, word, limit),
        scope.victoria + word + last(limit),
        clickhouse,
    )


def phrase_count(scope: Scope, words: str = "connection refused") -> Query:
    phrase = f'"{words}"'
    clickhouse = sql(
        "count()", f"{scope.clickhouse} AND hasAllTokens(Body, '{words}') AND Body ILIKE '%{words}%'"
    )
    return Query(
        scope.prefix + "phrase, count",
        "number",
        count(scope.namespace, phrase),
        scope.victoria + phrase + COUNT,
        clickhouse,
    )


def substring_count(scope: Scope, part: str, word: str = "") -> Query:
    """The repeats search for other parts of `word` with the same length, which match about the same lines."""
    others = [
        other
        for start in range(len(word) - len(part) + 1)
        if (other := word[start : start + len(part)]) != part
    ]
    return Query(
        scope.prefix + "substring in a word, count",
        "number",
        None,
        f"{scope.victoria}*{part}*{COUNT}",
        sql("count()", f"{scope.clickhouse} AND Body LIKE '%{part}%'"),
        f'sum(count_over_time({scope.logql} |= "{part}" [1d]))',
        variant=lambda number, _: substring_count(scope, others[number]),
    )


def regex_count(scope: Scope, regex: str, template: str = "") -> Query:
    """The repeats use `template`, with # replaced by a class of all digits but one."""
    escaped = regex.replace("\\", "\\\\")
    return Query(
        scope.prefix + "regex, any case, count",
        "number",
        None,
        f"{scope.victoria}~`{regex}`{COUNT}",
        sql("count()", f"{scope.clickhouse} AND match(Body, '{escaped}')"),
        f"sum(count_over_time({scope.logql} |~ `{regex}` [1d]))",
        variant=lambda number, _: regex_count(
            scope, template.replace("#", f"[{'0123456789'.replace(str(9 - number), '')}]")
        ),
    )


def user(rank: int) -> Query:
    """The generator's user of this rank by frequency. Users of nearby ranks have about as many lines."""
    user_id = f"u{100_000 + rank * 7919 % 200_000}"
    return Query(
        "user_id = x, newest 100",
        "lines",
        newest("shop", f"user_id:{user_id}"),
        f"{SHOP.victoria}user_id:={user_id}{last()}",
        sql_lines(
            f"{SHOP.clickhouse} AND hasAllTokens(Body, '{user_id}') AND {text('user_id')} = '{user_id}'"
        ),
        variant=lambda number, _: user(rank + 1 + number),
    )


def histogram_by_level(scope: Scope) -> Query:
    victoria = f"{scope.victoria or '* '}| stats by (_time:30m, severity) count() n"
    clickhouse = sql(
        "toUnixTimestamp(toStartOfInterval(Timestamp, INTERVAL 30 MINUTE)) t, SeverityText, count()",
        scope.clickhouse,
        "GROUP BY ALL",
    )
    return Query(
        scope.prefix + "histogram by level", "table", histogram(scope.namespace), victoria, clickhouse
    )


def slow_count(scope: Scope, since: str = START) -> Query:
    return Query(
        scope.prefix + "duration_ms > 2000, count" + ("" if since == START else ", last hour"),
        "number",
        count(scope.namespace, "duration_ms>2000"),
        scope.victoria + "duration_ms:>2000" + COUNT,
        sql("count()", f"{scope.clickhouse} AND {number('duration_ms')} > 2000"),
        f"sum({scope.parsed('duration_ms > 2000')})" if since == START else None,
        since,
    )


def count_by_method_and_status(scope: Scope) -> Query:
    return Query(
        "count by method and status",
        "table",
        NativeRequest(
            "search", scope.namespace, f"status:*{scope.native_filter} | stats count() as n by method, status"
        ),
        scope.victoria + "status:* | stats by (method, status) count() n",
        sql(
            f"{text('method')}, {number('status')} s, count()",
            f"{scope.clickhouse} AND s > 0",
            "GROUP BY ALL",
        ),
        "sum by (method, status) (" + scope.parsed('status != ""') + ")",
    )


def top(scope: Scope, name: str, has_logql: bool) -> Query:
    lines = scope.parsed(f'{name} != ""')
    native = f"{name}:*{scope.native_filter}"
    return Query(
        f"{scope.prefix}top 10 {name}",
        "top",
        NativeRequest(
            "search", scope.namespace, f"{native} | stats count() as n by {name} | sort n desc | limit 10"
        ),
        f"{scope.victoria}{name}:* | top 10 by ({name}) hits as n",
        sql(
            f"{text(name)} k, count() n",
            f"{scope.clickhouse} AND k != ''",
            "GROUP BY k ORDER BY n DESC LIMIT 10",
        ),
        f"topk(10, sum by ({name}) ({lines}))" if has_logql else None,
    )


def distinct(scope: Scope, name: str, has_logql: bool) -> Query:
    lines = scope.parsed(f'{name} != ""')
    return Query(
        f"{scope.prefix}distinct {name}",
        "number",
        NativeRequest("search", scope.namespace, f"| stats count_distinct({name}) as n"),
        f"{scope.victoria}| count_uniq({name}) n",
        sql(f"uniqExact({text(name)} AS k)", f"{scope.clickhouse} AND k != ''"),
        f"count(sum by ({name}) ({lines}))" if has_logql else None,
        estimate="distinct",
    )


def p99(scope: Scope, since: str = START) -> Query:
    window, suffix = ("1d", "") if since == START else ("1h", ", last hour")
    where = f"{scope.clickhouse} AND simpleJSONHas(Body, 'duration_ms')"
    return Query(
        f"{scope.prefix}p99 by deployment{suffix}",
        "table",
        NativeRequest("search", scope.namespace, "duration_ms:* | stats p99(duration_ms) as n by deployment"),
        scope.victoria + "duration_ms:* | stats by (deployment) quantile(0.99, duration_ms) n",
        sql(f"Deployment, quantileExactInclusive(0.99)({number('duration_ms')})", where, "GROUP BY ALL"),
        f'quantile_over_time(0.99, {scope.logql} | json | unwrap duration_ms | __error__="" [{window}]) by '
        "(deployment)",
        since,
        "percentile",
    )


def trace(trace_id: str) -> Query:
    victoria = f"(trace_id:={trace_id} OR {trace_id})" + last()
    clickhouse = sql_lines(f"hasAllTokens(Body, '{trace_id}')")
    return Query(
        "all: trace id",
        "lines",
        newest("*", trace_id),
        victoria,
        clickhouse,
        variant=lambda number, ids: trace(ids[number % len(ids)]),
    )


def trace_part(trace_id: str) -> Query:
    """The repeats take ids from the end of the sample, which `trace` does not reach."""
    part = trace_id[9:23]
    return Query(
        "all: part of a trace id",
        "lines",
        None,
        f"(trace_id:*{part}* OR *{part}*)" + last(),
        sql_lines(f"Body LIKE '%{part}%'"),
        f'{ALL.logql} |= "{part}"',
        variant=lambda number, ids: trace_part(ids[-1 - number % len(ids)]),
    )


QUERIES = [
    newest_with_word("rare word, newest 100", SHOP, "quarantined"),
    Query(
        "common word, count",
        "number",
        count("shop", "completed"),
        SHOP.victoria + "completed" + COUNT,
        sql("count()", f"{SHOP.clickhouse} AND hasAllTokens(Body, 'completed')"),
    ),
    phrase_count(SHOP),
    substring_count(SHOP, "PointerExc", "NullPointerException"),
    regex_count(SHOP, REGEX, r"(?i)timed? ?out after #\d* ?ms"),
    Query("newest 100", "lines", newest("shop"), SHOP.victoria + last(), sql_lines(SHOP.clickhouse)),
    Query(
        "newest 100 errors of a deployment",
        "lines",
        newest("shop", "deployment:checkout severity:error"),
        '{namespace="shop",deployment="checkout"} severity:=error' + last(),
        sql_lines(f"{SHOP.clickhouse} AND Deployment = 'checkout' AND SeverityText = 'error'"),
    ),
    newest_with_word("newest 1,000 with a word", SHOP, "rejected", 1000),
    histogram_by_level(SHOP),
    user(1000),
    slow_count(SHOP),
    slow_count(SHOP, LAST_HOUR),
    Query(
        "status >= 500 and slow, newest 100",
        "lines",
        newest("shop", "status>=500 duration_ms>1000"),
        SHOP.victoria + "status:>=500 duration_ms:>1000" + last(),
        sql_lines(f"{SHOP.clickhouse} AND {number('status')} >= 500 AND {number('duration_ms')} > 1000"),
    ),
    top(SHOP, "user_id", has_logql=True),
    top(SHOP_WITHOUT_ENVOY, "path", has_logql=True),
    distinct(SHOP, "user_id", has_logql=False),
    distinct(SHOP, "trace_id", has_logql=True),
    p99(SHOP),
    count_by_method_and_status(SHOP_WITHOUT_ENVOY),
    Query(
        "10 slowest requests",
        "lines",
        NativeRequest("search", "shop", "duration_ms:* | sort duration_ms desc | limit 10"),
        SHOP.victoria + "duration_ms:* | sort by (duration_ms desc) limit 10",
        sql_lines(SHOP.clickhouse, 10, f"{number('duration_ms')} DESC"),
    ),
    Query(
        "small namespace: word, newest 100",
        "lines",
        newest("team-052", "refused"),
        '{namespace="team-052"} refused' + last(),
        sql_lines("Namespace = 'team-052' AND hasAllTokens(Body, 'refused')"),
    ),
    trace(TRACE),
    trace_part(TRACE),
    newest_with_word("rare word, newest 100", ALL, "quarantined"),
    phrase_count(ALL),
    regex_count(ALL, REGEX, r"(?i)timed? ?out after #\d+ ?ms"),
    Query("all: count", "number", count("*"), "*" + COUNT, sql("count()", "1")),
    Query(
        "all: newest 100 errors",
        "lines",
        newest("*", "severity:error"),
        "severity:=error" + last(),
        sql_lines("SeverityText = 'error'"),
    ),
    histogram_by_level(ALL),
    slow_count(ALL),
    top(ALL, "user_id", has_logql=False),
    p99(ALL),
    p99(SHOP, LAST_HOUR),
]

# The number of lines that an export must return.
EXPORT_COUNT = Query(
    "export", "number", None, "", sql("count()", SHOP.clickhouse), since=EXPORT_START, until=EXPORT_END
)


def trace_sample(expression: str) -> Query:
    """Trace ids that exist, spread over the key space, so that lookups do not share index pages."""
    return Query(
        "trace ids",
        "table",
        None,
        "",
        sql(f"DISTINCT {expression} k, 1", "k != ''", "ORDER BY cityHash64(k) LIMIT 200"),
    )
