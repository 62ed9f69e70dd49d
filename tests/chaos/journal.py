# SPDX-License-Identifier: GPL-2.0
"""The record of a run: a timeline in a file, counts of events, and the violations."""
import collections
import datetime
import re
import threading
import time
import traceback


class Broken(Exception):
    """The run cannot continue."""


class Journal:
    def __init__(self, path):
        self.path = path
        self.file = open(path, "w", buffering=1, errors="replace")
        self.lock = threading.Lock()
        self.counts, self.violations, self.refusals = (collections.Counter() for _ in range(3))

    def log(self, text, show=False):
        line = f"{datetime.datetime.now():%T.%f}"[:-3] + " " + text.rstrip()
        with self.lock:
            print(line, file=self.file)
            if show:
                print(line[:600], flush=True)

    def count(self, *names):
        with self.lock:
            self.counts.update(names)

    def violation(self, kind, detail):
        with self.lock:
            self.violations[kind] += 1
        self.log(f"VIOLATION {kind}: {detail}", show=self.violations[kind] <= 3)

    def refusal(self, command, message):
        """Count a failed command. Concurrent operators get in each other's way, so this is not a violation."""
        with self.lock:
            self.refusals[f"{command}: {re.sub(r'[0-9]+', 'N', message)[:160]}"] += 1

    def thread(self, function, *args):
        """Start a thread whose exceptions fail the run."""
        def guarded():
            try:
                function(*args)
            except Exception:
                self.violation("test error", traceback.format_exc(limit=-3))
        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def together(self, calls):
        for thread in [self.thread(*call) for call in calls]:
            thread.join()

    def follow(self, paths):
        """Merge growing log files into the timeline. `paths` maps a label to a file."""
        files = {label: open(path, errors="replace") for label, path in paths.items()}
        while True:
            for label, file in files.items():
                for line in file.readlines():
                    self.log(f"    [{label}] {line}")
            time.sleep(0.05)

    def summary(self):
        return " ".join(f"{name}={count}" for name, count in sorted(self.counts.items()))


def until(seconds, condition, interval=0.2):
    """Wait for a condition, and return its last value. The last attempt begins after the deadline, because one may be slow."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        if value := condition():
            return value
        time.sleep(interval)
    return condition()
