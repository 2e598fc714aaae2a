"""Measures first paint, page size and API latency of the web UI on the demo's logs. Exits with 1 if a median reaches 100 ms.

Run it with the Python environment that web/tests/run installs. SILTSTONE_PROGRAM sets the binary.
"""

import argparse
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "web/tests"))
from harness import HOUR, Server, chromium, serving, write_demo  # noqa: E402

BAR_MS = 100
RUNS = 9
CHANGED = {"new_since": HOUR["since"], "until": HOUR["until"], "limit": "25"}

# The requests that the UI makes. They cover all namespaces and all time unless stated otherwise.
ANSWERS = {
    "newest 50 lines": ("search", {"limit": "50"}),
    "50 lines with a word": ("search", {"query": "timeout", "limit": "50"}),
    "50 lines by meaning": ("search", {"near": "the database refuses connections", "limit": "50"}),
    "histogram by level": ("histogram", {"by": "severity"}),
    "names of fields": ("fields", {}),
    "values of `pod`": ("count", {"by": "pod", "limit": "1000"}),
    "values of `status`": ("count", {"by": "status", "limit": "1000"}),
    "what changed in an hour": ("changes", CHANGED),
    "what changed in the day": ("changes", {"new_since": "1970-01-01", "limit": "25"}),
    "patterns of an hour": ("changes", CHANGED | {"all": "true"}),
    "patterns of the day": ("changes", {"new_since": "1970-01-01", "all": "true", "limit": "25"}),
}

FIRST_PAINT = """new Promise((resolve) => new PerformanceObserver((list) => {
  list.getEntriesByName("first-contentful-paint").forEach((entry) => resolve(entry.startTime));
}).observe({type: "paint", buffered: true}))"""
WEIGHT = 'performance.getEntries().filter((entry) => !entry.name.includes("/api/")).reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)'


def answers_ms(server: Server, endpoint: str, params: dict[str, str]) -> Iterator[float]:
    for _ in range(RUNS):
        begun = time.perf_counter()
        server.ask(endpoint, namespace="*", **params)
        yield (time.perf_counter() - begun) * 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--lines", type=int, default=1_000_000)
    parser.add_argument("--data", type=Path, help="data directory to reuse between runs")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        data = options.data or Path(folder)
        link = write_demo(data, options.lines)
        with serving(data) as server:
            times = {name: list(answers_ms(server, *asked)) for name, asked in ANSWERS.items()}
            with chromium() as browser:
                page = browser.new_page()
                for _ in range(RUNS):
                    page.goto("about:blank")
                    page.goto(f"{server.url}/?{link}")
                    page.wait_for_selector("a.row")
                    times.setdefault("first contentful paint", []).append(page.evaluate(FIRST_PAINT))
                print(f"page size: {page.evaluate(WEIGHT) / 1000:.0f} KB\n")
    print("| | median, ms | first time, ms |\n|---|---|---|")
    for name, runs in times.items():
        print(f"| {name} | {statistics.median(runs):.0f} | {runs[0]:.0f} |")
    sys.exit(any(statistics.median(runs) >= BAR_MS for runs in times.values()))


if __name__ == "__main__":
    main()
