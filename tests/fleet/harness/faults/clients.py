"""The visitors of a site. They notice when it doesn't serve, and give it data that must not get lost."""

import itertools
import select
import socket
import threading
import time

from ..system import Wrong, wait_for
from . import valuables
from .visits import LAST_SECONDS

EVERY, RARELY = 3, 60
# The service works if so many visits in a row have succeeded.
IN_A_ROW = 2
# Matches each record that a client writes.
RECORD = r"order\d{4,}"
# An upload sends one piece each second, and outlasts its round.
PIECE, PIECES = b"x" * 16384, 3600


def attempt(function, *arguments):
    """Returns the result and the error. The client of a broken server can fail in any way."""
    try:
        return function(*arguments), ""
    except Exception as error:  # noqa: BLE001
        return None, " ".join(f"{type(error).__name__}: {error}".split())[-200:]


class Clients:
    def __init__(self, site):
        self.site, self.over, stack = site, threading.Event(), site.stack
        self.store = valuables if site.has_valuables else stack
        self.functions = {**stack.clients, **({"write": self.write} if self.store.write else {})}
        self.is_upload_cut = False
        self.every = EVERY
        # For each client, the time of each visit and its error.
        self.visits = {name: [] for name in self.functions}
        # The time at which each record was confirmed.
        self.records = {}
        self.numbers = itertools.count(int(time.time()) % 10_000_000 * 1000)
        self.threads = [threading.Thread(target=self.browse, args=item, daemon=True) for item in self.functions.items()]
        for thread in self.threads:
            thread.start()

    def write(self, site):
        text = f"order{next(self.numbers)}"
        self.store.write(site, text)
        self.records[text] = time.time()
        return True

    def browse(self, name, function):
        while not self.over.is_set():
            began = time.time()
            result, error = attempt(function, self.site)
            self.visits[name].append((began, "" if result else error or "the answer is wrong"))
            while (left := began + self.every - time.time()) > 0 and not self.over.is_set():
                self.over.wait(min(left, EVERY))

    def are_served(self, since=0):
        recent = [[error for at, error in visits[-IN_A_ROW:] if at >= since] for visits in self.visits.values()]
        return all(errors == [""] * IN_A_ROW for errors in recent)

    def are_steady(self):
        """The judge would say that they work."""
        since = time.time() - LAST_SECONDS - EVERY
        return self.are_served(since - 2 * self.every) and not any(error for visits in self.visits.values() for at, error in visits if at >= since)

    def become_steady(self, seconds):
        """Whether they work within that time, and go on."""
        began = time.time()
        while not (self.are_steady() and time.time() >= began + LAST_SECONDS):
            if any(error and at > began + seconds for visits in self.visits.values() for at, error in visits[-1:]):
                return False
            time.sleep(1)
        return True

    def wait_until_served(self, seconds=150):
        began = time.time()
        try:
            wait_for("the clients", lambda: self.are_served(began), seconds, pause=0.5)
        except Wrong as wrong:
            errors = [f"{name}: {visits[-1][1]}" for name, visits in self.visits.items() if visits and visits[-1][1]]
            raise Wrong(f"the stack doesn't serve: {'; '.join(errors)}") from wrong

    def rush(self, seconds, visitors=8):
        def hurry():
            while time.time() < end and not self.over.wait(0.2):
                attempt(next(iter(self.functions.values())), self.site)

        end = time.time() + seconds
        crowd = [threading.Thread(target=hurry, daemon=True) for _ in range(visitors)]
        for step in (threading.Thread.start, threading.Thread.join):
            for thread in crowd:
                step(thread)

    def begin_upload(self):
        def send():
            with socket.create_connection((self.site.host.address, 80)) as connection:
                connection.sendall(f"POST /upload HTTP/1.1\r\nHost: {self.site.domain}\r\nContent-Length: {PIECES * len(PIECE)}\r\n\r\n".encode())
                # An answer before its end is a refusal.
                while not self.over.is_set() and not select.select([connection], [], [], 1)[0]:
                    connection.sendall(PIECE)

        def upload():
            attempt(send)
            self.is_upload_cut = not self.over.is_set()

        threading.Thread(target=upload, daemon=True).start()

    def stop(self):
        self.over.set()
        for thread in self.threads:
            thread.join()

    def lost_records(self, confirmed_by):
        """`None` if the records can't be read. A queue gets some time to deliver."""
        for pause in 0, EVERY, 2 * EVERY:
            time.sleep(pause)
            text, error = attempt(self.store.read, self.site) if self.store.read else ("", "")
            if not (lost := None if error else [record for record, at in list(self.records.items()) if at < confirmed_by and record not in text]):
                break
        return lost
