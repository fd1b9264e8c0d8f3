"""Watches the load of the machine that plays the rounds."""

import collections
import os
import statistics
import threading
import time
from pathlib import Path

SAMPLE_EVERY = 0.25
# A new round needs this share of the processors, and this much memory.
FREE_SHARE, FREE_KILOBYTES = 0.1, 3 << 20
# A machine is overloaded if it is hardly ever idle, and so many processes want each processor.
IDLE_MIN, WAITING_MAX = 0.03, 4


class Machine:
    def __init__(self):
        # The time of each sample, the processes that wanted to run, and the free and all ticks since the boot.
        self.samples = collections.deque(maxlen=20_000)
        self.lock = threading.Lock()
        threading.Thread(target=self.sample, daemon=True).start()

    def sample(self):
        while True:
            rows = {name: values for name, *values in map(str.split, Path("/proc/stat").read_text().splitlines())}
            ticks = list(map(int, rows["cpu"][:8]))
            with self.lock:
                # Work with a low priority is no room, because it doesn't give way to other cgroups.
                self.samples.append((time.time(), int(rows["procs_running"][0]) - 1, ticks[3] + ticks[4], sum(ticks)))
            time.sleep(SAMPLE_EVERY)

    def between(self, start, end):
        with self.lock:
            return [sample for sample in self.samples if start <= sample[0] <= end]

    def idle(self, start, end):
        """The share of the processors that no one has used."""
        if len(samples := self.between(start, end)) < 2:
            return 0
        (*_, free_before, all_before), (*_, free, total) = samples[0], samples[-1]
        return round((free - free_before) / (total - all_before), 2)

    def has_room(self):
        memory, now = dict(line.split()[:2] for line in Path("/proc/meminfo").read_text().splitlines()), time.time()
        return all(self.idle(now - seconds, now) >= FREE_SHARE for seconds in (3, 15)) and int(memory["MemAvailable:"]) > FREE_KILOBYTES

    def load(self, start, end):
        """The processes that have wanted to run, for each processor."""
        return round(statistics.fmean([running for _, running, *_ in self.between(start, end)] or [0]) / os.cpu_count(), 1)
