"""Serves an embedded ClickHouse (chdb) on loopback: POST a statement, receive TSV.

Usage: clickhouse_server.py DIRECTORY PORT
"""

import importlib
import queue
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

CONNECTIONS = 10
idle: queue.LifoQueue[Any] = queue.LifoQueue()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        statement = self.rfile.read(int(self.headers["Content-Length"])).decode()
        connection = idle.get()
        try:
            status, body = 200, connection.query(statement, "TSV").bytes()
        except Exception as error:
            status, body = 400, str(error).encode()
        finally:
            idle.put(connection)
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        pass


def main(directory: str, port: str) -> None:
    # Installed only in this script's virtual environment, where the type checker does not look.
    chdb = importlib.import_module("chdb")
    for _ in range(CONNECTIONS):
        connection = chdb.connect(directory)
        connection.query("SET max_memory_usage = 4294967296")
        idle.put(connection)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
