"""Tests the editor, stored searches, line details, sorting, charts and placeholders of the web UI."""

import json
import re

from browsing import check_appearance, settled, sign_in, visit
from harness import ADMIN, HOUR, Server
from playwright.sync_api import Page, expect


def click(page: Page, name: str) -> dict[str, str]:
    page.get_by_role("button", name=re.compile(f"^{re.escape(name)}(, now .*)?$")).click()
    return settled(page)


def search(page: Page, query: str) -> None:
    page.locator("#query").fill(query)
    page.keyboard.press("Enter")
    settled(page)


def clipboard(page: Page) -> str:
    return str(page.evaluate("window.clipboard.readText()"))


def write_minutes(server: Server, namespace: str, bodies: list[str]) -> None:
    """Writes one line per minute, from 00:00."""
    lines: list[dict[str, object]] = [
        {"body": body, "timestamp": f"2026-01-01T{at // 60:02}:{at % 60:02}:00Z"}
        for at, body in enumerate(bodies)
    ]
    server.write(namespace, *lines)


def test_editor_completes_stages_and_functions_over_several_lines(page: Page) -> None:
    def complete(typed: str, option: str) -> None:
        page.keyboard.type(typed)
        expect(page.get_by_role("option").first.locator("code")).to_have_text(option)
        page.keyboard.press("Tab")

    visit(page, namespace="shop", **HOUR)
    page.keyboard.press("/")
    complete("severity>=w", "severity>=warn")
    page.keyboard.press("Alt+Enter")
    complete("| st", "stats")
    complete("p95", "p95(")
    complete("latency_m", "latency_ms")
    complete(") as slowest by ti", "time(1m)")
    complete(" | sort slo", "slowest")
    page.keyboard.press("Enter")
    assert (
        settled(page)["query"]
        == "severity>=warn \n| stats p95(latency_ms) as slowest by time(1m) | sort slowest"
    )
    expect(page.get_by_role("columnheader")).to_have_text(["time", "slowest"])
    expect(page.locator("[data-token=keyword]")).to_have_text(["stats", "as", "by", "sort"])
    long = '"<b>a | stats</b>" ' * 20 + "| top of the page\n"
    page.locator("#query").fill(long)
    assert page.locator("#query-colours").text_content() == long + "\n"
    expect(page.locator("[data-token=keyword]")).to_have_count(0)
    assert page.locator("#query").evaluate("(field) => field.scrollHeight === field.clientHeight")


def test_searches_are_recalled_and_sign_out_clears_the_history(page: Page) -> None:
    page.evaluate("localStorage.setItem('siltstone-saved', '{broken')")
    for query in ["first", "second", "(invalid", "first"]:
        search(page, query)
    click(page, "Searches")
    expect(page.locator("#recent code")).to_have_text(["first", "second"])
    page.get_by_label("Save the current search as").fill("<b>mine")
    click(page, "Save")
    page.set_viewport_size({"width": 390, "height": 844})
    check_appearance(page, "searches-390-light")
    page.get_by_label("Find a search").fill("sec")
    page.locator("#recent a").click()
    expect(page.locator("#query")).to_have_value("second")
    search(page, "")
    with page.expect_navigation():
        page.get_by_role("button", name="Sign out").click()
    sign_in(page, ADMIN)
    visit(page, namespace="payments", since="2s")
    page.keyboard.press("s")
    expect(page.locator("#recent")).to_have_text("None")
    page.get_by_role("link", name="<b>mine").click()
    assert settled(page) == {"view": "lines", "namespace": "shop", "query": "first", "since": "1s"}
    click(page, "Searches")
    click(page, "Delete <b>mine")
    expect(page.locator("#saved")).to_have_text("None")


def test_a_line_is_formatted_copied_and_linked_and_its_context_grows(page: Page, server: Server) -> None:
    bodies = [f'{{"msg":"step {at}","id":12345678901234567890,"a":[1.0,{{}},"x,\\"{{"]}}' for at in range(70)]
    lines: list[dict[str, object]] = [{"body": body, "timestamp": "2026-01-01T00:00:00Z"} for body in bodies]
    server.write("linked", *lines)
    visit(page, namespace="linked", since="", query='"step 40"')
    page.locator("summary").click()
    # As on a page without TLS.
    page.evaluate("window.clipboard = navigator.clipboard; delete Navigator.prototype.clipboard")
    assert page.locator(".detail pre").text_content() == (
        '{\n  "msg": "step 40",\n  "id": 12345678901234567890,\n'
        '  "a": [\n    1.0,\n    {},\n    "x,\\"{"\n  ]\n}'
    )
    for name, text in {"Copy line": bodies[40], "Copy the value of msg": "step 40"}.items():
        click(page, name)
        assert clipboard(page) == text
    for side, first, end in [("earlier", 10, 46), ("earlier", 0, 46), ("later", 0, 70)]:
        click(page, f"Show {side} lines")
        expect(page.locator(".context .message")).to_have_text([f"step {at}" for at in range(first, end)])
    click(page, "Copy link to line")
    link = clipboard(page)
    page.goto(link.replace("step+40", "absent"))
    expect(page.locator("#linked .own")).to_contain_text("step 40")
    assert "line" not in click(page, "Close")
    page.goto(link.replace("line=2026", "line=2025"))
    expect(page.locator("#linked")).to_contain_text("expired or was deleted")


