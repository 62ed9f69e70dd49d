# SPDX-License-Identifier: GPL-2.0
"""Runs the checking clients (remote/clients.py) and judges their reports."""
import dataclasses
import json
import math
import threading
import time

from cluster import REMOTE

VIP = "10.77.0.100"
SNAPSHOT_INTERVAL = 20


class Observer:
    """A request must succeed if it began after `demand_success` and ends before `tolerate_errors`."""

    def __init__(self, cluster):
        self.cluster, self.journal = cluster, cluster.journal
        self.strict_since = math.inf
        self.volatile = ()  # prefixes of the groups whose server has lost its data for a legitimate reason
        self.changed = threading.Condition()
        self.mark, self.progress = 0, {"mark": 0, "replies": 0, "longest": 0}
        self.last_snapshot = -math.inf

    def start(self, groups, rate):
        self.snapshot_interval = SNAPSHOT_INTERVAL / rate
        specification = json.dumps([dataclasses.asdict(group) | {"period": group.period / rate} for group in groups])
        self.process = self.cluster.spawn("client", "python3", REMOTE + "/clients.py", VIP, str(self.cluster.patience),
                                          specification)
        self.journal.thread(self.read_events)

    def stop(self):
        self.tolerate_errors()
        self.process.stdin.close()
        self.process.wait()

    def demand_success(self):
        self.strict_since = min(self.strict_since, time.monotonic())
        self.volatile = ()

    def tolerate_errors(self):
        self.strict_since = math.inf

    def unserved(self, seconds):
        """Wait until every client has completed a new request. Return the groups that have not."""
        with self.changed:
            self.mark += 1
            print(self.mark, file=self.process.stdin, flush=True)
            self.changed.wait_for(lambda: self.progress["mark"] == self.mark and not self.progress["groups"], seconds)
            return self.progress["groups"] if self.progress["mark"] == self.mark else ["all"]

    def read_events(self):
        for line in self.process.stdout:
            event = json.loads(line)
            if event["event"] == "pending":
                with self.changed:
                    self.progress = event
                    self.changed.notify_all()
            else:
                self.judge(**event)

    def judge(self, event, group, waited, kind, detail):
        strict = time.monotonic() - waited >= self.strict_since
        detail = f"{detail}; the request began {waited:.2f} s ago".lstrip("; ")
        if kind == "rolled back" and group.startswith("shadowed") and not strict:
            self.journal.count("rollbacks")
        elif event == "wrong" and not (kind == "write lost" and group.startswith(self.volatile)):
            self.journal.violation(f"{kind} ({group})", detail)
        elif event == "error" and strict:
            self.journal.violation(f"client error ({group}, {kind})", detail)
        else:
            self.journal.log(f"{event} {group}: {kind}: {detail}")
            self.journal.count("slow-requests" if strict else "tolerated-errors")
        if strict and time.monotonic() - self.last_snapshot > self.snapshot_interval:
            self.last_snapshot = time.monotonic()
            self.journal.thread(self.cluster.snapshot, self.cluster.nodes)
