"""Tests the web UI in Chromium."""

import re
from typing import Literal
from urllib.parse import urlencode

import pytest
from browsing import MISPLACED, check_appearance, settled, sign_in, visit
from harness import ADMIN, HOUR, TEAM, Server
from playwright.sync_api import Browser, Page, expect


def expect_total(page: Page, server: Server) -> None:
    params = {name: value for name, value in settled(page).items() if name not in ("view", "columns")}
    count = server.get("count", **params)["count"]
    assert count > 1
    expect(page.locator("#total")).to_have_text(f"{count:,} entries")


def test_demo_url_shows_outage_and_links_to_its_lines(page: Page, server: Server, demo_link: str) -> None:
    first = server.get("changes", namespace="*", new_since=HOUR["since"], until=HOUR["until"])["suspects"][0]
    cause = f"{first['namespace']}/{first['deployment']}"
    page.goto(f"/?{demo_link}")
    suspect = page.get_by_role("region", name="Suspects").get_by_role("article").first
    expect(suspect).to_contain_text(cause)
    expect(suspect).to_be_in_viewport()
    chain = page.get_by_role("list", name="From symptom to cause")
    expect(chain.get_by_role("listitem").last).to_contain_text(cause)
    suspect.get_by_role("link").first.click()
    expect(page.locator("summary").first).to_contain_text(cause)
    page.go_back()
    change = page.locator("a.row:has(.count)").filter(has_text="no free connection").first
    count = change.locator(".count").inner_text()
    change.click()
    expect(page.locator("#total")).to_have_text(f"{count} entries")
    expect(page.locator("summary").first).to_contain_text("no free connection after 5s")


def test_search_and_completion_work_with_keyboard_only(page: Page, server: Server) -> None:
    visit(page, namespace="shop")
    page.keyboard.press("/")
    for typed, option in [("depl", "deployment:"), ("checko", "deployment:checkout")]:
        page.keyboard.type(typed)
        expect(page.get_by_role("option")).to_have_text([re.compile(f"^{option}")])
        page.keyboard.press("ArrowDown")
        page.keyboard.press("Enter")
    page.keyboard.type('"no free connection"\n')
    assert settled(page)["query"] == 'deployment:checkout "no free connection"'
    expect_total(page, server)
    for key in ["Escape", "j", "j", "Enter"]:
        page.keyboard.press(key)
    second = server.get("search", namespace="shop", query=settled(page)["query"])["rows"][1]
    page.get_by_role("button", name="Raw").click()
    expect(page.locator("[open] pre")).to_have_text(second["body"])
    expect(page.locator("[open] .context .row")).to_have_count(11)
    page.get_by_role("button", name="Only this pod").click()
    assert settled(page)["query"].endswith(f" pod:{second['pod']}")
    expect_total(page, server)


def test_drag_selects_time_range_and_history_and_links_restore_view(page: Page, server: Server) -> None:
    visit(page, namespace="shop", **HOUR)
    box = page.get_by_role("slider").bounding_box()
    assert box
    page.mouse.move(box["x"] + box["width"] * 29.5 / 60, box["y"] + 20)
    page.mouse.down()
    page.mouse.move(box["x"] + box["width"] * 15.5 / 60, box["y"] + 30, steps=3)
    page.mouse.up()
    assert [settled(page)[name][11:] for name in HOUR] == ["21:15:00", "21:30:00"]
    expect_total(page, server)
    lines = page.locator("summary").all_text_contents()
    page.get_by_role("button", name="Copy link").click()
    expect(page.get_by_role("status")).to_have_text("Link copied.")
    page.go_back()
    expect_total(page, server)
    for key in ["h", "Home", "ArrowRight", "Shift+ArrowRight", "Enter"]:
        page.keyboard.press(key)
    assert [settled(page)[name][11:] for name in HOUR] == ["21:01:00", "21:03:00"]
    page.goto(page.evaluate("navigator.clipboard.readText()"))
    expect(page.locator("summary")).to_have_text(lines)
    page.locator("summary").last.scroll_into_view_if_needed()
    expect(page.locator("summary")).to_have_count(2 * len(lines))


