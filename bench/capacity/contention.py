"""Counts the lock acquisitions of a server that did not succeed immediately, with probes on the slow paths.

It needs root and binutils. Two cores cannot show what contention costs on many, only where it occurs.
"""

import ctypes
import os
import re
import struct
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

SLOW_PATHS = {
    "mutex": r"RawMutex.*::lock_slow|Mutex>?::lock_contended",
    "read_lock": r"::lock_shared_slow|::read_contended",
    "write_lock": r"::lock_exclusive_slow|::write_contended",
    "allocator": r"malloc_mutex_lock_slow",
}
PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}
LIBC = ctypes.CDLL(None, use_errno=True)


def file_offsets(binary: Path) -> Iterator[tuple[str, int]]:
    """Yields the kind and the position of each slow path. A generic one has several."""

    def output(*command: str) -> str:
        return subprocess.run([*command, binary], check=True, capture_output=True, text=True).stdout

    code = next(line.split() for line in output("readelf", "-lW").splitlines() if " R E " in line)
    symbols = output("nm", "--demangle")
    for kind, names in SLOW_PATHS.items():
        addresses = set(re.findall(rf"^(\w+) [tT] .*(?:{names})$", symbols, re.MULTILINE))
        if not addresses:
            raise LookupError(f"{binary} has no symbol for the slow path of a {kind}")
        yield from ((kind, int(address, 16) - int(code[2], 16) + int(code[1], 16)) for address in addresses)


def open_counter(binary: Path, offset: int, thread: int) -> int:
    """Later threads are not counted: inheriting a probe from another process makes their creation fail."""
    path = ctypes.create_string_buffer(bytes(binary))
    source = int(Path("/sys/bus/event_source/devices/uprobe/type").read_text())
    # A `perf_event_attr` with its type, size, and the probe's path and offset.
    attributes = struct.pack("II48xQQ", source, 72, ctypes.addressof(path), offset)
    number = PERF_EVENT_OPEN[os.uname().machine]
    counter: int = LIBC.syscall(number, ctypes.create_string_buffer(attributes), thread, -1, -1, 0)
    if counter < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return counter


@contextmanager
def contended_locks(pid: int) -> Iterator[dict[str, int]]:
    """The counts are complete when the block ends."""
    binary, counts = Path(f"/proc/{pid}/exe").resolve(), dict.fromkeys(SLOW_PATHS, 0)
    with ExitStack() as stack:
        counters = []
        for kind, offset in file_offsets(binary):
            for thread in os.listdir(f"/proc/{pid}/task"):
                try:
                    counters.append((kind, open_counter(binary, offset, int(thread))))
                except ProcessLookupError:
                    continue
                stack.callback(os.close, counters[-1][1])
        yield counts
        for kind, counter in counters:
            counts[kind] += struct.unpack("Q", os.read(counter, 8))[0]
