"""The queries of the modes `compare`, `real` and `incidents`.

Queries over the same lines share no values, except in the warm-up, so that none finds another's matches in a
cache.
"""

from collections.abc import Sequence

from .queries import ALL, MESSAGE, Dataset, Query, Selection, Template, Variant, per_step, stream
from .stages import (
    extracted_percentile,
    failure_percentage,
    newest_per_client,
    top_error_pods,
    with_value_from,
)

# The generator puts this id in 12 lines.
TRACE = "7c1e9b52d04a4f6e8b3d5a97e2c60f18"
SHOP = stream("shop")
NOT_ENVOY = '{namespace="shop", container!="envoy"}'
# Siltstone also finds `method`, `path` and `status` in Envoy's access log. The peers only parse JSON.
SHOP_JSON = Selection(
    "shop", "-container:envoy", NOT_ENVOY, NOT_ENVOY, "namespace = 'shop' AND container != 'envoy'"
)
# In this window, `shop` has a tenth of all lines.
EXPORT = SHOP.count("export").over("2026-12-24T10:00:00Z", "2026-12-24T13:30:00Z")


def trace(trace_id: str) -> Query:
    return ALL.word(trace_id, "trace_id").newest("trace id")


def trace_part(trace_id: str, *fields: str) -> Query:
    return ALL.substring(trace_id[9:23], *fields).newest("part of a trace id")


def rare_word(lines: Selection, words: str) -> Template:
    return lambda v: lines.word(v.text(words)).newest("rare word, newest 100")


def phrase_count(lines: Selection, phrases: str) -> Template:
    return lambda v: lines.phrase(v.text(phrases)).count("phrase, count")


def substring_count(lines: Selection, word: str) -> Template:
    parts = [word[start : start + 10] for start in range(1, len(word) - 10)]
    return lambda v: lines.substring(v.pick(parts)).count("substring in a word, count")


def regex_count(lines: Selection, regex: str) -> Template:
    """# is replaced by a class of digits."""
    return lambda v: lines.regex(regex.replace("#", v.digits())).count("regex, any case, count")


def slow_count(lines: Selection, threshold: int) -> Query:
    return lines.above("duration_ms", threshold).count("duration_ms > x, count")


def user(v: Variant) -> Query:
    """The generator's users of nearby ranks have about as many lines."""
    user_id = f"u{100_000 + (1000 + v.number) * 7919 % 200_000}"
    clickhouse = f"hasAllTokens(body, '{user_id}') AND user_id = '{user_id}'"
    lines = SHOP.where(f"user_id:={user_id}", clickhouse, native=f"user_id:{user_id}")
    return lines.newest("user_id = x, newest 100")


TEMPLATES: list[Template] = [
    rare_word(SHOP, "quarantined, checksum, record, deadlock, waits, process"),
    lambda v: SHOP.word(v.text("created, completed, cache, finished, moved, hit")).count(
        "common word, count"
    ),
    phrase_count(
        SHOP,
        "connection refused, dial tcp, deadline exceeded, reset by peer, unexpected EOF, permission refused",
    ),
    substring_count(SHOP, "NullPointerException"),
    regex_count(SHOP, r"(?i)timed? ?out after #\d* ?ms"),
    lambda v: SHOP.newest("newest 100"),
    lambda v: (
        stream("shop", deployment=v.text("checkout, cart, catalog, payments, search, orders"))
        .equal("severity", "error")
        .newest("newest 100 errors of a deployment")
    ),
    lambda v: SHOP.word(v.text("rejected, miss, refreshed, served, Committed, failed")).newest(
        "newest 1,000 with a word", 1000
    ),
    lambda v: SHOP.histogram(),
    user,
    lambda v: slow_count(SHOP, v.near(2000)),
    lambda v: slow_count(SHOP, v.near(2001)).one_hour().native_only(),
    lambda v: (
        SHOP.above("status", 499)
        .above("duration_ms", v.near(1000))
        .newest("status >= 500 and slow, newest 100")
    ),
    lambda v: SHOP.has("user_id").top("top 10 user_id", "user_id"),
    lambda v: SHOP_JSON.has("path").top("top 10 path", "path"),
    lambda v: SHOP.distinct("user_id").native_only(),
    lambda v: SHOP.distinct("trace_id"),
    lambda v: SHOP.p99("duration_ms", "deployment"),
    lambda v: SHOP_JSON.has("status", 0).count_by("count by method and status", "method, status"),
    lambda v: SHOP.has("duration_ms", 0).largest("10 slowest requests", "duration_ms"),
    lambda v: stream(f"team-{v.near(52):03}").word("refused").newest("small namespace: word, newest 100"),
    lambda v: trace(v.sample("trace_id")),
    lambda v: trace_part(v.sample("trace_id"), "trace_id"),
    rare_word(ALL, "quarantined, mismatch, block, violates, ShareLock, transaction"),
    phrase_count(
        ALL,
        "connection refused, context deadline, connection reset, by policy, timeout after, probe failed",
    ),
    regex_count(ALL, r"(?i)timed? ?out after #\d+ ?ms"),
    lambda v: ALL.count("count").native_only(),
    lambda v: ALL.equal("severity", "error").newest("newest 100 errors"),
    lambda v: ALL.histogram(),
    lambda v: slow_count(ALL, v.near(2002)),
    lambda v: ALL.has("user_id").top("top 10 user_id", "user_id").native_only(),
    lambda v: ALL.p99("duration_ms", "deployment"),
    lambda v: SHOP.p99("duration_ms", "deployment").one_hour(),
]


