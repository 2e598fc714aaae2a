#!/usr/bin/env python3
"""Records faults in HAProxy, Ruby, PHP, Java, MariaDB and memcached on loopback, in about 15 minutes.

Usage: record.py DIRECTORY. Requires JDK 25 and the Debian packages haproxy, mariadb-server, memcached,
php-cli, php-mysql, php-memcache, ruby-webrick and ruby-mysql2.
"""

import getpass
import http.client
import json
import lzma
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from datetime import UTC, datetime
from pathlib import Path

USER = getpass.getuser()
# This service's output is discarded, like that of a third party.
RATES = "127.0.0.1:24514"
COMMANDS = {
    "db": f'mariadbd --no-defaults --user={USER} --datadir="$PWD/db" --socket=socket --skip-grant-tables'
    " --bind-address=127.0.0.1 --port=24515",
    "sessions": f"memcached -v -u {USER} -l 127.0.0.1 -p 24516",
    RATES: "python3 -m http.server -b 127.0.0.1 24514 >/dev/null 2>&1",
    "pricing": 'java "$SOURCES/Pricing.java"',
    "booking": 'ruby "$SOURCES/booking.rb"',
    "profile": 'env PHP_CLI_SERVER_WORKERS=8 php -S 127.0.0.1:24512 "$SOURCES/profile.php"',
    "edge": 'haproxy -f "$SOURCES/haproxy.cfg"',
}
lines: list[list[str]] = []
processes: dict[str, subprocess.Popen[str]] = {}


def now() -> str:
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def spawn(work: Callable[[], None]) -> None:
    threading.Thread(target=work, daemon=True).start()


def start(name: str, template: str = "5d8f7c9b64", **variables: str) -> None:
    pod = f"{name}-0" if name in ("db", "sessions") else f"{name}-{template}-x7k2p"
    process = processes[name] = subprocess.Popen(
        ["sh", "-c", f"exec {COMMANDS[name]}"],
        env=os.environ | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )

    def collect() -> None:
        for line in process.stdout or []:
            lines.append([now(), pod, name, line.rstrip("\n")])

    spawn(collect)


def stop(name: str, how: signal.Signals = signal.SIGTERM) -> None:
    os.killpg(processes[name].pid, how)
    processes.pop(name).wait()


def sql(statement: str) -> None:
    subprocess.run(["mariadb", "--no-defaults", "-S", "db/socket", "-e", statement], check=True)


def request() -> None:
    with suppress(OSError):
        connection = http.client.HTTPConnection("127.0.0.1", 24510, timeout=10)
        connection.request("GET", f"/{random.choice(['book', 'guest'])}/{random.randrange(900)}")
        connection.getresponse().read()


def send_traffic() -> None:
    while True:
        spawn(request)
        time.sleep(random.expovariate(8))


@contextmanager
def stopped(name: str, how: signal.Signals = signal.SIGTERM) -> Iterator[None]:
    stop(name, how)
    yield
    start(name)


@contextmanager
def frozen(name: str) -> Iterator[None]:
    processes[name].send_signal(signal.SIGSTOP)
    yield
    processes[name].send_signal(signal.SIGCONT)


@contextmanager
def slow(name: str) -> Iterator[None]:
    Path(f"slow-{name}").touch()
    yield
    Path(f"slow-{name}").unlink()


@contextmanager
def released(name: str, **variables: str) -> Iterator[None]:
    with stopped(name):
        start(name, "7b6c5d4f88", **variables)
        yield
        stop(name)


def record() -> Iterator[dict[str, object]]:
    faults: list[tuple[str, list[str], AbstractContextManager[None]]] = [
        ("quiet", [], nullcontext()),
        ("database shut down", ["db"], stopped("db")),
        ("cache shut down", ["sessions"], stopped("sessions")),
        ("third party down", [RATES], stopped(RATES)),
        ("slow service", ["pricing"], slow("pricing")),
        ("service killed", ["pricing"], stopped("pricing", signal.SIGKILL)),
        ("release with a wrong port", ["booking"], released("booking", PRICING="24519")),
        ("release with a wrong column", ["profile"], released("profile", COLUMN="suite")),
        ("database frozen", ["db"], frozen("db")),
        ("service frozen", ["booking"], frozen("booking")),
        ("slow service", ["profile"], slow("profile")),
        ("harmless release", [], released("profile")),
    ]
    for kind, causes, fault in faults:
        time.sleep(12)
        since = now()
        time.sleep(45)
        new_since = now()
        time.sleep(2)
        with fault:
            time.sleep(18)
            yield {"kind": kind, "causes": causes, "since": since, "new_since": new_since, "until": now()}


def main() -> None:
    output = Path(sys.argv[1]).resolve()
    os.environ["SOURCES"] = str(Path(__file__).resolve().parent)
    with tempfile.TemporaryDirectory() as work:
        os.chdir(work)
        subprocess.run(["mariadb-install-db", "--no-defaults", f"--datadir={work}/db"], check=True)
        try:
            for name in COMMANDS:
                start(name)
            time.sleep(15)
            sql("create database hotel; create table hotel.stays (room int)")
            spawn(send_traffic)
            (output / "cases.jsonl").write_text("".join(json.dumps(case) + "\n" for case in record()))
        finally:
            for name in list(processes):
                stop(name, signal.SIGKILL)
    text = "".join(json.dumps(line) + "\n" for line in lines).replace(os.environ["SOURCES"], "/app")
    (output / "lines.ndjson.xz").write_bytes(lzma.compress(text.encode()))


if __name__ == "__main__":
    main()