def test_lines_are_dense_and_headings_sort_all_matches(page: Page, server: Server) -> None:
    write_minutes(
        server, "dense", [f'msg="{"long " * 80}" ms={(at + 97) % 99} odd={at % 2}' for at in range(99)]
    )
    page.set_viewport_size({"width": 1440, "height": 900})
    visit(page, namespace="dense", since="", query="ms>2")
    expect(page.locator("summary").nth(18)).to_be_in_viewport()
    click(page, "Wrap")
    expect(page.locator("summary").nth(10)).not_to_be_in_viewport()
    for heading, first in [("ms", "98"), ("ms", "3"), ("Time", "96"), ("Time", "97")]:
        click(page, f"Sort by {heading}")
        expect(page.locator("summary .cell").first).to_have_text(first)
        expect(page.get_by_role("button", name=f"Sort by {heading}")).to_be_focused()
    with page.expect_download() as saved:
        click(page, "Export NDJSON")
    assert str(json.loads(saved.value.path().read_text().splitlines()[0])["fields"]["ms"]) == "97"
    search(page, "* | stats count() by odd")
    for cells in (["0", "50", "1", "49"], ["1", "49", "0", "50"]):
        click(page, "Sort by count()")
        expect(page.get_by_role("cell")).to_have_text(cells)


def test_a_chart_has_round_ticks_and_zooms(page: Page, server: Server) -> None:
    write_minutes(server, "ticks", [f"job=a n={15_004 - at}" for at in range(61)])
    visit(page, namespace="ticks", since="", query="* | stats max(n) by time(1m)")
    expect(page.locator(".plot .scale span")).to_have_text(["20,000", "15,000", "10,000", "5,000", "0"])
    expect(page.locator(".plot .axis")).to_have_text(re.compile(r"^01-01(00:\d[05])+$"))
    chart = page.get_by_role("slider", name="Chart of")
    box = chart.bounding_box()
    assert box
    chart.drag_to(
        chart,
        source_position={"x": box["width"] / 2, "y": 20},
        target_position={"x": box["width"] / 6, "y": 20},
    )
    assert [settled(page)[name][11:] for name in HOUR] == ["00:10:00", "00:31:00"]
    for key in ["ArrowRight", "Shift+ArrowRight", "Enter"]:
        chart.press(key)
    assert [settled(page)[name][11:] for name in HOUR] == ["00:11:00", "00:13:00"]


def test_changes_cover_all_namespaces_or_say_how_many(page: Page) -> None:
    names = ["shop", "payments", "platform", *(f"team-{at}" for at in range(47))]
    page.route(
        "**/api/v1/namespaces",
        lambda route: route.fulfill(json={"namespaces": [{"name": name} for name in names]}),
    )
    visit(page, since="1s")
    assert click(page, "What changed?")["namespace"] == "*"
    visit(page, namespace="shop", since="1s")
    click(page, "What changed?")
    expect(page.locator("#results .notice")).to_contain_text("1 of 50 namespaces compared")
    assert click(page, "Compare all namespaces")["namespace"] == "*"
    expect(page.locator("#results .notice")).to_have_count(0)
    visit(page, view="changes", since="1s")
    assert settled(page)["namespace"] == "*"


def test_hints_stand_out_and_the_sidebar_can_be_skipped_and_survives_errors(page: Page) -> None:
    visit(page, namespace="shop", query="statsu:500", **HOUR)
    expect(page.locator("#hints .notice").first).to_contain_text("statsu")
    page.get_by_role("button", name="Semantic").press("Tab")
    page.keyboard.press("Enter")
    expect(page.get_by_role("button", name="Lines", exact=True)).to_be_focused()
    search(page, "(status")
    expect(page.locator("#hints")).to_be_empty()
    expect(page.get_by_role("region", name="Fields")).to_contain_text("Correct the query")