def test_new_patterns_are_marked_and_shortcut_runs_semantic_search(page: Page, server: Server) -> None:
    visit(page, namespace="shop", view="patterns", **HOUR)
    groups = server.get("patterns", namespace="shop", group="true", limit=25, **HOUR)["patterns"]
    expect(page.locator(".pattern .count")).to_have_text([f"{group['count']:,}" for group in groups])
    at = max(range(len(groups)), key=lambda at: groups[at]["variants"])
    page.locator(".pattern > a").nth(at).click()
    expect(page.locator("#total")).to_have_text(f"{groups[at]['count']:,} entries")
    page.go_back()
    page.get_by_role("button", name="Trends by deployment").click()
    expect(
        page.get_by_role("link").filter(has_text="no free connection").first.locator(".badge")
    ).to_have_text("new")
    expect(
        page.get_by_role("link").filter(has_text="request completed").first.locator(".badge")
    ).to_have_text("")
    visit(page, namespace="platform", query="the database refuses connections severity>=error", **HOUR)
    expect(page.get_by_role("status")).to_contain_text("No matching lines")
    page.keyboard.press("m")
    assert settled(page)["query"] == 'near:"the database refuses connections" severity>=error'
    expect(page.locator("summary").first).to_contain_text(re.compile("connection|clients"))


def test_a_named_index_is_chosen_from_a_menu(page: Page, server: Server) -> None:
    server.write("helpdesk", {"body": "two refunds declined"})
    server.cli("index", "create", "prose", "--namespace", "helpdesk", "--stemming", "english")
    visit(page, namespace="helpdesk", query="refund")
    expect(page.get_by_role("status")).to_contain_text("No matching lines")
    page.get_by_label("Index", exact=True).select_option("prose")
    expect(page.locator("summary mark")).to_have_text(["refunds"])
    assert settled(page)["index"] == "prose"
    server.cli("index", "drop", "prose")


def test_tail_shows_new_lines_and_pauses_while_line_is_open(page: Page, server: Server) -> None:
    server.write("live", {"body": "order one"})
    visit(page, namespace="live", query="order", view="tail")
    server.write("live", {"body": "something else"}, {"body": "order two"})
    expect(page.locator("summary .message")).to_have_text(["order two", "order one"])
    page.locator("summary").first.click()
    expect(page.get_by_role("status")).to_contain_text("Paused")
    server.write("live", {"body": "order three"})
    page.locator("summary").first.click()
    expect(page.locator("summary .message")).to_have_text(["order three", "order two", "order one"])


def test_markup_in_log_line_is_rendered_as_text(page: Page, server: Server) -> None:
    markup = """"><img src=x onerror="document.title='owned'"><script>document.title='owned'</script>"""
    server.write(
        "hostile",
        {"body": f"{markup} \u202eexe.txt {'w' * 5000}", "deployment": "<b>web</b>", "<b>name</b>": markup},
    )
    for view in ["patterns", "tail", "lines"]:
        visit(page, namespace="hostile", view=view)
        expect(page.locator(".message").last).to_contain_text(markup + r" \u{202e}exe.txt")
        expect(page.locator("main").locator("img, script, b")).to_have_count(0)
    page.locator("summary").click()
    expect(page.locator(".detail dl")).to_contain_text(markup)
    assert not page.evaluate(MISPLACED) and "owned" not in page.title()
    page.get_by_role("button", name="Only this <b>name</b>").click()
    settled(page)
    expect(page.locator("summary")).to_have_count(1)
    visit(page, namespace="hostile", query="(<b>x</b>")
    expect(page.locator("#error")).to_contain_text("(<b>x</b>")


