"""Starts, stops, loads and observes the three servers. All listen on loopback only. Requires Linux."""

import contextlib
import http.client
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlencode

from .queries import sql_string
from .workspace import BenchError, Workspace, progress

Body = bytes | str | Mapping[str, str | int] | None

START_TIMEOUT_S = 120
PUSH_SENDERS = 16
PUSH_ATTEMPTS = 120
FORM = "application/x-www-form-urlencoded"


class RequestError(BenchError):
    """A request failed. `status` is 0 if there was no complete response."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"HTTP {status}: {message}" if status else message)
        self.status = status


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [listener.getsockname()[1] for listener in sockets]


def exited_children_cpu_s() -> float:
    times = os.times()
    return times.children_user + times.children_system


def push_requests(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file:
        while length := file.read(4):
            yield file.read(struct.unpack("<I", length)[0])


class Server(ABC):
    """One system and its store. It can be started again after it has stopped."""

    name: str
    title: str
    push_path: str
    query_timeout_s = 120
    senders = PUSH_SENDERS
    # The statements that prepare an empty store, separated by semicolons.
    schema = ""

    def __init__(self, workspace: Workspace, directory: str | None = None) -> None:
        self.workspace = workspace
        self.directory = workspace.directory / (directory or self.name)
        self.store = self.directory / "store"
        self.process: subprocess.Popen[bytes] | None = None
        self.ports: list[int] = []
        # The highest peak of the processes that have been stopped.
        self.highest_rss_mb = 0.0

    @abstractmethod
    def command(self) -> list[str | Path]:
        """The command line. The HTTP API listens on the first of `ports`."""

    @abstractmethod
    def ping(self) -> None:
        """Raises RequestError unless the server is ready."""

    @abstractmethod
    def stored_bytes(self) -> int:
        """The size of the live data, without replaced files that are not deleted yet."""

    @abstractmethod
    def count(self) -> int:
        """The number of stored lines."""

    def directory_bytes(self) -> int:
        total = 0
        for directory, _, names in os.walk(self.store):
            for name in names:
                # The server may delete files during the scan.
                with contextlib.suppress(FileNotFoundError):
                    total += Path(directory, name).stat().st_size
        return total

    def environment(self) -> dict[str, str]:
        # The stores are directories. The S3 clients that are linked in must not look for the host's
        # credentials.
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith(("SILTSTONE_", "AWS_"))
        }
        credentials = {
            "AWS_ACCESS_KEY_ID": "unused",
            "AWS_SECRET_ACCESS_KEY": "unused",
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.ports[0]}",
        }
        return inherited | credentials | {"AWS_EC2_METADATA_DISABLED": "true"}

    def start(self) -> None:
        """Starts a new process, after stopping the current one, and waits until it is ready."""
        self.stop()
        self.store.mkdir(parents=True, exist_ok=True)
        self.ports = free_ports(3)
        log = self.directory / "server.log"
        with log.open("a") as output:
            self.process = subprocess.Popen(
                self.command(), stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=self.environment()
            )
        deadline = time.monotonic() + START_TIMEOUT_S
        while self.is_running() and time.monotonic() < deadline:
            with contextlib.suppress(RequestError):
                return self.ping()
            time.sleep(0.02)
        raise BenchError(f"{self.title} failed to start; see {log}")

    def stop(self) -> None:
        if self.process is None:
            return
        with contextlib.suppress(RequestError):
            self.highest_rss_mb = max(self.highest_rss_mb, self.peak_rss_mb())
        self.process.terminate()
        try:
            self.process.wait(60)
        except subprocess.TimeoutExpired:
            progress(f"{self.title} did not stop within 60 s and is killed")
            self.process.kill()
            self.process.wait()
        self.process = None

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def stream(
        self, path: str, body: Body = None, content_type: str = FORM, port: int | None = None
    ) -> Iterator[bytes]:
        """Sends a GET, or a POST if there is a body, and yields the response in chunks."""
        payload = urlencode(body) if isinstance(body, Mapping) else body
        connection = http.client.HTTPConnection(
            "127.0.0.1", port or self.ports[0], timeout=self.query_timeout_s + 30
        )
        try:
            connection.request(
                "GET" if body is None else "POST", path, payload, {"Content-Type": content_type}
            )
            response = connection.getresponse()
            if response.status >= 300:
                raise RequestError(response.status, response.read(400).decode(errors="replace").strip())
            while chunk := response.read(1 << 18):
                yield chunk
        except (OSError, http.client.HTTPException) as error:
            raise RequestError(0, f"no complete response from {self.title}: {error!r}") from error
        finally:
            connection.close()

    def call(self, path: str, body: Body = None, content_type: str = FORM, port: int | None = None) -> bytes:
        return b"".join(self.stream(path, body, content_type, port))

    def pid(self) -> int:
        if self.process is None or not self.is_running():
            raise RequestError(0, f"{self.title} has exited; see {self.directory / 'server.log'}")
        return self.process.pid

    def cpu_s(self) -> float:
        """The CPU time of all threads, including finished ones.

        The clock id is that of clock_getcpuclockid(3), which Python lacks.
        """
        return time.clock_gettime((~self.pid() << 3) | 2)

    def peak_rss_mb(self) -> float:
        status = Path(f"/proc/{self.pid()}/status").read_text()
        if not (peak := re.search(r"VmHWM:\s*(\d+)", status)):
            raise RequestError(0, f"{self.title} is exiting; see {self.directory / 'server.log'}")
        return int(peak[1]) * 1024 / 1e6

    def wait_until_idle(self, idle_s: int = 12, timeout_s: int = 900) -> None:
        """Waits until the server has used less than 3 % of a core for `idle_s`, so that flushes and
        compactions count as ingest.
        """
        idle = 0
        for _ in range(timeout_s):
            before = self.cpu_s()
            time.sleep(1)
            idle = idle + 1 if self.cpu_s() - before < 0.03 else 0
            if idle == idle_s:
                return
        raise BenchError(f"{self.title} is still busy {timeout_s} s after ingest")

    def create_schema(self) -> None:
        for statement in filter(None, self.schema.split(";")):
            self.call("/", statement)

    def input(self) -> tuple[Iterator[bytes], int]:
        """The requests that load all lines, and their number."""
        return push_requests(self.workspace.push_file()), self.workspace.summary()["requests"]

    def load(self, requests: Iterator[bytes]) -> None:
        lock = threading.Lock()

        def send(_: int) -> None:
            while True:
                with lock:
                    request = next(requests, None)
                if request is None:
                    return
                self.push(request)

        with ThreadPoolExecutor(self.senders) as pool:
            list(pool.map(send, range(self.senders)))

    def push(self, request: bytes) -> None:
        for attempt in range(1, PUSH_ATTEMPTS + 1):
            try:
                self.call(self.push_path, request, "application/x-protobuf")
                return
            except RequestError as error:
                if error.status not in (429, 503) or attempt == PUSH_ATTEMPTS:
                    raise
                time.sleep(0.5)


class Siltstone(Server):
    name, title, push_path = "siltstone", "Siltstone", "/loki/api/v1/push"

    def __init__(self, workspace: Workspace, binary: Path, memory: str, directory: str | None = None) -> None:
        super().__init__(workspace, directory)
        self.binary, self.memory = binary, memory

    def command(self) -> list[str | Path]:
        return [self.binary, "dev", *self.flags()]

    def flags(self) -> list[str | Path]:
        http_address, grpc_address, metrics_address = (f"127.0.0.1:{port}" for port in self.ports)
        listen = [
            "--listen",
            grpc_address,
            "--listen-http",
            http_address,
            "--listen-metrics",
            metrics_address,
        ]
        return [
            "--data",
            self.store,
            *listen,
            "--memory",
            self.memory,
            "--query-timeout",
            f"{self.query_timeout_s}s",
        ]

    def metric(self, name: str, labels: str = "") -> float:
        """The sum of the series whose labels contain `labels`."""
        lines = self.call("/metrics", port=self.ports[2]).decode().splitlines()
        return sum(
            float(line.split()[-1])
            for line in lines
            if line.replace("{", " ").startswith(f"siltstone_indexer_{name} ") and labels in line
        )

    def written_bytes(self) -> int:
        return int(self.metric("store_bytes_total", 'operation="put'))

    def seal(self, timeout_s: int = 900) -> float:
        """Restarts, which closes the open chunks, and waits until all rows are sealed, all patterns are
        embedded and the background jobs are idle. Returns the CPU seconds, including those of the shutdown.
        """
        progress("sealing the remaining rows")
        before = exited_children_cpu_s() + (self.cpu_s() if self.is_running() else 0)
        self.start()
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            # Longer than the three quiet seconds after which compaction starts.
            self.wait_until_idle(5)
            if not self.metric("live_rows") and not self.metric("patterns_waiting"):
                return exited_children_cpu_s() + self.cpu_s() - before
        raise BenchError(f"sealing and embedding did not finish within {timeout_s} s")

    @contextlib.contextmanager
    def copy_of(self, original: Siltstone) -> Iterator[None]:
        """Fills this server's directory with a temporary copy of another's store, so that the original
        stays unchanged.
        """

        def copy(source: str, target: str) -> None:
            # Objects are never modified in place, unlike the metadata log.
            (os.link if Path(source).is_relative_to(original.store / "objects") else shutil.copy2)(
                source, target
            )

        original.stop()
        shutil.rmtree(self.directory, ignore_errors=True)
        try:
            shutil.copytree(original.store, self.store, copy_function=copy)
            yield
        finally:
            self.stop()
            # The log is kept.
            shutil.rmtree(self.store, ignore_errors=True)

    def ping(self) -> None:
        self.call("/readyz", port=self.ports[2])

    def stored_bytes(self) -> int:
        status = subprocess.check_output(
            [self.binary, "status", "-o", "json", "--server", f"127.0.0.1:{self.ports[1]}"],
            env=self.environment(),
        )
        return int(json.loads(status)["stored_bytes"])

    def count(self) -> int:
        return sum(
            namespace["entries"] for namespace in json.loads(self.call("/api/v1/namespaces"))["namespaces"]
        )


class VictoriaLogs(Server):
    name, title, push_path = "victoria", "VictoriaLogs", "/insert/loki/api/v1/push?_msg_field=msg,message"
    # What its default of 60 % yields on a machine with 4 GiB.
    CACHE_BYTES = int(0.6 * 4 * 2**30)

    def command(self) -> list[str | Path]:
        options = {
            "storageDataPath": self.store,
            "httpListenAddr": f"127.0.0.1:{self.ports[0]}",
            "retentionPeriod": "100y",
            "memory.allowedBytes": self.CACHE_BYTES,
            "search.maxQueryDuration": f"{self.query_timeout_s}s",
            "search.maxQueueDuration": f"{self.query_timeout_s}s",
        }
        return [self.workspace.victoria_logs(), *(f"-{name}={value}" for name, value in options.items())]

    def ping(self) -> None:
        self.call("/health")

    def stored_bytes(self) -> int:
        return sum(
            int(line.split()[1])
            for line in self.call("/metrics").splitlines()
            if line.startswith(b"vl_data_size_bytes")
        )

    def count(self) -> int:
        return int(json.loads(self.call("/select/logsql/query", {"query": "* | count() n"}))["n"])


class ClickHouse(Server):
    """Stores the body with a text index, and fills a column for each queried field at ingest."""

    name, title, push_path = "clickhouse", "ClickHouse", "/"
    senders = 2
    LABELS = ("namespace", "deployment", "pod", "container", "severity")

    def __init__(self, workspace: Workspace, columns: Mapping[str, str]) -> None:
        super().__init__(workspace)
        definitions = [
            *(f"{label} LowCardinality(String)" for label in self.LABELS),
            "body String",
            *(f"{column} MATERIALIZED {expression}" for column, expression in columns.items()),
        ]
        self.schema = f"""CREATE DATABASE otel; CREATE TABLE otel.logs (
            timestamp DateTime64(9, 'UTC') CODEC(Delta(8), ZSTD(1)),
            {", ".join(f"{definition} CODEC(ZSTD(1))" for definition in definitions)},
            INDEX words body TYPE text(tokenizer = splitByNonAlpha, preprocessor = lower(body))
        ) ENGINE = MergeTree PARTITION BY toDate(timestamp) ORDER BY (namespace, timestamp)
        SETTINGS old_parts_lifetime = 5"""

    def command(self) -> list[str | Path]:
        return [
            self.workspace.chdb_python(),
            Path(__file__).with_name("clickhouse_server.py"),
            self.store,
            str(self.ports[0]),
        ]

    def ping(self) -> None:
        # Tables are opened lazily. This makes that part of the start, not of the first query.
        self.call("/", "SELECT count() FROM system.parts")

    def input(self) -> tuple[Iterator[bytes], int]:
        names = [*self.LABELS, "body"]
        structure = ", ".join(["timestamp Int64", *(f"{name} String" for name in names)])
        statements = [
            f"INSERT INTO otel.logs SELECT fromUnixTimestamp64Nano(timestamp), {', '.join(names)} "
            f"FROM file({sql_string(str(path))}, JSONEachRow, '{structure}')".encode()
            for path in self.workspace.ndjson_files()
        ]
        return iter(statements), len(statements)

    def stored_bytes(self) -> int:
        return int(
            self.call("/", "SELECT sum(bytes_on_disk) FROM system.parts WHERE active AND table = 'logs'")
        )

    def count(self) -> int:
        return int(self.call("/", "SELECT count() FROM otel.logs"))
