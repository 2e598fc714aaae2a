"""The queries of the mode `formats`, whose lines are defined in mkdata/formats.go.

Each runs in one of Siltstone's languages. The peers' queries use what a user who knows the data would: the
fields that can hold a value, and a word that narrows a scan.
"""

from .datasets import access_log_panel, phrase_count, rare_word, regex_count, trace, trace_part
from .queries import (
    ALL,
    MESSAGE,
    Dataset,
    Query,
    Selection,
    Template,
    Variant,
    in_fields,
    per_step,
    sql_string,
    stream,
)
from .stages import (
    extracted_percentile,
    failure_percentage,
    newest_per_client,
    top_error_pods,
    with_value_from,
)

APP, APPS = stream("apps-01", container="app"), stream("*", container="app")
EDGE, AUDIT, JOBS = stream("edge-01"), stream("audit-01"), stream("jobs-01")
RAILS, SIDECARS = stream("web-01", container="rails"), stream("*", container="istio-proxy")
FREE_TEXT = stream("*", container="legacy")


def json_text(name: str) -> str:
    return f"simpleJSONExtractString(body, '{name}')"


def captured(regex: str) -> str:
    return f"extract(body, '{regex}')"


def only_in(container: str, expression: str, otherwise: str = "''") -> str:
    return f"if(container = '{container}', {expression}, {otherwise})"


def array_member(v: Variant) -> Query:
    role = v.text("owner, viewer, editor, billing, support, admin")
    lines = APP.where(f"user.roles:{role}", f"has(user_roles, '{role}')", native=f"user.roles:{role}")
    return lines.count_by("array element, grouped", "user.plan")


def array_object(v: Variant) -> Query:
    sku = f"SKU-{v.near(10_020)}"
    lines = APPS.where(f'order.items:"{sku}"', f"has(skus, '{sku}')", native=f"order.items.sku:{sku}")
    return lines.count_by("member of an object in an array, grouped", "namespace")


def array_index(v: Variant) -> Query:
    verb = v.text("delete, get, list, watch, update, patch")
    return AUDIT.where(
        f"verb:={verb} | extract `[<source>]` from sourceIPs",
        f"verb = '{verb}' AND (sourceIPs[1] AS source) != ''",
        logql=f'| json verb, source="sourceIPs[0]" | verb="{verb}"',
    ).top("top 10 first array elements", "source")


def key_and_value(v: Variant) -> Query:
    code = v.pick([404, 503, 500, 502, 429, 403])
    lines = EDGE.where(
        f"response_code:={code}", f"response_code = {code}", logql=f'|= `"response_code":{code}`'
    )
    return lines.count('`"key":value` as line filter')


def key_and_text(v: Variant) -> Query:
    country = v.text("US, DE, GB, FR, JP, BR")
    text = f'"country":"{country}"'
    lines = APPS.where(f"card.country:={country}", f"card_country = '{country}'", logql=f"|= `{text}`")
    return lines.count('`"key":"text"` as line filter')


def role_or_plan(v: Variant) -> Query:
    value = v.text("viewer, editor, member, enterprise, admin, owner")
    return APP.where(
        in_fields(f'"{value}"', ["user.roles", "user.plan"]),
        f"(has(user_roles, '{value}') OR user_plan = '{value}')",
        logql=f'|= "{value}"',
    ).count("value as line filter, count")


def escaped_string(v: Variant) -> Query:
    event = v.text("account, order, invoice, basket, product, customer") + ".created"
    lines = APP.where(f'payload:"{event}"', f"payload LIKE '%{event}%'", native=f'payload:"{event}"~0')
    return lines.count("phrase in an escaped string")


def slow_rails(v: Variant) -> Query:
    limit = v.near(200)
    return RAILS.where(
        f'Completed | extract " in <ms>ms" | filter ms:>{limit}',
        f"hasAllTokens(body, 'Completed') AND toUInt32OrZero(extract(body, ' in ([0-9]+)ms')) > {limit}",
        logql=rf'|= "Completed" | regexp ` in (?P<ms>\d+)ms` | ms > {limit}',
    ).count("`regexp` and comparison")


def top_actions(v: Variant) -> Query:
    suffix = "as " + v.text("CSV, HTML, JSON, TURBO_STREAM, XML, PDF")
    return (
        RAILS.line_filter(suffix)
        .where(
            '| extract "Processing by <action> as "',
            "(extract(body, 'Processing by ([^ ]+) as ') AS action) != ''",
            logql="| pattern `<_>Processing by <action> as <_>`",
        )
        .top("top 10 names by `pattern`", "action")
    )


