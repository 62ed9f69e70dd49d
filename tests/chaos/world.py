# SPDX-License-Identifier: GPL-2.0
"""What the test knows about the cluster: where the applications are, and which faults may excuse a loss."""
import collections
import contextlib
import threading
import time

HOME = "n1"  # the home node of the applications with localhost connections, so it never leaves the cluster
DOWNTIME_SHARE = 0.7  # of the cancels and faults during a migration


class World:
    def __init__(self, cluster, workloads, clients, user):
        self.cluster, self.journal, self.patience = cluster, cluster.journal, cluster.patience
        self.nodes, self.workloads, self.clients, self.user = cluster.nodes, workloads, clients, user
        self.lock = threading.RLock()
        self.reserved = set()
        self.unavailable = set()  # nodes that take no commands now
        self.origins = collections.Counter()  # the number of running jobs that were submitted on each node
        self.incarnations = {}
        self.never_restarted = None  # the node whose netd accumulates the leaks of the whole run
        self.location = {}  # the last known node of each application
        self.turns = {workload.name: threading.Lock() for workload in workloads}  # see actions.migrate
        self.duration, self.freeze = 0.5, 0.05  # of the last migration, in seconds
        self.verifies = None  # the setting verify, or None before the first round
        self.begin_round()

    def begin_round(self):
        self.faults = collections.defaultdict(set)  # the faults of each node
        self.targets = collections.defaultdict(set)  # where each application's failed migrations may have taken it
        self.handled = set()  # the applications with a migration or a checkpoint
        self.dead = set()  # the nodes that have got a new incarnation
        self.rotated = False

    def available(self):
        return [node for node in self.nodes if node not in self.unavailable] or self.nodes

    def get(self, *words):
        """Return the objects of a read-only netctl command from the first node that responds."""
        for node in self.available():
            if (objects := self.cluster.get(node, *words)) is not None:
                return objects
        return []

    def locate(self):
        """Update the locations, and return those of the applications that the cluster lists."""
        listed = {app["app"]: app["node"] for app in self.get("apps")}
        for app, node in listed.items():
            if self.location.get(app, node) != node:  # the node that has answered may be cut off
                self.targets[app].add(self.location[app])
        self.location.update(listed)
        return listed

    def possible_nodes(self, app):
        return {self.location.get(app)} | self.targets[app]

    def migrated(self, app, node):
        self.location[app] = node
        self.handled.add(app)
        self.journal.count("migrations", "migrations." + app.replace("@", "-").split("-")[0])

    def set_verify(self, verifies):
        began = time.monotonic()
        self.cluster.must_on(HOME, "netctl", "set", "verify", "on" if verifies else "off")
        self.cluster.ledger.expect("set", "verify", began, self.verifies is not None)
        self.verifies = verifies

    def check_verify(self, result):
        """The setting verify affects only the migrations that stream memory or data directories."""
        if "memory_stream_bytes" in result or "data_compared_bytes" in result:
            self.journal.count("verified" if "verified" in result else "unverified")
            if self.verifies not in (None, "verified" in result):
                self.journal.violation("verification", f"the migration has ignored the setting verify: {result}")

    def migrate(self, via, app, target):
        result = self.cluster.netctl(via, "migrate", app, target)
        if not result:
            self.targets[app].update(self.nodes if target == "auto" else [target])
        elif result.objects[0].get("changed", True):
            self.migrated(app, result.objects[0]["node"])
            self.check_verify(result.objects[0])
            # The limits keep a migration that a fault has delayed from distorting these values.
            self.duration = min(result.objects[0]["total_ms"] / 1000, 2 * self.duration)
            self.freeze = min(result.objects[0]["frozen_ms"] / 1000, 2 * self.freeze)
        return result

    def begin_migration(self, rng, via, app, target):
        """Start a migration, and return its thread at a random moment, which is usually within the freeze."""
        def run():
            self.migrate(via, app, target)
            watch.terminate()
        watch = self.cluster.spawn(via, "netctl", "watch", "port", "-j")
        migration = self.journal.thread(run)
        if rng.random() < DOWNTIME_SHARE:
            any('"moving"' in line and f'"{app}"' in line for line in watch.stdout)
            time.sleep(rng.choice([0, rng.uniform(0, self.freeze)]))
        else:
            time.sleep(rng.uniform(0, self.duration))
        watch.terminate()
        return migration

    def other_node(self, rng, app):
        """Choose a target. A backend cannot join another backend of its port."""
        service = app.split("@")[0]
        taken = {node for name, node in list(self.location.items()) if name.split("@")[0] == service}
        return rng.choice([node for node in self.nodes if node not in taken] or self.nodes)

    def some_app(self, rng, among=None):
        """Choose an application, preferably one from `among` that no other operator is migrating."""
        choices = rng.choices(self.workloads, [workload.weight for workload in self.workloads], k=8)
        return min((workload.name for workload in choices),
                   key=lambda app: (app not in (among or [app]), self.turns[app].locked()))

    @contextlib.contextmanager
    def reserve(self, *names):
        """Yield whether the caller has got exclusive use of these nodes or activities."""
        with self.lock:
            free = self.reserved.isdisjoint(names)
            self.reserved.update(names if free else ())
        try:
            yield free
        finally:
            self.reserved.difference_update(names if free else ())

    @contextlib.contextmanager
    def without(self, *nodes):
        """Keep the operators from sending commands to these nodes."""
        self.unavailable.update(nodes)
        try:
            yield
        finally:
            self.unavailable.difference_update(nodes)
