"""Watches the load of the machine that plays the rounds."""

import collections
import os
import statistics
import threading
import time
from pathlib import Path

SAMPLE_EVERY = 0.25
# A new round needs this share of the processors, and this much memory.
FREE_SHARE, FREE_KILOBYTES = 0.12, 3 << 20
# A machine is overloaded if so many processes wait for each processor, on average.
WAITING_MAX = 4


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

    def has_room(self):
        if len(recent := self.between(time.time() - 3, time.time())) < 2:
            return False
        (*_, free_before, all_before), (*_, free, total) = recent[0], recent[-1]
        memory = dict(line.split()[:2] for line in Path("/proc/meminfo").read_text().splitlines())
        is_calm = self.load(time.time() - 20, time.time()) <= WAITING_MAX / 2
        return is_calm and free - free_before >= FREE_SHARE * (total - all_before) and int(memory["MemAvailable:"]) > FREE_KILOBYTES

    def load(self, start, end):
        """The processes that have wanted to run, for each processor."""
        return round(statistics.fmean([running for _, running, *_ in self.between(start, end)] or [0]) / os.cpu_count(), 1)
