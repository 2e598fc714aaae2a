"""The work directory: installed tools, generated lines and stores.

A finished step is reused, and an interrupted one starts again.
"""

import fcntl
import gzip
import json
import lzma
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any

VICTORIA_LOGS_VERSION = "v1.52.2"
CHDB_VERSION = "26.9.0"
ROOT = Path(__file__).resolve().parents[3]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
FREE_TEXT_FILE = ROOT / os.environ.get("SILTSTONE_SHARED", "../shared") / "data" / "logs.jsonl.gz"


class BenchError(Exception):
    """A failure that is reported without a traceback."""


def progress(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, file=sys.stderr, flush=True)


def load(path: Path) -> Any:
    """The contents of a JSON file, or None if it does not exist."""
    return json.loads(path.read_text()) if path.exists() else None


def save(path: Path, value: Any) -> None:
    unfinished = path.with_suffix(".tmp")
    unfinished.write_text(json.dumps(value) + "\n")
    unfinished.replace(path)


def read_decompressed(path: Path) -> bytes:
    try:
        content = path.read_bytes()
        return (
            gzip.decompress(content)
            if path.suffix == ".gz"
            else lzma.decompress(content)
            if path.suffix == ".xz"
            else content
        )
    except (OSError, EOFError, lzma.LZMAError) as error:
        raise BenchError(f"failed to read {path}: {error}") from error


def run(*command: str | Path, directory: Path = ROOT, **variables: str) -> str:
    """Runs a command and returns its standard output."""
    # `cargo xtask` sets these. Build scripts watch them, so a nested build would recompile dependencies.
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("CARGO_PKG_", "CARGO_MANIFEST_"))
    }
    if not shutil.which(command[0]):
        raise BenchError(
            f"{command[0]} is not installed; the comparison requires Go, Rust and Python with venv"
        )
    done = subprocess.run(
        command, cwd=directory, env=environment | variables, stdout=subprocess.PIPE, text=True
    )
    if done.returncode:
        raise BenchError(f"{' '.join(map(str, command))} failed with status {done.returncode}")
    return done.stdout


def build_siltstone() -> Path:
    run(os.environ.get("CARGO", "cargo"), "build", "--release", "--locked", "--package", "siltstone")
    return TARGET / "release" / "siltstone"


class Workspace:
    """Tools are shared.

    Everything else is stored per data set, in `directory`. `source` is a number of lines to generate, or a
    file. `has_formats` selects the generator's second data set.
    """

    def __init__(self, root: Path, name: str, source: int | Path, has_formats: bool = False) -> None:
        self.source, self.has_formats = source, has_formats
        self.tools = root / "tools"
        self.directory = root / name
        self.input = self.directory / "input"
        for directory in (self.tools, self.input):
            directory.mkdir(parents=True, exist_ok=True)
        self.lock = (root / "lock").open("w")
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise BenchError(f"another run is using {root}; wait for it to finish") from None

    def victoria_logs(self) -> Path:
        directory = self.tools / f"victoria-logs-{VICTORIA_LOGS_VERSION}"
        if not (directory / "complete").exists():
            progress(f"building VictoriaLogs {VICTORIA_LOGS_VERSION}")
            package = f"github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@{VICTORIA_LOGS_VERSION}"
            run("go", "install", package, GOBIN=str(directory))
            (directory / "complete").touch()
        return directory / "victoria-logs"

    def chdb_python(self) -> Path:
        directory = self.tools / f"chdb-{CHDB_VERSION}"
        if not (directory / "complete").exists():
            progress(f"installing ClickHouse (chdb-core {CHDB_VERSION})")
            run(sys.executable, "-m", "venv", "--clear", directory)
            run(
                directory / "bin" / "pip",
                "install",
                "--quiet",
                "--disable-pip-version-check",
                f"chdb-core=={CHDB_VERSION}",
            )
            (directory / "complete").touch()
        return directory / "bin" / "python"

    @cached_property
    def generator(self) -> Path:
        binary = self.tools / "mkdata"
        run(
            "go",
            "build",
            "-buildvcs=false",
            "-mod=readonly",
            "-o",
            binary,
            ".",
            directory=ROOT / "bench" / "peers" / "mkdata",
        )
        return binary

    def generate(self) -> None:
        """Writes the same lines as Loki push requests and as NDJSON files."""
        plain = self.input / "source.jsonl"
        options: list[str | Path]
        if isinstance(self.source, int):
            progress(f"generating {self.source:,} lines")
            options = ["-n", str(self.source)]
        else:
            progress(f"converting {self.source}")
            plain.write_bytes(read_decompressed(self.source))
            options = ["-from", plain]
        if self.has_formats:
            if not FREE_TEXT_FILE.exists():
                raise BenchError(
                    f"failed to find the free text of this data set, {FREE_TEXT_FILE}; set SILTSTONE_SHARED "
                    "to a directory with data/logs.jsonl.gz (NDJSON with namespace and body)"
                )
            plain.write_bytes(read_decompressed(FREE_TEXT_FILE))
            options += ["-formats", plain]
        (self.input / "summary.json").unlink(missing_ok=True)
        summary = run(self.generator, *options, "-out", self.input / "lines")
        plain.unlink(missing_ok=True)
        save(self.input / "summary.json", json.loads(summary))

    @contextmanager
    def extra_day(
        self, lines: int, seed: int, day: str, skipped_hours: int = 0
    ) -> Iterator[tuple[Path, int]]:
        """Generates a temporary file of push requests. Yields it and the number of its lines."""
        progress(f"generating {day}")
        path = self.input / "extra.push"
        options = [
            "-n",
            str(lines),
            "-seed",
            str(seed),
            "-day",
            day,
            "-skip",
            f"{skipped_hours}h",
            "-ndjson=false",
        ]
        try:
            yield path, json.loads(run(self.generator, *options, "-out", path.with_suffix("")))["lines"]
        finally:
            path.unlink(missing_ok=True)

    @property
    def lines(self) -> int:
        return self.summary()["lines"]

    def summary(self) -> dict[str, int]:
        """The generator's totals: `lines`, `body_bytes`, `json_lines` and `requests`."""
        if not (self.input / "summary.json").exists():
            self.generate()
        return dict(load(self.input / "summary.json"))

    def push_file(self) -> Path:
        self.summary()
        if not (self.input / "lines.push").exists():
            self.generate()
        return self.input / "lines.push"

    def ndjson_files(self) -> list[Path]:
        self.summary()
        if not (self.input / "lines.000.ndjson").exists():
            self.generate()
        return sorted(self.input.glob("*.ndjson"))

    def delete_ndjson_files(self) -> None:
        # The first file is deleted first, so that an incomplete set is generated again.
        for path in sorted(self.input.glob("*.ndjson")):
            path.unlink()