def slow_sidecars(v: Variant) -> Query:
    """No line filter narrows this one."""
    limit = v.near(300)
    return SIDECARS.where(
        f'| extract ` "-" <_> <_> <ms> ` | filter ms:>{limit}',
        f"toUInt32OrZero(splitByChar(' ', body, 12)[12]) > {limit}",
        logql=f'| pattern `<_> "-" <_> <_> <ms> <_>` | ms > {limit}',
    ).count_by("`pattern` on every sidecar line", "namespace")


def slow_jobs(v: Variant) -> Query:
    limit = v.near(100)
    return JOBS.where(
        f"elapsed_ms | unpack_logfmt fields (elapsed_ms, queue) | filter elapsed_ms:>{limit}",
        f"elapsed_ms > {limit}",
        logql=f'|= "elapsed_ms" | logfmt | elapsed_ms > {limit}',
    ).count_by("`logfmt` and comparison, grouped", "queue")


def address(v: Variant) -> Query:
    ip = v.sample(json_text("client_ip"))
    regex = sql_string(r"\b" + ip.replace(".", r"\.") + r"\b")
    clickhouse = f"hasAllTokens(body, '{ip}') AND match(body, {regex})"
    return ALL.where(f'(client_ip:="{ip}" OR "{ip}")', clickhouse, native=f'"{ip}"').newest("IP address")


def uuid_start(v: Variant) -> Query:
    start = v.sample(json_text("request_id"))[:11]
    clickhouse = f"hasAllTokens(body, '{start[:8]}') AND body LIKE '%{start}%'"
    lines = ALL.where(in_fields(f'"{start}"*', ["request_id"]), clickhouse, logql=f'|= "{start}"')
    return lines.newest("start of a UUID")


def errors(lines: Selection) -> Selection:
    return lines.where(
        "level:=error", "level = 'error'", native="severity:error", logql='| detected_level="error"'
    )


def host(v: Variant) -> Selection:
    return EDGE.equal(
        "authority", v.text("gateway, checkout, cart, catalog, payments, search") + ".example.com"
    )


TEMPLATES: list[Template] = [
    array_member,
    array_object,
    array_index,
    key_and_value,
    escaped_string,
    slow_rails,
    top_actions,
    slow_sidecars,
    slow_jobs,
    lambda v: ALL.line_filter(v.sample(json_text("charge")), "charge").newest("base62 id as line filter"),
    lambda v: trace(v.sample(json_text("trace_id"))),
    lambda v: ALL.word(v.sample(json_text("event_id")), "event_id").newest("ULID"),
    lambda v: ALL.phrase(v.sample(json_text("request_id")), "request_id").newest("UUID"),
    uuid_start,
    lambda v: trace_part(v.sample(json_text("trace_id")), "trace_id"),
    address,
    phrase_count(
        ALL, "dial tcp, context deadline, reset by peer, unexpected EOF, refused by policy, from cached"
    ),
    lambda v: ALL.substring(
        v.text("portedOper, legalStat, PointerExc, legalArgum, lassCastE, berFormatE"), "error.type"
    ).count("substring in a word, count"),
    regex_count(stream("infra-01"), r"(?i)timed? ?out after #\d* ?ms"),
    rare_word(stream("infra-01"), "deadlock, violates, detected, ShareLock, waits, transaction"),
    lambda v: FREE_TEXT.word(v.text("Mozilla, abalance, Eden, Gecko, Metaspace, KHTML")).count(
        "word in free text, count"
    ),
    lambda v: errors(stream(f"apps-{v.pick(range(6, 0, -1)):02}", container="app")).newest(
        "newest 100 errors"
    ),
    lambda v: RAILS.logql_only().newest("newest 100"),
    lambda v: APPS.histogram("level"),
    lambda v: EDGE.top("top 10 paths", "path").native_only(),
    lambda v: host(v).p99("duration_ms", "upstream_cluster").native_only(),
    lambda v: APP.logql_only().p99("duration_ms", "http.route"),
    lambda v: (
        APPS.logql_only()
        .above("duration_ms", v.near(500))
        .count_by("slow requests by nested field", "http.status")
    ),
    lambda v: (
        AUDIT.native_only()
        .equal("objectRef.resource", v.text("events, leases, pods, configmaps, endpoints, secrets"))
        .above("responseStatus.code", 399)
        .top("top 10 users of failed audit events", "user.username")
    ),
    lambda v: APPS.equal("tenant", f"org-{v.near(1003)}").distinct("user.id").native_only(),
    lambda v: EDGE.largest("10 slowest requests", "duration_ms"),
    lambda v: ALL.line_filter(v.sample(captured("(SKU-2[0-9]+)")), "order.items").newest(
        "name and number as line filter"
    ),
    lambda v: ALL.substring(v.sample(captured("resourceVersion=([0-9]+)")), "requestURI").newest(
        "number as substring"
    ),
    lambda v: ALL.substring(v.sample(json_text("request_id"))[9:23], "request_id").newest("middle of a UUID"),
    role_or_plan,
    key_and_text,
    lambda v: SIDECARS.phrase(
        v.text("200 - via_upstream, GET /v2/account, POST /v2, GET /v2/order, local default, GET /v2/invoice")
    ).newest("common phrase, newest 1,000", 1000),
]

