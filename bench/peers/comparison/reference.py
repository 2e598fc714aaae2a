"""Chooses the values and time ranges of queries, and gets the expected results from ClickHouse.

The choices are seeded and the results are saved, so later runs check Siltstone without starting ClickHouse.
"""

import random
from collections.abc import Sequence
from dataclasses import dataclass, replace

from .ingest import ingest
from .protocol import Values, parse, request
from .queries import END, START, STEP_S, VARIANTS, Dataset, Query, Template, Variant, shifted, sql
from .servers import ClickHouse
from .workspace import BenchError, Workspace, load, progress, save

RANGE_HOURS_MIN, RANGE_HOURS_MAX = 1, 18
DASHBOARD_START, DASHBOARD_HOURS = shifted(START, 12), 6
RECENT_S = 15 * 60
# Above the seed of any numbered query.
STAGES_SEED = 1000


@dataclass(frozen=True)
class Case:
    query: Query
    expected: Values


def time_ranges(seed: int, is_one_hour: bool) -> list[tuple[str, str]]:
    """The ranges of the warm-up and the variants, which start at any second.

    The variants' lengths are stratified, so that no query gets only short or only long ones.
    """
    source, ranges = random.Random(seed), []
    for stratum in [VARIANTS // 2, *source.sample(range(VARIANTS), VARIANTS)]:
        share = 0 if is_one_hour else (stratum + source.random()) / VARIANTS
        hours = RANGE_HOURS_MIN + share * (RANGE_HOURS_MAX - RANGE_HOURS_MIN)
        since = shifted(START, source.uniform(0, 24 - hours))
        ranges.append((since, shifted(since, hours)))
    return ranges


class Reference:
    """Results are keyed by their SQL statement, so a changed query runs again.

    ClickHouse starts on demand. Leave the context, which stops it, before measuring anything.
    """

    def __init__(self, workspace: Workspace, dataset: Dataset) -> None:
        self.dataset, self.server = dataset, ClickHouse(workspace, dataset.columns)
        self.path = workspace.directory / "answers.json"
        self.results: dict[str, Values] = load(self.path) or {}

    def __enter__(self) -> Reference:
        return self

    def __exit__(self, *_: object) -> None:
        self.server.stop()
        save(self.path, self.results)

    def case(self, query: Query) -> Case:
        statement = str(request("clickhouse", query)[1])
        if statement not in self.results:
            if not self.server.is_running():
                ingest([self.server])
                progress("saving ClickHouse's answers")
                self.server.start()
            self.results[statement] = parse("clickhouse", query, self.server.call("/", statement)).values
        return Case(replace(query, checks_victoria=self.dataset.checks_victoria), self.results[statement])

    def sample(self, expression: str, since: str = START, until: str = END, seed: int = 0) -> list[str]:
        """Values that exist, spread over the key space, so that lookups do not share index pages."""
        statement = sql(f"DISTINCT {expression} k, 1", "k != ''", f"ORDER BY cityHash64(k, {seed}) LIMIT 200")
        if values := self.case(Query("", "table", None, None, "", statement, since, until)).expected:
            return list(map(str, values))
        if (since, until) == (START, END):
            raise BenchError(f"no line has {expression}; is this the right data set?")
        # In a small data set, a short range may have none.
        return self.sample(expression, seed=seed)

    def variants(self, template: Template, seed: int, ranges: Sequence[tuple[str, str]]) -> list[Case]:
        used: list[str] = []

        def build(number: int, since: str, until: str) -> Case:
            def sample(expression: str) -> str:
                used.append(min(self.sample(expression, since, until, seed), key=used.count))
                return used[-1]

            return self.case(template(Variant(number, sample)).over(since, until))

        return [build(number, *bounds) for number, bounds in enumerate(ranges)]

    def new(self, index: int) -> list[Case]:
        template = self.dataset.queries[index]
        return self.variants(template, index, time_ranges(index, template(Variant()).since != START))

    def stages(self) -> dict[str, list[Case]]:
        return {
            template(Variant()).name: self.variants(template, seed, time_ranges(seed, False))
            for seed, template in enumerate(self.dataset.stages, STAGES_SEED)
        }

    def recent(self, index: int) -> list[Case]:
        """The window advances by a few seconds per variant, up to the end of the data."""
        ends = [shifted(END, seconds=7 * (number - VARIANTS)) for number in range(VARIANTS + 1)]
        ranges = [(shifted(end, seconds=-RECENT_S), end) for end in ends]
        return self.variants(self.dataset.queries[index], index, ranges)

    def refreshes(self, panel: Query) -> list[Case]:
        """The window is aligned to the step, as in Grafana, and advances by one."""
        starts = [shifted(DASHBOARD_START, seconds=number * STEP_S) for number in range(VARIANTS + 1)]
        return [self.case(panel.over(start, shifted(start, DASHBOARD_HOURS))) for start in starts]
