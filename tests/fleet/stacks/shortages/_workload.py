#!/usr/bin/python3
"""The services and jobs of the stack `crowded`. Each has a copy under its own name, and does the task that /run/tasks has for that name."""

import contextlib
import errno
import http.server
import itertools
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

NAME, TASKS = Path(sys.argv[0]).name, Path("/run/tasks")
TICK, MEBIBYTE = 0.5, 1 << 20
NOISE = os.urandom(MEBIBYTE)


@contextlib.contextmanager
def despite_full_disk() -> Iterator[None]:
    """Loggers and importers drop what they can't write, and go on."""
    try:
        yield
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise


def paced(rate: float, piece: int, total: float = float("inf")) -> Iterator[int]:
    """Yields the number of each piece when it is due. `rate` is per second."""
    began = time.monotonic()
    for number in itertools.takewhile(lambda number: number * piece < total, itertools.count()):
        if (early := began + number * piece / rate - time.monotonic()) > 0:
            time.sleep(max(early, TICK))
        yield number


def noise(size: int) -> bytes:
    return (NOISE * (size // MEBIBYTE + 1))[:size]


def line(text: str, size: int = 0) -> bytes:
    return f"{time.strftime('%FT%T')}.{time.time_ns() % 10**9:09} {NAME}[{os.getpid()}] {text} {os.urandom(size // 2).hex()}\n".encode()


def lines(size: int) -> bytes:
    return b"".join(line("WARN the partner has refused a request, retrying; payload:", 420) for _ in range(size // 512))


def append(path: str, content: bytes) -> None:
    with despite_full_disk(), open(path, "ab", buffering=0) as file:
        file.write(content)


class Log:
    """Stays open, until SIGHUP comes."""

    def __init__(self, path: str) -> None:
        self.path, self.file = path, os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
        signal.signal(signal.SIGHUP, self.reopen)

    def reopen(self, *_: object) -> None:
        with despite_full_disk(), open(self.path, "ab") as file:
            os.dup2(file.fileno(), self.file)

    def write(self, content: bytes) -> None:
        with despite_full_disk():
            os.write(self.file, content)


# ---- Tasks that never end

def write_log(path: str, rate: float) -> None:
    log = Log(path) if path != OWN_LOG_PATH else OWN_LOG
    for _ in paced(rate, 1 << 16):
        log.write(lines(1 << 16))


def append_log(path: str, rate: float) -> None:
    for _ in paced(rate, 1 << 16):
        append(path, lines(1 << 16))


def write_journal(rate: float) -> None:
    # journald packs such a line to about half of its size.
    for _ in paced(rate, 20_000):
        os.write(1, line("DEBUG the answer of the partner:", 40_000))


def write_files(pattern: str, size: int, rate: float, head: str = "", is_text: bool = False, total: float = float("inf")) -> None:
    """Each file has `size` bytes, and grows piece by piece."""
    piece, first = min(size, MEBIBYTE // 4), int(time.time()) % 100_000
    pieces = size // piece
    for number in paced(rate, piece, total):
        path = pattern.format(first + number // pieces)
        with despite_full_disk():
            os.makedirs(os.path.dirname(path), exist_ok=True)
        start = bytes.fromhex(head) * (number % pieces == 0)
        append(path, lines(piece) if is_text else start + noise(piece - len(start)))


def repeat(script: str, every: float) -> None:
    """The script gets the number of its run. Its errors go to the journal, and the next run tries again."""
    for number in paced(1 / every, 1):
        subprocess.run(["sh", "-ec", script, "-", str(number + 2)], check=False)


def hold_memory(rate: float, limit: float = float("inf")) -> None:
    """With a limit, a new entry replaces an old one."""
    held: list[bytes] = []
    last = time.monotonic()
    while True:
        time.sleep(TICK)
        # After a stall, it takes all that is due at once. That shortens the time in which a host thrashes before the kernel kills.
        now = time.monotonic()
        size, last = int(rate * (now - last)), now
        while held and sum(map(len, held)) + size > limit:
            held.pop(random.randrange(len(held)))
        held.append(b"x" * size)


# ---- Jobs that end, and check their work

def passing_file(path: str, size: int, memory: int, seconds: float, runs: int) -> None:
    """Writes a file, uses it for a while, and removes it."""
    os.makedirs(os.path.dirname(path), exist_ok=True)
    for _ in range(runs):
        held = []
        with open(path, "wb") as file:
            for _ in paced(size / seconds, MEBIBYTE, size):
                file.write(NOISE)
                held.append(noise(memory * MEBIBYTE // size))
        time.sleep(seconds / 4)
        if os.path.getsize(path) < size:
            sys.exit(f"{path} is incomplete")
        os.remove(path)
        held.clear()
        time.sleep(seconds / 4)


def run_script(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


class Answers(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"Try these")

    def log_message(self, *_: object) -> None:
        """nginx has the log of the requests."""


def do_task() -> None:
    task = json.loads((TASKS / NAME).read_text())
    known = [write_log, append_log, write_journal, write_files, repeat, hold_memory, passing_file, run_script]
    {one.__name__: one for one in known}[task.pop("do")](**task)
    (TASKS / "finished").touch()


def serve() -> NoReturn:
    """A restart doesn't cure a bug: the task then begins again."""
    if port := os.environ.get("PORT"):
        threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Answers).serve_forever, daemon=True).start()
    is_done = False
    while True:
        OWN_LOG.write(line("INFO there is nothing to do"))
        if not is_done and (TASKS / NAME).exists():
            do_task()
            is_done = True
        time.sleep(2 * TICK)


OWN_LOG_PATH = os.environ.get("LOG", os.devnull)
OWN_LOG = Log(OWN_LOG_PATH)

if __name__ == "__main__":
    serve() if sys.argv[1:] == ["serve"] else do_task()