def variant_of(index: int, number: int, traces: Sequence[str]) -> Query:
    """A query of `compare` over its whole time range, for the modes that choose their own."""
    # The offset gives the two trace queries different ids.
    trace_id = traces[(number + 4 * index) % len(traces)] if number else TRACE
    return TEMPLATES[index](Variant(number, lambda _: trace_id))


QUERIES = [variant_of(index, 0, []) for index in range(len(TEMPLATES))]


def access_log_panel(lines: Selection) -> Query:
    parsed = lines.where(
        '| extract ` HTTP/1.1" <code> `',
        "(extract(body, ' HTTP/1.1\" ([^ ]*) ') AS code) != ''",
        logql='| pattern `<_> HTTP/1.1" <code> <_>`',
    )
    return per_step(parsed.count_by("status of text access logs, by `pattern`", "code"))


GENERATED = Dataset(
    TEMPLATES,
    {
        "message String": MESSAGE,
        "duration_ms Float64": "simpleJSONExtractFloat(body, 'duration_ms')",
        "status UInt16": "simpleJSONExtractUInt(body, 'status')",
        "method LowCardinality(String)": "simpleJSONExtractString(body, 'method')",
        "path String": "simpleJSONExtractString(body, 'path')",
        "user_id String": "simpleJSONExtractString(body, 'user_id')",
        "trace_id String": "simpleJSONExtractString(body, 'trace_id')",
    },
    dashboard=[
        per_step(SHOP.by_level()),
        per_step(SHOP_JSON.has("status", 0).count_by("requests by status", "status")),
        per_step(SHOP.p99("duration_ms", "deployment")),
        per_step(SHOP.line_filter("connection refused").count_by("line filter by deployment", "deployment")),
        access_log_panel(stream("shop", container="envoy")),
        SHOP.line_filter("request failed").newest("newest 100 failures"),
    ],
    recent=[2, 3, 6, 10, 14, 17, 21, 24, 25, 27],
    stages=[
        lambda v: extracted_percentile(
            stream("shop", container="postgres").word("duration"), "duration: <ms> ms", v.pick(range(94, 100))
        ),
        lambda v: newest_per_client(
            stream("shop", container="java").phrase(
                v.text("to PACKED, from NEW, from PAID, from PACKED, to NEW, to PAID")
            ),
            r" by (?P<client>\w+)@",
        ),
        lambda v: failure_percentage(
            SHOP_JSON, "status", v.pick([503, 500, 400, 404, 429, 502]), "deployment"
        ),
        lambda v: top_error_pods(SHOP, "severity"),
        lambda v: with_value_from(
            SHOP.phrase("order created"),
            "user_id",
            SHOP.above("status", 499).above("duration_ms", v.near(3000)),
        ).count("subquery, count"),
    ],
)


def external(rare: str, common: str, phrases: str, *specific: Template) -> Dataset:
    """VictoriaLogs' results are not checked: it splits JSON lines into fields, which can replace labels,
    and tokenizes differently.
    """
    queries: list[Template] = [
        lambda v: ALL.word_in_any_case(v.text(rare)).newest("rare word, newest 100"),
        lambda v: ALL.word_in_any_case(v.text(common)).count("common word, count"),
        phrase_count(ALL, phrases),
        *specific,
        lambda v: ALL.newest("newest 1,000", 1000),
        lambda v: ALL.histogram(),
        lambda v: ALL.top("top 10 pods", "pod").native_only(),
    ]
    return Dataset(queries, has_speed_targets=False, checks_victoria=False)


# Logs of PostgreSQL, PgBouncer, Cassandra, Kafka, Apache and microservices.
REAL = external(
    "deadlock, refused, panic, fatal, unexpected, invalid",
    "duration, log, statement, user, client, info",
    "closing because, SELECT abalance, client close, close request, FROM pgbench, SET abalance",
    substring_count(ALL, "CompactionExecutor"),
    regex_count(ALL, r"(?i)duration: #\d*\.\d+ ms"),
)

INCIDENT_TRACE = "extract(body, 'TraceID: ([0-9a-f]{32})')"
# Logs of the Train Ticket microservices, with a trace id in most lines.
INCIDENTS = external(
    "calculaterefund, drawback, cancelorder, ticketcollect, ticketexecute, refund",
    "ticket, route, seat, order, train, station",
    "Seat request, Routes Response is, Get Route By, Query config, Sold Ticket, Get Route",
    substring_count(ALL, "getRestTicketNumber"),
    regex_count(ALL, r"(?i)trip ?id: [a-z]\d*#\]"),
    lambda v: trace(v.sample(INCIDENT_TRACE)),
    lambda v: trace_part(v.sample(INCIDENT_TRACE)),
)