def test_pasted_logql_shows_lines_or_a_chart(page: Page, server: Server) -> None:
    write_minutes(server, "pasted", [f'{{"msg":"paid","n":{at}}}' for at in range(70)])
    visit(page, namespace="pasted", since="", view="patterns")
    search(page, '{namespace="pasted"} |= "paid" | json | n < 3')
    expect(page.locator("summary")).to_have_count(3)
    expect(page.locator("#language")).to_be_visible()
    expect(page.locator("#overview")).to_be_hidden()
    click(page, "Patterns")
    expect(page.locator("#error")).to_contain_text("only in the Lines view")
    search(page, 'sum(count_over_time({namespace="pasted"}[1m]))')
    expect(page.get_by_role("slider", name="Chart of value")).to_be_visible()
    expect(page.locator("tbody tr")).to_have_count(70)
    search(page, '{"msg":"paid","n":7}')
    expect(page.locator("#language")).to_be_hidden()
    expect(page.locator("#overview")).to_be_visible()


def test_patterns_have_examples_and_rank_by_bytes(page: Page, server: Server) -> None:
    write_minutes(server, "heavy", ["ping 1", "ping 1", "dump" + " word" * 300])
    page.emulate_media(color_scheme="dark")
    visit(page, namespace="heavy", since="", view="patterns")
    expect(page.locator(".pattern").first.locator("samp")).to_have_text("ping 1")
    click(page, "Rank by bytes")
    expect(page.locator(".pattern .share")).to_have_text(["1.5 kB", "12 B"])
    check_appearance(page, "patterns-1280-dark")


def test_a_placeholder_is_extracted_from_the_stored_text(page: Page, server: Server) -> None:
    # The last placeholder is at VALUE. Most forms have a decoy, or differ from their displayed message.
    forms = {
        "plain": "plain flush in 3 steps in 4 steps in VALUE steps",
        "json": r'{"note":"said 1","msg":"json \"caf\u00e9\" \u003cb\u003e said VALUE","z":1}',
        "logfmt": r'level=info msg="logfmt \"q\" wrote VALUE" next=1',
        "signs": r'signs "C:\dir" | <tag> (VALUE) <end>',
        "coloured": "coloured size \x1b[32mVALUE\x1b[0m done",
        "leading": "VALUE leading items",
        "pairs": '{"kind":"pairs","n":VALUE}',
    }
    values = ["17", "17", "2500"]
    write_minutes(
        server, "slots", [form.replace("VALUE", value) for form in forms.values() for value in values]
    )
    visit(page, namespace="slots", since="", view="patterns")
    for word in forms:
        page.locator(".pattern").filter(has_text=word).get_by_role("button").last.click()
        expect(page.get_by_role("dialog")).to_contain_text("Matches 3 of 3")
        page.get_by_role("link", name="Group by value").click()
        expect(page.get_by_role("cell")).to_have_text(["17", "2", "2500", "1"])
        page.go_back()


def test_a_placeholder_is_not_confused_with_an_equal_value(page: Page, server: Server) -> None:
    write_minutes(server, "equal", ["pool has 20 open and 20 busy"])
    visit(page, namespace="equal", since="", view="patterns")
    click(page, "Placeholder 2")
    expect(page.locator("#extraction pre")).to_have_text('| extract "open and <value> busy"')


def test_an_extracted_field_is_charted_with_its_unit_and_filtered(page: Page, server: Server) -> None:
    write_minutes(server, "units", [f"flush took {took} today" for took in ("950ms", "950ms", "12s")])
    visit(page, namespace="units", since="", view="patterns")
    click(page, "Placeholder 1")
    page.get_by_role("link", name="Chart over time").click()
    expect(page.locator("td:last-child")).to_have_text(["950 ms", "950 ms", "12 s"])
    expect(page.locator(".plot .scale span").first).to_have_text("15 s")
    search(page, '* | extract "took <took> today" | top took')
    click(page, "950ms")
    expect(page.get_by_role("cell")).to_have_text(["950ms", "2"])
    expect(page.locator("#total")).to_have_text("2 entries")
    search(page, '* | extract "took <took> today"')
    expect(page.locator("summary .cell")).to_have_text(["12s", "950ms", "950ms"])
    page.get_by_label("Find a field").fill("took")
    click(page, "took")
    expect(page.locator("#fields .value span")).to_have_text(["950ms", "12s"])
    click(page, "Hide repeats")
    expect(page.locator("summary .cell")).to_have_text(["12s"])
    click(page, "Patterns")
    expect(page.locator("#hints")).to_contain_text("ignores dedup")
