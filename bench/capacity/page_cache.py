"""Controls which pages of a directory's files are in the page cache.

A reference pod has memory for its whole store. On a smaller machine, loading the indexes after a restart
evicts the rows, so each load's pages are recorded and read again just before it is measured.
"""

import ctypes
import mmap
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import numpy as np

# The first and the end page of each run, by file.
Pages = dict[Path, list[list[int]]]

LIBC = ctypes.CDLL(None, use_errno=True)
READERS = 32


def open_files(directory: Path) -> Iterator[tuple[Path, int]]:
    for path in filter(Path.is_file, directory.rglob("*")):
        with suppress(FileNotFoundError), path.open("rb") as file:
            yield path, file.fileno()


def evict(directory: Path) -> None:
    os.sync()
    for _, descriptor in open_files(directory):
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def resident(directory: Path) -> Pages:
    pages = {}
    for path, descriptor in open_files(directory):
        if size := os.fstat(descriptor).st_size:
            mapped = np.frombuffer(mmap.mmap(descriptor, size, access=mmap.ACCESS_READ), np.uint8)
            flags = np.zeros(-(-size // mmap.PAGESIZE), np.uint8)
            if LIBC.mincore(*map(ctypes.c_void_p, (mapped.ctypes.data, size, flags.ctypes.data))):
                raise OSError(ctypes.get_errno(), "mincore failed", path)
            pages[path] = np.flatnonzero(np.diff(flags & 1, prepend=0, append=0)).reshape(-1, 2).tolist()
    return {path: runs for path, runs in pages.items() if runs}


def read(pages: Pages) -> None:
    def read_file(path: Path) -> None:
        with suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
            for first, end in pages[path]:
                os.pread(file.fileno(), (end - first) * mmap.PAGESIZE, first * mmap.PAGESIZE)

    with ThreadPoolExecutor(READERS) as pool:
        list(pool.map(read_file, pages))


def device_reads(directory: Path) -> int:
    """The reads of the directory's block device since it was attached."""
    device = directory.stat().st_dev
    return int(Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()[0])
