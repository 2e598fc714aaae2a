"""Tests single sign-on in Chromium, and the provider's tokens on every API."""

import json
import re
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from urllib.parse import quote

import pytest
from harness import ADMIN, ENVIRONMENT, PROGRAM, TIMEOUT_S, Server, audit_lines, serving
from identity import CLIENT_SECRET, NODE, PACKAGE, ROBOT, Provider, make_ca, mock_kubernetes, running_provider
from playwright.sync_api import Browser, Page, expect

pytestmark = pytest.mark.skipif(
    not (NODE and PACKAGE.exists()), reason="node or its oidc-provider package not found"
)
expect.set_options(timeout=TIMEOUT_S * 1000)

Start = Callable[[str, Path], AbstractContextManager[Server]]

VIEW = "/?namespace=shop&query=checkout&since=2026-01-01T00:00:00Z"
COUNT = "/api/v1/count?namespace=shop"


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("sign-in")


@pytest.fixture(scope="module")
def provider(files: Path) -> Iterator[Provider]:
    with running_provider(files) as provider:
        yield provider


@pytest.fixture(scope="module")
def start(files: Path, provider: Provider) -> Iterator[Start]:
    """Starts servers that share nothing but their settings."""
    (files / "secret").write_text(CLIENT_SECRET + "\n")
    (files / "tokens.json").write_text(
        json.dumps(
            [{"token": ADMIN, "principal": "admin", "read": ["*"], "write": ["*"], "administer": ["*"]}]
        )
    )
    with mock_kubernetes(files) as kubeconfig:

        @contextmanager
        def started(name: str, ca: Path) -> Iterator[Server]:
            oidc = {
                "issuer-url": provider.issuer,
                "client-id": "logs",
                "client-secret-file": files / "secret",
                "ca-file": ca,
            }
            oidc |= {"scopes": "email,groups", "username-claim": "email", "groups-claim": "groups"}
            flags = [f"--oidc-{flag}={value}" for flag, value in oidc.items()]
            flags += [
                "--access=kubernetes",
                f"--tokens={files / 'tokens.json'}",
                f"--audit-log={files / name}.audit",
            ]
            with serving(files / name, *flags, variables={"KUBECONFIG": str(kubeconfig)}) as server:
                yield server

        yield started


@pytest.fixture(scope="module")
def first(start: Start, provider: Provider) -> Iterator[Server]:
    with start("first", provider.ca) as server:
        provider.configure(f"{server.url}/", rotate=False)
        for namespace in ["shop", "bank"]:
            server.write(
                namespace, {"timestamp": "2026-02-01T00:00:00Z", "message": f"checkout of {namespace} failed"}
            )
        yield server


@pytest.fixture
def page(browser: Browser, first: Server) -> Iterator[Page]:
    # Only the browser skips the provider's certificate. The server verifies it.
    with browser.new_context(base_url=first.url, ignore_https_errors=True) as context:
        context.set_default_timeout(TIMEOUT_S * 1000)
        page = context.new_page()
        errors: list[object] = []
        page.on("pageerror", lambda error: errors.append(error))
        page.goto(VIEW)
        yield page
        assert not errors


def sign_in(page: Page, user: str) -> None:
    page.get_by_role("button", name="Use single sign-on").click()
    page.locator("[name=login]").fill(user)
    page.locator("[name=password]").fill("any")
    page.get_by_role("button", name="Sign-in").click()
    page.get_by_role("button", name="Continue").click()


def expect_ana(page: Page) -> None:
    expect(page.locator("#results")).to_contain_text("checkout of shop failed")
    expect(page.locator("#user")).to_have_text("ana@example.com")
    assert "query=checkout" in page.url and "code=" not in page.url


