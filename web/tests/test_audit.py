"""Tests the audit log through every API."""

import json
from pathlib import Path
from urllib.parse import quote

from harness import ADMIN, TEAM, audit_lines, serving

WRONG = "wrong-wrong-wrong-wrong"


def test_each_call_logs_one_line_without_tokens_or_deleted_text(tmp_path: Path) -> None:
    admin = {"token": ADMIN, "principal": "admin", "read": ["*"], "write": ["*"], "administer": ["*"]}
    admin["delete"] = ["*"]
    (tmp_path / "tokens.json").write_text(
        json.dumps([admin, {"token": TEAM, "principal": "team", "read": ["shop"], "write": ["shop"]}])
    )
    log = tmp_path / "audit.log"
    as_json = {"content-type": "application/json"}

    def push(*namespaces: str) -> bytes:
        return json.dumps(
            {
                "streams": [
                    {"stream": {"namespace": name}, "values": [["1", "password hunter2"]]}
                    for name in namespaces
                ]
            }
        ).encode()

    with serving(tmp_path / "data", f"--tokens={tmp_path / 'tokens.json'}", f"--audit-log={log}") as server:
        for namespace in ["shop", "bank"]:
            server.write(namespace, {"timestamp": "2026-02-01T00:00:00Z", "message": "password hunter2"})
        server.status("/api/v1/histogram?namespace=shop", ADMIN)
        skipped = len(audit_lines(log, last_action="histogram"))

        delete = "/loki/api/v1/delete?start=0000000001&query=" + quote('{namespace="bank"} |= "hunter2"')
        server.status("/ready", None)
        server.status(
            "/api/v1/search?namespace=*&query=a%0Ab&since=2026-01-01T00:00:00Z",
            TEAM,
            headers={"x-forwarded-for": "192.0.2.7"},
        )
        server.status("/api/v1/export?namespace=shop", TEAM)
        server.status("/api/v1/export?namespace=bank", TEAM)
        server.status("/api/v1/tail?namespace=shop", TEAM)
        server.status("/api/v1/count?namespace=shop", WRONG)
        server.call_tool("count", TEAM, namespace="shop")
        server.status("/loki/api/v1/query_range?query=" + quote('{namespace=~".+"}'), TEAM)
        server.status("/loki/api/v1/query_range?query=" + quote('{namespace="bank"}'), TEAM)
        server.status("/loki/api/v1/push", TEAM, push("shop"), as_json)
        server.status("/loki/api/v1/push", TEAM, push("shop", "bank"), as_json)
        server.status("/v1/logs", None, b"{}", as_json)
        server.status(delete, TEAM, b"")
        server.status(delete, ADMIN, b"")
        server.cli("delete", "--namespace", "shop", "--since", "2026-01-01", "--yes", "hunter2")
        server.cli("retention", "30y", "--namespace", "shop", "--yes")
        lines = audit_lines(log, last_action="set_retention")[skipped:]

    summary = [
        (line.get("user"), line["api"], line["action"], line["outcome"], *line.get("namespaces", []))
        for line in lines
    ]
    assert summary[:12] == [
        ("team", "json", "search", "ok", "shop"),
        ("team", "json", "export", "ok", "shop"),
        ("team", "json", "export", "denied", "bank"),
        ("team", "json", "tail", "ok", "shop"),
        (None, "json", "count", "unauthenticated"),
        ("team", "mcp", "count", "ok", "shop"),
        ("team", "loki", "query_range", "ok", "shop"),
        ("team", "loki", "query_range", "denied", "bank"),
        ("team", "loki", "write", "denied", "bank", "shop"),
        (None, "otlp", "write", "unauthenticated"),
        ("team", "loki", "delete_entries", "denied", "bank"),
        ("admin", "loki", "delete_entries", "ok", "bank"),
    ]
    assert (lines[0]["query"], lines[0]["details"], lines[0]["forwarded_for"]) == (
        "a\nb",
        {"since": "2026-01-01T00:00:00Z"},
        "192.0.2.7",
    )
    assert (lines[7]["query"], lines[8]["denied_namespaces"], lines[11]["details"]["entries"]) == (
        '{namespace="bank"}',
        ["bank"],
        1,
    )
    [deleted] = [
        line for line in lines[12:] if line["action"] == "delete_entries" and not line["details"]["dry_run"]
    ]
    assert (deleted["api"], deleted["namespaces"], deleted["details"]["entries"]) == ("grpc", ["shop"], 1)
    assert (summary[-1], lines[-1]["details"]) == (
        ("admin", "grpc", "set_retention", "ok", "shop"),
        {"retention": "30y", "entries": 2},
    )
    assert {line["source"] for line in lines} == {"127.0.0.1"}
    assert not any(secret in log.read_text() for secret in [ADMIN, TEAM, WRONG, "hunter2"])
