"""Queries with stages, and their equivalents in DuckDB's SQL. Both return their rows in the same order."""

# Each of these corresponds to the view of the same name.
STATEMENTS = r'| regexp "duration: (?<took>(?<ms>\d+\.\d+) ms)" | where ms:*'
REQUESTS = r'namespace:apache* | extract "<ip> \"<verb> <url> HTTP/<_>\" <code> <sent> " | where ip:*'
LOGINS = r'| regexp "login attempt: db=(?<base>\w+) user=(?<who>\w+)"'
CALLS = r'namespace:sock-shop line_regex("^ts=.* took=[0-9.]+(µs|ms|s)$")'

VIEWS = r"""
CREATE OR REPLACE MACRO capture(text, regex) AS
    if(regexp_matches(text, regex), regexp_extract(text, regex, 1), NULL);
CREATE OR REPLACE MACRO bucket(unit, zone, ns) AS
    timezone(zone, date_trunc(unit, timezone(zone, to_timestamp(ns // 1000000000)))::TIMESTAMP)::TIMESTAMP;
CREATE OR REPLACE VIEW statements AS
    SELECT *, capture(body, 'duration: (\d+\.\d+) ms')::DOUBLE ms FROM logs WHERE ms NOT NULL;
CREATE OR REPLACE VIEW requests AS SELECT *, try_cast(sent AS BIGINT) size FROM (
    SELECT *, unnest(regexp_extract(
        body, '^(.*?) "(.*?) (.*?) HTTP/.*?" (.*?) (.*?) ', ['ip', 'verb', 'url', 'code', 'sent']))
    FROM logs WHERE namespace LIKE 'apache%') WHERE ip != '';
CREATE OR REPLACE VIEW logins AS
    SELECT *, capture(body, 'login attempt: db=(\w+) user=\w') base,
        capture(body, 'login attempt: db=\w+ user=(\w+)') who FROM logs;
CREATE OR REPLACE VIEW calls AS
    SELECT *, capture(body, ' method=(\w+)') AS method, capture(body, '^ts=.* took=([0-9.]+)[µm]?s$')::DOUBLE
        / CASE right(body, 2) WHEN 'µs' THEN 1e6 WHEN 'ms' THEN 1e3 ELSE 1 END took
    FROM logs WHERE namespace = 'sock-shop' AND took NOT NULL;
"""

# Of the field X.
AGGREGATES = {
    "count(number(X)), sum(X), avg(X), min(X), max(X)": "count(X), sum(X), avg(X), min(X), max(X)",
    "range(X), stddev(X), variance(X)": "max(X) - min(X), stddev_pop(X), var_pop(X)",
    "median(X), p95(X), percentile(X, 99.9)": "median(X), quantile_cont(X, 0.95), quantile_cont(X, 0.999)",
}

# On requests. None is the same text in SQL.
EXPRESSIONS = {
    "(sent + code) * 2 / 8 % 10 - 3": "(size + code::INT) * 2 / 8 % 10 - 3",
    "sent / (code - 200)": "size / nullif(code::INT - 200, 0)",
    'if(code >= 400 or verb in ("HEAD", "POST"), "odd", "ok")': (
        "if(code::INT >= 400 OR verb IN ('HEAD', 'POST'), 'odd', 'ok')"
    ),
    "if(sent > 5000 and not code = 206, ip)": "if(size > 5000 AND code != '206', ip, NULL)",
    'coalesce(number(sent), field("seq"))': "coalesce(size, seq)",
    "round(sent / 8, 2)": "round(size / 8, 2)",
    "round((5000 - sent) / 2)": "round((5000 - size) / 2)",
    "floor(-seq / 7) + ceil(seq / 3) + abs(30000 - seq)": None,
    "len(url)": None,
    "concat(lower(verb), container, upper(url), seq)": None,
    "trim(substr(body, 11, 7))": None,
    "substr(url, 20)": None,
    "substr(ip, -5, 3)": None,
    'split_part(url, "/", 3)': None,
    'split_part(url, ".", -1)': None,
    'replace(url, "/", "::")': None,
    r'replace_regex(url, "\d+", "$0")': r"regexp_replace(url, '\d+', '$0', 'g')",
    'starts_with(url, "/blog") or ends_with(url, ".png") or contains(url, "C")': None,
}


