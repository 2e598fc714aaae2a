"""ClickHouse's answers, saved so that later runs can check Siltstone without starting ClickHouse."""

from .ingest import ingest
from .protocol import Values, parse, request
from .queries import EXPORT_COUNT, QUERIES, TRACE_SAMPLE, Query, trace
from .servers import ClickHouse
from .workspace import Workspace, load, progress, save


def statement(query: Query) -> str:
    return str(request("clickhouse", query)[1])


class Reference:
    """Answers are keyed by their SQL statement, so a changed query runs again."""

    def __init__(self, workspace: Workspace) -> None:
        path = workspace.directory / "answers.json"
        self.answers: dict[str, Values] = load(path) or {}
        missing = [query for query in (*QUERIES, EXPORT_COUNT, TRACE_SAMPLE) if statement(query) not in self.answers]
        if not missing:
            return
        server = ClickHouse(workspace)
        try:
            ingest(server)
            progress("saving ClickHouse's answers")
            server.start()
            for query in missing:
                self.answers[statement(query)] = parse("clickhouse", query, server.call("/", statement(query))).values
            for query in self.sampled_traces():
                self.answers[statement(query)] = parse("clickhouse", query, server.call("/", statement(query))).values
        finally:
            server.stop()
        save(path, self.answers)

    def answer(self, query: Query) -> Values:
        return self.answers[statement(query)]

    def sampled_traces(self) -> list[Query]:
        return [trace(str(trace_id)) for trace_id in self.answer(TRACE_SAMPLE)]
