"""The work directory: installed tools, generated lines and stores. A finished step is reused, and an interrupted one starts again."""

import fcntl
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

VICTORIA_LOGS_VERSION = "v1.52.2"
CHDB_VERSION = "26.9.0"
ROOT = Path(__file__).resolve().parents[3]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")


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


def run(*command: str | Path, directory: Path = ROOT, **variables: str) -> str:
    """Runs a command and returns its standard output."""
    # `cargo xtask` sets these. Build scripts watch them, so a nested build would recompile dependencies.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("CARGO_PKG_", "CARGO_MANIFEST_"))}
    if not shutil.which(command[0]):
        raise BenchError(f"{command[0]} is not installed; the comparison requires Go, Rust and Python with venv")
    done = subprocess.run(command, cwd=directory, env=environment | variables, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        raise BenchError(f"{' '.join(map(str, command))} failed with status {done.returncode}")
    return done.stdout


def build_siltstone() -> Path:
    run(os.environ.get("CARGO", "cargo"), "build", "--release", "--locked", "--package", "siltstone")
    return TARGET / "release" / "siltstone"


class Workspace:
    """Tools are shared. Everything else is stored per number of lines, in `directory`."""

    def __init__(self, root: Path, lines: int) -> None:
        self.lines = lines
        self.tools = root / "tools"
        self.directory = root / str(lines)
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
            run(directory / "bin" / "pip", "install", "--quiet", "--disable-pip-version-check", f"chdb-core=={CHDB_VERSION}")
            (directory / "complete").touch()
        return directory / "bin" / "python"

    def generate(self) -> None:
        """Writes the same lines as Loki push requests and as NDJSON files."""
        progress(f"generating {self.lines:,} lines")
        (self.input / "summary.json").unlink(missing_ok=True)
        generator = self.tools / "mkdata"
        run("go", "build", "-buildvcs=false", "-mod=readonly", "-o", generator, ".", directory=ROOT / "bench" / "peers" / "mkdata")
        save(self.input / "summary.json", json.loads(run(generator, "-n", str(self.lines), "-out", self.input / "lines")))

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
