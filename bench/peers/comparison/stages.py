"""Builds the queries with analysis stages, which are reported apart from the numbered ones."""

from dataclasses import replace

from .queries import LINE, Query, Selection, flat, sql, sql_string


def extracted_percentile(lines: Selection, pattern: str, percentile: int) -> Query:
    """Every line matches `pattern`, which has the placeholder <ms>."""
    regex, fraction = sql_string(pattern.replace("<ms>", "([0-9.]+)")), percentile / 100
    query = lines.query(
        "`extract`, percentile by pod",
        "table",
        lines.request("search", f'| extract "{pattern}" | stats p{percentile}(ms) as p by pod'),
        None,
        f'extract "{pattern}" | stats by (pod) quantile({fraction}, ms) p',
        f"pod, quantileExactInclusive({fraction})(toFloat64OrNull(extract(body, {regex})))",
        "GROUP BY ALL",
    )
    return replace(query, estimate="percentile")


def newest_per_client(lines: Selection, regex: str) -> Query:
    """`regex` has the group `client`. In VictoriaLogs, `row_max` is faster than `partition by`."""
    stages = f'| regexp "{regex}" | dedup client | rename client as who'
    return lines.query(
        "`regexp` and `dedup`, newest 100",
        "lines",
        lines.request("search", stages, order="newest", limit=100),
        None,
        f"extract_regexp `{regex}` | stats by (client) max(_time) t, row_max(_time) r | last 100 by (t) "
        "| fields r | unpack_json from r | delete r | rename client as who",
        f"{LINE}, extract(body, {sql_string(regex)}) who",
        "ORDER BY timestamp DESC LIMIT 1 BY who LIMIT 100",
    )


def failure_percentage(lines: Selection, status: str, status_min: int, by: str) -> Query:
    lines = lines.has(status, 0)
    counts = f"count() as n, count_if({status}>={status_min}) as bad"
    return lines.query(
        f"`count_if` and `eval`, failures by {by}",
        "table",
        lines.request("search", f"| stats {counts} by {by} | eval pct = 100 * bad / n | fields {by}, pct"),
        None,
        f"stats by ({by}) count() n, count() if ({status}:>={status_min}) bad "
        f"| math 100 * bad / n as pct | fields {by}, pct",
        f"{flat(by)}, 100 * countIf({flat(status)} >= {status_min}) / count()",
        "GROUP BY ALL",
    )


def top_error_pods(lines: Selection, level: str) -> Query:
    """`level` is the peers' field. No line is more severe than an error."""
    lines = lines.where(f"{level}:=error", f"{level} = 'error'", native="severity>=error")
    return lines.query(
        "`top` 5 pods by errors",
        "top",
        lines.request("search", "| top 5 pod"),
        None,
        "top 5 by (pod)",
        "pod, count() n",
        "GROUP BY ALL ORDER BY n DESC LIMIT 5",
    )


def with_value_from(lines: Selection, name: str, source: Selection) -> Selection:
    return lines.where(
        f"{name}:in({source.victoria} | fields {name})",
        f"{flat(name)} IN ({sql(flat(name), source.clickhouse)})",
        native=f"{name}:in({source.native} | fields {name})",
    )