# simpleJSON functions, the cheapest, find the first key of a name at any depth.
FORMATS = Dataset(
    TEMPLATES,
    {
        "message String": MESSAGE,
        "level LowCardinality(String)": json_text("level"),
        "trace_id String": json_text("trace_id"),
        "request_id String": json_text("request_id"),
        "error_type LowCardinality(String)": json_text("type"),
        "card_country LowCardinality(String)": json_text("country"),
        "requestURI String": json_text("requestURI"),
        "tenant LowCardinality(String)": json_text("tenant"),
        "user_id String": json_text("id"),
        "user_plan LowCardinality(String)": json_text("plan"),
        "user_roles Array(LowCardinality(String))": (
            "JSONExtract(simpleJSONExtractRaw(body, 'roles'), 'Array(String)')"
        ),
        "skus Array(String)": only_in("app", """extractAll(body, '"sku":"([^"]+)')""", "[]"),
        "payload String": json_text("payload"),
        "http_route LowCardinality(String)": json_text("route"),
        "http_status UInt16": "simpleJSONExtractUInt(body, 'status')",
        "duration_ms Float64": "simpleJSONExtractFloat(body, 'duration_ms')",
        "response_code UInt16": "simpleJSONExtractUInt(body, 'response_code')",
        "path String": json_text("path"),
        "authority LowCardinality(String)": json_text("authority"),
        "upstream_cluster LowCardinality(String)": json_text("upstream_cluster"),
        "verb LowCardinality(String)": json_text("verb"),
        "sourceIPs Array(String)": "JSONExtract(simpleJSONExtractRaw(body, 'sourceIPs'), 'Array(String)')",
        "user_username LowCardinality(String)": json_text("username"),
        "objectRef_resource LowCardinality(String)": json_text("resource"),
        "responseStatus_code UInt16": "simpleJSONExtractUInt(body, 'code')",
        "queue LowCardinality(String)": only_in("worker", "extract(body, ' queue=([^ ]+)')"),
        "elapsed_ms Float64": only_in("worker", "toFloat64OrZero(extract(body, ' elapsed_ms=([^ ]+)'))", "0"),
    },
    dashboard=[
        per_step(APP.by_level("level")),
        per_step(EDGE.has("response_code", 0).count_by("requests by status", "response_code")),
        per_step(APP.p99("duration_ms", "deployment")),
        per_step(RAILS.line_filter("connection refused").count_by("line filter by deployment", "deployment")),
        access_log_panel(stream("web-01", container="istio-proxy")),
        errors(APP).logql_only().newest("newest 100 errors"),
    ],
    recent=[3, 5, 9, 10, 12, 16, 17, 21, 24, 27],
    stages=[
        lambda v: extracted_percentile(RAILS.word("Completed"), " in <ms>ms", v.pick(range(94, 100))),
        lambda v: newest_per_client(
            stream(f"web-{v.pick(range(6, 0, -1)):02}", container="rails").word("Started"),
            r" for (?P<client>[0-9.]+) at ",
        ),
        lambda v: failure_percentage(
            APP, "http.status", v.pick([503, 500, 400, 404, 429, 502]), "http.route"
        ),
        lambda v: top_error_pods(APPS, "level"),
        lambda v: with_value_from(
            APP.phrase("charge declined"),
            "tenant",
            APP.phrase("request failed").above("duration_ms", v.near(1000)),
        ).count("subquery, count"),
    ],
)
