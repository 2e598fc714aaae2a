"""One server with the demo's logs for all tests. Tests that write use their own namespaces."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from browsing import sign_in
from harness import ADMIN, CHROMIUM, TEAM, TIMEOUT_S, Server, chromium, serving, write_demo
from playwright.sync_api import Browser, Page

LINES = 60_000


@pytest.fixture(scope="session")
def data(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("data")


@pytest.fixture(scope="session")
def demo_link(data: Path) -> str:
    return write_demo(data, LINES)


@pytest.fixture(scope="session")
def entries(data: Path, demo_link: str) -> list[Any]:
    return [json.loads(line) for line in (data / f"sample-{LINES}.ndjson").read_text().splitlines()]


@pytest.fixture(scope="session")
def server(data: Path, demo_link: str) -> Iterator[Server]:
    admin = {"token": ADMIN, "principal": "admin", "read": ["*"], "write": ["*"], "administer": ["helpdesk"]}
    (data / "tokens.json").write_text(
        json.dumps([admin, {"token": TEAM, "principal": "team", "read": ["shop", "payments"]}])
    )
    with serving(data, "--tokens", str(data / "tokens.json")) as server:
        yield server


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    if not CHROMIUM:
        pytest.skip("chromium not found")
    with chromium() as browser:
        yield browser


@pytest.fixture
def page(browser: Browser, server: Server) -> Iterator[Page]:
    """A signed-in page.

    Fails the test on any script error, content security policy violation or request to another host.
    """
    with browser.new_context(
        base_url=server.url, permissions=["clipboard-read", "clipboard-write"], timezone_id="UTC"
    ) as context:
        page = context.new_page()
        page.set_default_timeout(TIMEOUT_S * 1000)
        wrong: list[object] = []
        page.on("pageerror", lambda error: wrong.append(error))
        page.on(
            "request", lambda request: None if request.url.startswith(server.url) else wrong.append(request)
        )
        page.on("console", lambda message: wrong.append(message.text) if "Policy" in message.text else None)
        page.goto("/?namespace=shop&since=1s")
        sign_in(page, ADMIN)
        yield page
        assert not wrong