def test_matches_are_highlighted_and_rendered_as_text(page: Page, server: Server) -> None:
    server.write("marked", {"body": '{"msg":"\U0001f642 <b>Disk</b> is \\"full\\", not fully","code":28}'})
    for view in ["tail", "lines"]:
        visit(page, namespace="marked", view=view, query='"b disk" full code:28')
        expect(page.locator("summary mark")).to_have_text(["b>Disk", "full"])
        expect(page.locator("summary .message")).to_have_text('\U0001f642 <b>Disk</b> is "full", not fully')
    page.locator("summary").click()
    expect(page.locator(".detail pre mark")).to_have_text(["b>Disk", "full", "28"])
    expect(page.locator("main b")).to_have_count(0)


def test_invalid_token_prompts_again_and_valid_token_gets_its_permissions(page: Page) -> None:
    visit(page, namespace="platform", **HOUR)
    with page.expect_navigation():
        page.get_by_role("button", name="Sign out").click()
    sign_in(page, "wrong")
    expect(page.get_by_role("dialog")).to_contain_text("This token is invalid")
    sign_in(page, TEAM)
    expect(page.locator("#error")).to_contain_text("permission denied: team cannot read")
    expect(page.locator("summary")).to_have_count(0)
    page.get_by_label("Namespaces", exact=True).fill("shop")
    page.keyboard.press("Enter")
    expect(page.locator("summary").first).to_contain_text("shop/")
    assert TEAM not in page.url


def test_the_token_of_a_local_url_signs_in_and_leaves_the_address_bar(page: Page, server: Server) -> None:
    page.goto(f"{server.url}/?{urlencode({'namespace': 'platform', **HOUR})}#token={TEAM}")
    expect(page.locator("#error")).to_contain_text("permission denied: team cannot read")
    assert TEAM not in page.url


@pytest.mark.parametrize(("width", "scheme"), [(1440, "light"), (1024, "dark"), (360, "light")])
def test_views_have_no_overlaps_or_accessibility_violations(
    page: Page, width: int, scheme: Literal["light", "dark"]
) -> None:
    page.set_viewport_size({"width": width, "height": 900})
    page.emulate_media(color_scheme=scheme)
    visit(page, namespace="shop,p*", columns="status,pod", **HOUR)
    for name, keys in {"changes": ["3"], "lines": ["1", "j", "j", "Enter"], "help": ["?"]}.items():
        for key in keys:
            page.keyboard.press(key)
            settled(page)
        expect(page.locator(".own")).to_have_count(int(name != "changes"))
        check_appearance(page, f"{name}-{width}-{scheme}")


def test_stats_show_a_table_and_bars_and_a_group_narrows_the_filter(page: Page, server: Server) -> None:
    stages = "| stats count() as n by deployment | sort n desc"
    query = f"severity:error OR severity:warn {stages}"
    rows = server.get("search", namespace="shop", query=query, **HOUR)["rows"]
    visit(page, namespace="shop", query=query, **HOUR)
    expect(page.get_by_role("columnheader")).to_have_text(["deployment", "n"])
    expect(page.get_by_role("cell")).to_have_text(
        [text for row in rows for text in (row["deployment"], f"{row['n']:,}")]
    )
    expect(page.get_by_role("cell").nth(1)).to_have_css("text-align", "right")
    expect(page.locator(".bars [data-series]")).to_have_count(len(rows))
    expect(page.locator("#total")).to_have_text(f"{sum(row['n'] for row in rows):,} entries")
    for key in ["j", "Tab", "Enter"]:
        page.keyboard.press(key)
    assert (
        settled(page)["query"]
        == f"(severity:error OR severity:warn) deployment:{rows[0]['deployment']} {stages}"
    )
    expect(page.locator("tbody tr")).to_have_count(1)
    page.get_by_role("button", name="Patterns").click()
    settled(page)
    expect(page.get_by_role("status")).to_contain_text("most frequent first")
    expect(page.locator("#hints")).to_be_empty()


def test_a_filter_narrows_every_alternative(page: Page, server: Server) -> None:
    server.write(
        "either",
        {"body": "disk full", "job": "a"},
        {"body": "disk slow", "job": "b"},
        {"body": "link down", "job": "a"},
    )
    visit(page, namespace="either", query="disk || link")
    page.locator("summary").filter(has_text="link down").click()
    page.get_by_role("button", name="Only this job").click()
    assert settled(page)["query"] == '(disk || link) job:"a"'
    expect(page.locator("summary")).to_have_count(2)