def test_sign_in_renewal_and_sign_out_work_across_two_servers(
    page: Page, provider: Provider, start: Start, files: Path
) -> None:
    with start("second", provider.ca) as second:
        page.route(
            "**/auth/v1/finish",
            lambda route: route.fulfill(response=route.fetch(url=f"{second.url}/auth/v1/finish")),
        )
        sign_in(page, "ana")
        expect_ana(page)
        page.unroute("**/auth/v1/finish")
        [line] = audit_lines(files / "second.audit", last_action="sign_in")
        assert (line["user"], line["provider"], line["outcome"]) == ("ana@example.com", "oidc", "ok")

    page.evaluate("token => sessionStorage.setItem('siltstone-token', token)", provider.token(exp=1))
    with page.expect_response("**/auth/v1/finish"):
        page.goto(VIEW, wait_until="commit")
    expect_ana(page)

    other_tab = page.context.new_page()
    other_tab.goto(VIEW)
    other_tab.get_by_role("button", name="Use single sign-on").click()
    expect_ana(other_tab)

    page.get_by_role("button", name="Sign out").click()
    page.get_by_role("button", name="Yes, sign me out").click()
    for tab in [page, other_tab]:
        expect(tab.get_by_role("button", name="Use single sign-on")).to_be_visible()
        assert tab.evaluate("sessionStorage.length") == 0
    page.get_by_role("button", name="Use single sign-on").click()
    expect(page.locator("[name=password]")).to_be_visible()
    assert not re.search(r"eyJ|s3cret", (files / "first.audit").read_text())


def test_a_foreign_or_cancelled_sign_in_is_rejected(page: Page) -> None:
    page.get_by_role("button", name="Use single sign-on").click()
    expect(page.locator("[name=login]")).to_be_visible()
    page.goto("/?code=planted&state=guessed")
    expect(page.get_by_role("dialog")).to_contain_text("not started in this tab")

    page.get_by_role("button", name="Use single sign-on").click()
    page.get_by_role("link", name="Cancel").click()
    expect(page.get_by_role("dialog")).to_contain_text("The provider rejected the sign-in")


def test_every_api_accepts_the_tokens_of_the_provider_and_of_kubernetes(
    first: Server, provider: Provider
) -> None:
    def streams(namespace: str, token: str) -> int:
        _, response = first.send(
            "/loki/api/v1/series?start=1767225600&end=1772323200&match[]="
            + quote(f'{{namespace="{namespace}"}}'),
            token,
        )
        return len(response["data"])

    ana, expired = provider.token(), provider.token(exp=1)
    assert first.cli("count", "--namespace", "shop", token=ana).split()[0] == "1"
    assert [
        first.status(COUNT, token) for token in [ana, ROBOT, ADMIN, expired, provider.token(aud="other")]
    ] == [200, 200, 200, 401, 401]
    assert [streams("shop", ana), streams("bank", ana), streams("bank", ROBOT)] == [1, 0, 1]
    assert [
        first.status("/api/v1/count?namespace=bank", token)
        for token in [ana, provider.token(groups=["system:masters"])]
    ] == [403, 403]
    assert first.status("/loki/api/v1/labels", expired) == 401
    assert first.call_tool("count", ana, namespace="shop")[1]["result"]["structuredContent"]["count"] == 1
    assert first.call_tool("count", expired, namespace="shop")[0] == 401
    assert first.send(COUNT, "wrong-token")[1]["error"].endswith(
        "Kubernetes reported: no webhook knows TOKEN"
    )


def test_mcp_clients_are_directed_to_the_provider(first: Server, provider: Provider) -> None:
    metadata = first.send("/.well-known/oauth-protected-resource/mcp", None, headers={"host": "logs.example"})
    expected = {
        "resource": "https://logs.example/mcp",
        "authorization_servers": [provider.issuer],
        "scopes_supported": ["openid", "email", "groups"],
    }
    assert metadata == (200, expected)


def test_a_rotated_key_replaces_the_old_one_without_a_restart(first: Server, provider: Provider) -> None:
    old = provider.token()
    assert first.status(COUNT, old) == 200
    provider.configure(f"{first.url}/", rotate=True)
    assert [first.status(COUNT, token) for token in [provider.token(), old]] == [200, 401]


def test_a_provider_with_another_ca_is_not_trusted_and_other_tokens_still_work(
    start: Start, provider: Provider, files: Path
) -> None:
    with start("distrustful", make_ca(files, "other")) as server:
        status, response = server.send(COUNT, provider.token())
        assert status == 503 and "certificate" in response["error"]
        assert "failed to load the keys of the OIDC provider" in server.cli(
            "status", "--output=json", token=ROBOT
        )


def test_a_provider_requires_kubernetes_to_decide_permissions(tmp_path: Path) -> None:
    flags = [
        "--data",
        str(tmp_path),
        "--listen=127.0.0.1:0",
        "--oidc-issuer-url=https://127.0.0.1:1",
        "--oidc-client-id=logs",
    ]
    ended = subprocess.run(
        [PROGRAM, "dev", *flags], env=ENVIRONMENT, capture_output=True, text=True, timeout=TIMEOUT_S
    )
    assert ended.returncode == 2 and "--access" in ended.stderr