def aggregates(query: str, field: str, view: str, column: str) -> tuple[str, str]:
    return (
        f"{query} | stats {', '.join(AGGREGATES).replace('X', field)} by pod",
        f"SELECT pod, {', '.join(AGGREGATES.values()).replace('X', column)} "
        f"FROM {view} GROUP BY 1 ORDER BY 1",
    )


def expression(text: str, sql: str | None) -> tuple[str, str]:
    sql = sql or text.replace('"', "'")
    return f"{REQUESTS} | eval x = {text} | fields seq, x", f"SELECT seq, {sql} FROM requests ORDER BY -ns"


def calendar(unit: str, sql_unit: str, zone: str) -> tuple[str, str]:
    return (
        f'| stats count() by time({unit}, "{zone}")',
        f"SELECT bucket('{sql_unit}', '{zone}', ns), count() FROM logs GROUP BY 1 ORDER BY 1",
    )


CASES = [
    aggregates(STATEMENTS, "ms", "statements", "ms"),
    aggregates(STATEMENTS, "took", "statements", "ms / 1000"),
    aggregates(CALLS, "took", "calls", "took"),
    aggregates(REQUESTS, "sent", "requests", "size"),
    aggregates(REQUESTS, 'concat(sent, "KiB")', "requests", "size * 1024"),
    aggregates("pod:*", "len(body)", "logs WHERE pod != ''", "len(body)"),
    *(expression(*pair) for pair in EXPRESSIONS.items()),
    calendar("1h", "hour", "Asia/Kolkata"),
    calendar("1d", "day", "America/Los_Angeles"),
    calendar("week", "week", "Pacific/Auckland"),
    (
        "| stats count() by time(1w)",
        "SELECT bucket('week', 'UTC', ns), count() FROM logs GROUP BY 1 ORDER BY 1",
    ),
    calendar("month", "month", "Europe/Berlin"),
    calendar("3mo", "quarter", "America/Sao_Paulo"),
    calendar("year", "year", "Asia/Tokyo"),
    (
        'timestamp>=2015-01-01 timestamp<2025-01-01 | stats count() by time(day, "Europe/Berlin", fill)',
        """SELECT start, count(ns) FROM (
            SELECT timezone('Europe/Berlin', d)::TIMESTAMP AS start
            FROM generate_series(TIMESTAMP '2015-01-01', TIMESTAMP '2025-01-01', INTERVAL 1 DAY) t(d)
        ) LEFT JOIN logs ON start = bucket('day', 'Europe/Berlin', ns) GROUP BY 1 ORDER BY 1""",
    ),
    (
        f"{REQUESTS} | stats count(), max(sent) by time(1h, fill), verb",
        """WITH r AS (SELECT *, bucket('hour', 'UTC', ns) t FROM requests)
        SELECT t, verb, count(ns), max(size)
        FROM (SELECT unnest(generate_series(min(t), max(t), INTERVAL 1 HOUR)) t FROM r)
        CROSS JOIN (SELECT DISTINCT verb FROM r) LEFT JOIN r USING (t, verb) GROUP BY ALL ORDER BY 1, 2""",
    ),
    (
        f"{REQUESTS} | stats rate(), rate(sent) by time(1h)",
        "SELECT bucket('hour', 'UTC', ns), count() / 3600, sum(size) / 3600 "
        "FROM requests GROUP BY 1 ORDER BY 1",
    ),
    (
        f"{REQUESTS} | stats rate(), range(timestamp) | where rate() > 0",
        "SELECT n / s, s FROM (SELECT count() n, (max(ns) - min(ns)) / 1e9 s FROM requests) WHERE n > 0",
    ),
    (
        '| extract "duration: <ms> ms" | stats count(ms), count_distinct(ms) by namespace',
        """SELECT namespace, count(ms), count(DISTINCT ms)
        FROM (SELECT *, capture(body, '(?s)duration: (.*?) ms') ms FROM logs) GROUP BY 1 ORDER BY 1""",
    ),
    (
        '| extract "[<a>]<_> <b>" | fields a, b',
        r"SELECT capture(body, '(?s)\[(.*?)\].*? '), capture(body, '(?s)\[.*?\].*? (.*?)(?:\r?\n)?$') "
        "FROM logs ORDER BY -ns",
    ),
    (
        REQUESTS
        + ' | extract "/<area>/" from url | regexp "[.](?<kind>[a-z]+)$" from url | top 7 area, kind',
        """SELECT capture(url, '/(.*?)/') a, capture(url, '[.]([a-z]+)$') k, count() n FROM requests
        WHERE coalesce(a, k) NOT NULL GROUP BY ALL ORDER BY -n, a, k LIMIT 7""",
    ),
    (
        f"{REQUESTS} | stats count() as n, count_if(code>=400) as bad by ip | eval pct = 100 * bad / n "
        "| where pct > 1 and n - bad > 2 | rename pct as share | sort share desc",
        """SELECT ip, count() n, count_if(code::INT >= 400) bad, 100 * bad / n pct FROM requests
        GROUP BY 1 HAVING pct > 1 AND n - bad > 2 ORDER BY -pct, ip""",
    ),
    (
        '| stats count_if(severity:error or contains("timed out")), last(body), first(pod) by namespace',
        """SELECT namespace, count_if(severity = 'ERROR' OR contains(body, 'timed out')), arg_max(body, ns),
        arg_min(pod, ns) FROM logs GROUP BY 1 ORDER BY 1""",
    ),
    (
        f"{LOGINS} | dedup base, who | rename who as account | fields seq, base, account",
        "SELECT DISTINCT ON (base, who) seq, base, who FROM logins ORDER BY -ns",
    ),
    (
        f"{REQUESTS} | dedup url | where code != 200 | stats count(), first(url), last(sent / 1) by code",
        """SELECT code, count(), arg_min(url, ns), arg_max(size, ns)
        FROM (SELECT DISTINCT ON (url) * FROM requests ORDER BY -ns)
        WHERE code != '200' GROUP BY 1 ORDER BY 1""",
    ),
    ("| dedup body | stats count()", "SELECT count(DISTINCT body) FROM logs"),
    ("| top pod", "SELECT pod, count() n FROM logs WHERE pod != '' GROUP BY 1 ORDER BY -n, pod LIMIT 10"),
    (
        f"{CALLS} | where took * 2 > 100us | sort took desc | limit 900 "
        "| eval ms = took / 1ms | fields seq, ms",
        "SELECT seq, took * 1000 FROM calls WHERE took > 50e-6 ORDER BY -took, -ns LIMIT 900",
    ),
    (
        f"{CALLS} | stats sum(took) as total by method | where total > 1ms",
        "SELECT method, sum(took) total FROM calls GROUP BY 1 HAVING total > 0.001 ORDER BY 1",
    ),
    (
        "stops:* | stats count() by each(stops)",
        "SELECT stop, count(DISTINCT seq) FROM (SELECT seq, unnest(stops) stop "
        "FROM logs) GROUP BY 1 ORDER BY 1",
    ),
    (
        "stops:* | stats count_distinct(stops)",
        "SELECT count(DISTINCT stop) FROM (SELECT unnest(stops) stop FROM logs)",
    ),
    (
        "deployment IN (kafkagc-1, catalogue) namespace NOT IN (kafkagc-prod, none) | stats count()",
        "SELECT count() FROM logs "
        "WHERE deployment IN ('kafkagc-1', 'catalogue') AND namespace != 'kafkagc-prod'",
    ),
    (
        "pod:in(severity:error | top 3 pod | fields pod) | stats count() by pod",
        """SELECT pod, count() FROM logs WHERE pod IN (
            SELECT pod FROM logs WHERE severity = 'ERROR' GROUP BY 1 ORDER BY -count(), 1 LIMIT 3
        ) GROUP BY 1 ORDER BY 1""",
    ),
    (
        f"seq:in({REQUESTS} | eval after = seq + 1 | where sent > 9000 | fields after) | fields seq",
        "SELECT seq FROM logs WHERE seq IN (SELECT seq + 1 FROM requests WHERE size > 9000) ORDER BY -ns",
    ),
    (
        f"{REQUESTS} | where not ip:in({REQUESTS} | where code = 404 | fields ip) | stats count()",
        "SELECT count() FROM requests WHERE ip NOT IN (SELECT ip FROM requests WHERE code = '404')",
    ),
]