def test_time_buckets_show_keyboard_accessible_line_chart(page: Page, server: Server) -> None:
    names = ["<b>web</b>", *"abcdefghi"]
    times = [f"2026-01-01T00:{minute:02}:00Z" for minute in range(12)]
    lines: list[dict[str, object]] = [
        {"body": "ok", "timestamp": at, "job": job, "took": 100 - names.index(job)}
        for at in times
        for job in names
    ]
    server.write("plot", *lines)
    visit(
        page,
        namespace="plot",
        since="",
        query="* | stats max(took) as slowest, count() as n by job, time(1m)",
    )
    expect(page.locator(".legend span")).to_have_text(names[:8])
    expect(page.locator(".legend")).to_contain_text("The largest 8 of 10 series")
    chart = page.get_by_role("slider", name="Chart of slowest")
    chart.press("ArrowRight")
    expect(chart).to_have_attribute("aria-valuetext", re.compile("^01-01 00:01: <b>web</b> 100 · a 99"))
    page.get_by_role("button", name="n", exact=True).click()
    expect(page.get_by_role("slider", name="Chart of n")).to_be_visible()
    expect(page.locator("tbody tr")).to_have_count(100)
    page.get_by_role("button", name="Show more").click()
    expect(page.locator("tbody tr")).to_have_count(120)
    expect(page.locator("tbody tr").nth(100)).to_be_focused()
    expect(page.locator("main b")).to_have_count(0)


def test_sorted_entries_keep_their_order_and_fields_have_no_chart(page: Page, server: Server) -> None:
    lines: list[dict[str, object]] = [{"body": f"a | b took {took}", "took": took} for took in (2, 3, 1)]
    server.write("sorted", *lines)
    visit(page, namespace="sorted", query='"a | b" | sort took desc')
    expect(page.locator("summary .message")).to_have_text([f"a | b took {took}" for took in (3, 2, 1)])
    visit(page, namespace="sorted", query="* | sort took | limit 2 | fields took, absent")
    expect(page.get_by_role("cell")).to_have_text(["1", "–", "2", "–"])
    expect(page.locator(".plot")).to_have_count(0)


def test_an_export_is_saved_with_the_token_and_a_failed_one_is_reported(page: Page, server: Server) -> None:
    visit(page, namespace="shop", query="severity:error", **HOUR)
    with page.expect_download() as saved:
        page.get_by_role("button", name="Export NDJSON").click()
    assert (
        saved.value.path().read_bytes().count(b"\n")
        == server.get("count", namespace="shop", query="severity:error", **HOUR)["count"]
    )
    visit(page, namespace="shop", query="* | stats count() as n by deployment", **HOUR)
    with page.expect_download() as saved:
        page.get_by_role("button", name="Export CSV").click()
    assert (saved.value.suggested_filename, saved.value.path().read_text().splitlines()[0]) == (
        "siltstone.csv",
        "deployment,n",
    )
    page.route(
        "**/api/v1/export", lambda route: route.fulfill(status=429, json={"error": "too many queries"})
    )
    page.get_by_role("button", name="Export CSV").click()
    expect(page.locator("#export-status")).to_have_text("Export failed: too many queries")


@pytest.mark.parametrize(("width", "scheme"), [(1440, "light"), (1024, "dark"), (360, "light")])
def test_tables_and_charts_fit_and_are_accessible(
    page: Page, width: int, scheme: Literal["light", "dark"]
) -> None:
    page.set_viewport_size({"width": width, "height": 900})
    page.emulate_media(color_scheme=scheme)
    for name, by in {"bars": "deployment", "series": "deployment, time(5m)"}.items():
        visit(page, namespace="shop", query=f"* | stats count() as n, p99(latency_ms) as p by {by}", **HOUR)
        expect(page.get_by_role("region", name="Result chart")).to_be_visible()
        check_appearance(page, f"{name}-{width}-{scheme}")


