# SPDX-License-Identifier: GPL-2.0
"""Compares each node after all applications have stopped with its state before the first one started."""
import collections
import math
import re

from cluster import REMOTE
from journal import until
from world import HOME

# Objects that stay by design: logs, netssi's own fixed files, and what the applications have created.
PERMANENT = re.compile(r"process ssi-(streams|absent)$|file /srv/(db|store|shadowed)(\.moved|\.before(-\d+)?)?$|"
                       r"file /run/netssi/host-names/n\d+\.default-|"  # two for each node, which its applications share
                       r"file /tmp/shadowed-|file /run/netssi/(log/|sockets/(published|view)$|[a-z.-]*$)|file /run/(back|front|proxy|mount)(/|$)")
# Objects that expire a minute after their connection has closed.
EXPIRING = re.compile(r"flow |stream tcp |entry ")
EXPIRY_SECONDS = 75
# The daemons' use of resources varies, but a leak for each migration or fault exceeds these margins in a long run.
# netd's heap has the Raft log since the last snapshot. Each of its 16 worker threads has a malloc arena, which stays
# at its peak of up to 3 MB because netd locks its memory. ssi-streams starts later, and holds 40 descriptors of BPF
# programs, maps and links, 14 others, and a few for each node that it relays to.
MARGINS = {"descriptor netd": 12, "descriptor ssi-streams": 72, "megabyte netd heap": 10, "megabyte netd other": 48,
           "megabyte ssi-streams heap": 6, "megabyte ssi-streams other": 8}
# The heap also has the history, whose limits are those of userland/netd/history/store.c.
EVENT_CLASSES = 5
EVENTS_PER_CLASS = 1100
EVENTS_PER_MEGABYTE = 1024


class Leaks:
    def __init__(self, world):
        self.world, self.baseline = world, {}
        world.journal.together((lambda node: self.baseline.update({node: self.inventory(node)}), node)
                               for node in world.nodes)
        self.events = []

    def history_excess(self) -> str:
        """Read the history, and describe how it exceeds its limits. The events of one kind belong to one class."""
        self.events = self.world.cluster.get(HOME, "history") or []
        if not 0 < len(self.events) <= EVENT_CLASSES * EVENTS_PER_CLASS:
            return f"the history has {len(self.events)} events"
        kind, count = collections.Counter(f"{event['type']} {event['event']}" for event in self.events).most_common(1)[0]
        return f"the history has {count} events of the kind '{kind}'" if count > EVENTS_PER_CLASS else ""

    def inventory(self, node):
        return collections.Counter(self.world.cluster.on(node, REMOTE + "/inventory.sh").out.splitlines())

    def stop_applications(self):
        """The services are deleted first, because the cluster would start them again."""
        for workload in self.world.workloads:
            for node in self.world.nodes:
                workload.vacate(self.world, node)

        def stopped():
            apps = self.world.locate()
            self.world.journal.together((self.world.cluster.on, HOME, "netctl", "signal", app, "TERM") for app in apps)
            return not apps
        until(self.world.patience, stopped, 0.5)

    def leaked(self, node, wait_for_expiry):
        growth = self.inventory(node) - self.baseline[node]
        self.world.journal.log(f"growth on {node}: " + ", ".join(f"{growth[item]} x {item}" for item in MARGINS))
        history = {"megabyte netd heap": math.ceil(len(self.events) / EVENTS_PER_MEGABYTE)}
        extra = growth - collections.Counter(MARGINS) - collections.Counter(history)
        return {item: count for item, count in extra.items()
                if not PERMANENT.match(item) and (wait_for_expiry or not EXPIRING.match(item))}

    def check(self, seconds, wait_for_expiry):
        def check_node(node):
            def clean():
                leaked[node] = self.leaked(node, wait_for_expiry)
                self.world.journal.log(f"remaining on {node}: {leaked[node]}")
                return not leaked[node]
            until(seconds + EXPIRY_SECONDS * wait_for_expiry, clean, 10 if wait_for_expiry else 1)
        leaked = {}
        self.stop_applications()
        if not until(seconds, lambda: not self.history_excess(), 1):
            self.world.journal.violation("leak (history)", self.history_excess())
        self.world.journal.together((check_node, node) for node in self.world.nodes)
        if any(leaked.values()):
            self.world.cluster.snapshot(self.world.nodes)
        for node, items in sorted(leaked.items()):
            for kind in sorted({item.split()[0] for item in items}):
                self.world.journal.violation(f"leak ({kind})", f"{node}: " + ", ".join(
                    f"{count} x {item}" for item, count in items.items() if item.split()[0] == kind))
