"""Steps and checks that the browser tests share. Screenshots are saved in target/screenshots."""

import sys
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

from harness import TIMEOUT_S
from playwright.sync_api import Page, expect

AXE = Path(sys.prefix) / "node_modules/axe-core/axe.min.js"
SCREENSHOTS = Path(__file__).parents[2] / "target/screenshots"

# Finds controls and columns that are off screen, clipped without an ellipsis, or overlapping a sibling.
# A wide table scrolls.
MISPLACED = """\
() => [...document.querySelectorAll("button, .field, .row > :not(svg), .axis > *, dt, dd")]\
.filter((element) => {
  const [box, next] = [element, element.nextElementSibling].map((one) => one?.getBoundingClientRect());
  const overlaps = next?.width && box.right > next.left + 1 && box.left < next.right - 1 \
&& box.bottom > next.top + 1;
  const isClipped = element.scrollWidth > element.clientWidth + 1 \
&& getComputedStyle(element).textOverflow !== "ellipsis";
  const isOutside = (box.left < 0 || box.right > innerWidth) && !element.closest(".table");
  return element.checkVisibility() && (isOutside || isClipped || overlaps);
}).map((element) => element.outerHTML)"""

expect.set_options(timeout=TIMEOUT_S * 1000)


def settled(page: Page) -> dict[str, str]:
    expect(page.locator("#results")).to_have_attribute("aria-busy", "false")
    return dict(parse_qsl(urlsplit(page.url).query))


def sign_in(page: Page, token: str) -> None:
    page.get_by_label("Token").fill(token)
    page.keyboard.press("Enter")
    settled(page)


def visit(page: Page, **state: str) -> None:
    page.goto(f"/?{urlencode(state)}")
    settled(page)


def check_appearance(page: Page, name: str) -> None:
    """Saves a screenshot, and checks the layout and accessibility."""
    page.screenshot(path=SCREENSHOTS / f"{name}.png", animations="disabled", caret="initial")
    assert not (misplaced := page.evaluate(MISPLACED)), misplaced
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    if AXE.exists():
        if not page.evaluate("'axe' in window"):
            page.evaluate(AXE.read_text())
        violations = page.evaluate("axe.run({preload: false}).then((found) => found.violations)")
        assert not violations, [(rule["id"], rule["nodes"][0]) for rule in violations]