def test_one_click_follows_a_request_across_namespaces(page: Page, server: Server) -> None:
    query = "deployment:ledger status:200"
    trace = server.get(
        "trace",
        id=server.get("search", namespace="payments", query=query, limit=1, **HOUR)["rows"][0]["trace_id"],
    )
    page.set_viewport_size({"width": 360, "height": 900})
    visit(page, namespace="payments", query=query, **HOUR)
    page.get_by_role("link", name="trace", exact=True).first.click()
    expect(page.locator(".timeline summary .source")).to_have_text(
        [f"{row['namespace']}/{row['deployment']}" for row in trace["rows"]]
    )
    expect(page.locator(".longest .source")).to_contain_text(
        trace["rows"][trace["longest_gap_row"]]["deployment"]
    )
    assert settled(page)["trace"] == trace["trace_id"]
    check_appearance(page, "request-360-light")
    page.get_by_role("button", name="Search", exact=True).click()
    assert "trace" not in settled(page)
    page.locator("summary").first.click()
    page.get_by_role("link", name="More like this").click()
    expect(page.get_by_role("status")).to_contain_text("most similar first")
    expect(page.locator("summary .source").first).to_have_text("payments/ledger")


def test_the_sidebar_filters_by_top_values_and_chooses_columns_for_the_export(
    page: Page, server: Server
) -> None:
    visit(page, namespace="shop", query="deployment:cart", **HOUR)
    values = server.get("count", namespace="shop", query="deployment:cart", by="status", limit=5, **HOUR)[
        "values"
    ]
    fields = page.get_by_role("region", name="Fields")
    fields.get_by_label("Find a field").fill("status")
    fields.get_by_role("button", name="status", exact=True).click()
    expect(fields.locator(".value")).to_have_text([f"{value['value']}{value['count']:,}" for value in values])
    fields.locator(".value").first.click()
    expect(page.locator("#total")).to_have_text(f"{values[0]['count']:,} entries")
    fields.get_by_role("button", name="Column status", exact=True).click()
    expect(page.locator("summary .cell").first).to_have_text(values[0]["value"])
    assert settled(page)["columns"] == "status"
    with page.expect_download() as saved:
        page.get_by_role("button", name="Export CSV").click()
    header, *rows = saved.value.path().read_text().splitlines()
    assert header == "timestamp,severity,namespace,deployment,status,body"
    assert [row.split(",")[4] for row in rows] == [values[0]["value"]] * values[0]["count"]
    page.get_by_role("button", name="Remove column status").click()
    expect(page.locator(".cell")).to_have_count(0)


def test_times_are_local_and_links_are_in_utc(browser: Browser, server: Server) -> None:
    with browser.new_context(base_url=server.url, timezone_id="Asia/Kathmandu") as context:
        page = context.new_page()
        page.goto(f"/?{urlencode({'namespace': 'shop', **HOUR})}")
        sign_in(page, ADMIN)
        expect(page.locator("summary time").first).to_contain_text("06-01 03:44:")
        expect(page.locator("#axis")).to_contain_text("03:00")
        expect(page.locator("#unit")).to_have_text(re.compile("Entries per 1 min · Asia/Kat"))
        menu = page.get_by_role("button", name="Time range")
        expect(menu).to_have_text("2026-06-01 02:45 – 03:45")
        menu.click()
        page.get_by_label("From", exact=True).fill("2026-06-01 03:00")
        page.keyboard.press("Enter")
        assert [settled(page)[name] for name in HOUR] == ["2026-05-31T21:15:00", HOUR["until"]]
        menu.click()
        page.get_by_label("Show times in UTC").click()
        expect(page.locator("summary time").first).to_contain_text("05-31 21:59:")
        menu.click()
        page.get_by_role("button", name="Last 15 minutes", exact=True).click()
        expect(menu).to_have_text("Last 15 minutes")
        assert settled(page)["since"] == "15m" and "until" not in settled(page)
