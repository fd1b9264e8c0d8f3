"""Floods and crowds. Their addresses exist only in the network namespace of the fleet."""

import asyncio
import ipaddress
import random
import threading
import time
from typing import Any

from ...system import run
from ..clients import EVERY
from ..site import PATIENCE, Site

# RFC 2544 reserves these addresses for tests.
NETWORK = ipaddress.ip_network("198.18.0.0/15")
# A client of a flood waits so long for an answer, and then so long before its next request.
HOLDS_SECONDS, RETRIES_AFTER = 30, 1
# A crowd counts as failing if this share of its requests fails.
FAILING_SHARE = 0.2


def an_address(dice: random.Random) -> str:
    return str(NETWORK[dice.randrange(1, NETWORK.num_addresses - 1)])


class Traffic:
    """`clients` send one request after another. They join over `ramp_seconds`. Without `addresses`, each request has a new one."""

    def __init__(self, site: Site, order: dict[str, Any]) -> None:
        self.site, self.order, self.dice = site, order, random.Random(str(order))
        self.over = threading.Event()
        # The end of each request, and whether it was answered.
        self.requests: list[tuple[float, bool]] = []
        run("ip", "route", "add", "local", NETWORK, "dev", "lo")
        threading.Thread(target=asyncio.run, args=[self.send_all()], daemon=True).start()

    async def send_all(self) -> None:
        await asyncio.gather(*map(self.send, range(self.order["clients"])))

    async def send(self, number: int) -> None:
        order = self.order
        await asyncio.sleep(order["ramp_seconds"] * number / order["clients"])
        while not self.over.is_set():
            address = order["addresses"][number % len(order["addresses"])] if order["addresses"] else an_address(self.dice)
            try:
                is_answered = await asyncio.wait_for(self.request(address), PATIENCE if order["is_crowd"] else HOLDS_SECONDS)
            except OSError:
                is_answered = False
            self.requests.append((time.time(), is_answered))
            await asyncio.sleep(order["pause"] if is_answered else RETRIES_AFTER)

    async def request(self, address: str) -> bool:
        reader, writer = await asyncio.open_connection(self.site.host.address, 80, local_addr=(address, 0))
        try:
            path, agent = self.dice.choice(self.order["paths"]), self.dice.choice(self.order["agents"])
            writer.write(f"GET {path}?q={self.dice.randrange(10**6)} HTTP/1.1\r\nHost: {self.site.domain}\r\n"
                         f"User-Agent: {agent}\r\nConnection: close\r\n\r\n".encode())
            return (await reader.read()).startswith(b"HTTP/1.1 200")
        finally:
            writer.close()

    def visits(self) -> list[tuple[float, str]]:
        """The requests of a crowd, as the visits of one client."""
        periods: dict[float, list[bool]] = {}
        for at, is_answered in self.requests[:]:
            periods.setdefault(at // EVERY * EVERY, []).append(is_answered)
        return [(at, f"{results.count(False)} of {len(results)} requests fail" * (results.count(False) > FAILING_SHARE * len(results)))
                for at, results in sorted(periods.items())]
