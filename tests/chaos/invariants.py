# SPDX-License-Identifier: GPL-2.0
"""The audit after each round. It waits for the cluster to recover, checks the invariants and restores the workload."""
import os
import re

import jobs
from journal import Broken, until
from world import HOME

NETWORK_FAULTS = {"partition", "link-cut", "quorum-loss"}


class Heartbeats:
    """Checks that each instance counts without repeats, and never runs again once its successor has started."""

    def __init__(self, world):
        self.world, self.directory = world, world.cluster.share + "/beats/"
        self.files = {name: open(self.directory + name) for name in os.listdir(self.directory)}
        self.numbers = {}  # the last number of each instance
        self.current = {}  # the newest instance of each application
        self.nodes = {}  # the node of each instance's last heartbeat

    def check(self):
        for app, file in self.files.items():
            found = {}
            while (line := file.readline()).endswith("\n"):
                if problem := self.judge(app, *line.split()):
                    found.setdefault(problem, []).append(line.strip())
            file.seek(file.tell() - len(line))
            for kind, lines in found.items():
                self.world.journal.violation(f"{kind} ({app})", f"{len(lines)} heartbeats, the first is '{lines[0]}'")

    def branch(self, identity, number, node):
        """A takeover repeats numbers on another node, and counts as a new instance if the previous node had a fault."""
        known = [instance for instance in self.numbers if instance.startswith(identity)] or [identity]
        newest, last = known[-1], self.numbers.get(known[-1], number - 1)
        if number == last + 1:
            return newest
        for instance in known[-2:-1]:
            if (self.numbers[instance] + 1, self.nodes[instance]) == (number, node):
                return instance
        if number > last or node == self.nodes[newest] or self.nodes[newest] not in self.world.faults:
            return newest
        self.world.journal.count("takeovers")
        return newest + "+"

    def judge(self, app, instance, number, node):
        if number == "mixed":
            return "a takeover mixed two rounds"
        if app == "shadowed":
            instance = self.branch(instance, int(number), node)
        self.nodes[instance] = node
        last, self.numbers[instance] = self.numbers.get(instance), int(number)
        if last is None:
            self.current[app] = instance
        elif int(number) != last + 1:
            return "one instance ran twice"
        elif instance != self.current[app]:
            # No software runs on a paused node, so only a watchdog could stop its processes before they resume.
            if "pause" not in self.world.faults.get(node, ()):
                return "two instances ran at once"
            self.world.journal.count("heartbeats-after-pause")
        return None


class Auditor:
    def __init__(self, world, history):
        self.world, self.cluster, self.journal = world, world.cluster, world.journal
        self.heartbeats, self.history = Heartbeats(world), history

    def audit(self, rng):
        self.journal.log("AUDIT")
        self.check_daemons()
        self.finish_operations()
        self.check_health()
        self.check_applications(self.dead_nodes())
        self.check_service()
        self.check_processes()
        self.check_listen()
        self.heartbeats.check()
        jobs.check_once(self.world)
        self.world.clients.demand_success()
        if self.world.faults:
            self.check_migrations(rng)
        self.history.check(self.world.dead)
        self.world.begin_round()

    def check_daemons(self):
        for node in self.world.nodes:
            if not self.cluster.netd_pid(node):
                self.journal.violation("netd exited", node)
                self.cluster.start_netd(node)

    def finish_operations(self):
        """Complete the joins and drains that a fault has interrupted."""
        for node in self.world.nodes if self.world.faults else []:
            if (self.cluster.get(node, "status") or [{}])[0].get("state") == "idle":
                self.cluster.join(node, HOME)
        for node in self.world.get("nodes"):
            if node["drained"]:
                until(self.world.patience, lambda: self.cluster.netctl(HOME, "resume", node["node"]))

    def problems(self):
        for node in self.world.nodes:
            status = (self.cluster.get(node, "status") or [{}])[0]
            if status.get("condition") != "healthy" or status["nodes_up"] != len(self.world.nodes) or status["moves"]:
                return f"{node}: {status}"
        return None

    def check_health(self):
        if not until(2 * self.world.patience, lambda: not self.problems()):
            self.journal.violation("cluster not healthy", self.problems())
            raise Broken("the cluster has not recovered")

    def dead_nodes(self):
        """Return the nodes that have rebooted or were declared dead in this round."""
        before, now = self.world.incarnations, {node["node"]: node["incarnation"] for node in self.world.get("nodes")}
        # A node that has rejoined has no earlier incarnation to compare with.
        dead = {node for node in now if (before[node] != now[node] if node in before else node in self.world.faults)}
        self.world.incarnations = now
        self.world.dead |= dead
        for node in dead - set(self.world.faults):
            self.journal.violation("node declared dead without a fault", node)
        return dead

    def may_be_lost(self, workload, node, is_dead):
        """A node that was only unreachable resumes an application, unless that was migrating or is replaced."""
        faults, app = self.world.faults.get(node, set()), workload.name
        was_busy = app in self.world.handled or self.world.targets[app]
        return workload.may_exit(faults) or is_dead and (faults - NETWORK_FAULTS or was_busy or workload.fails_over())

    def check_applications(self, dead):
        running = self.world.locate()
        for workload in self.world.workloads:
            if workload.name not in running:
                nodes = self.world.possible_nodes(workload.name)
                if any(self.may_be_lost(workload, node, node in dead) for node in nodes):
                    self.journal.count("applications-restarted")
                else:
                    log = self.cluster.on(HOME, "netctl", "logs", workload.name, "--lines", "5").out
                    self.journal.violation(f"application lost ({workload.name})", f"last on {sorted(nodes)}: {log}")
                self.restart(workload)
            workload.maintain(self.world)

    def restart(self, workload):
        self.world.clients.tolerate_errors()
        if workload.volatile:
            self.world.clients.volatile += (workload.name,)
        if not (result := workload.start(self.world)):
            self.journal.violation(f"application does not start ({workload.name})", result and result.message)

    def check_service(self):
        if groups := self.world.clients.unserved(2 * self.world.patience):
            self.journal.violation("no service", f"{groups} with {self.world.locate()}")
            raise Broken("the workload has not recovered")

    def check_listen(self):
        """An application with --listen must not answer on its node's address, however it has arrived there."""
        def check(workload, node):
            if self.cluster.on("client", "nc", "-nzw1", "10.77.0." + node[1:], str(workload.clients[0].port)):
                self.journal.violation(f"--listen lost ({workload.name})", node)
        running = self.world.locate()
        self.journal.together([(check, workload, running[workload.name]) for workload in self.world.workloads
                               if "--listen" in workload.command and workload.clients and workload.name in running])

    def misplaced(self):
        """Return the differences between the cluster's records and the nodes' populated cgroups."""
        recorded, found = set(self.world.locate().items()), set()
        for node in self.world.nodes:
            paths = self.cluster.on(node, "sh", "-c", "grep -l 'populated 1' /sys/fs/cgroup/ssi.slice/*/cgroup.events")
            found |= {(app.replace(":", "@"), node) for app in re.findall(r"/ssi-(.*)\.scope/", paths.out)}
        shadows = {(app["app"], app["shadow"]["node"]) for app in self.world.get("apps") if "shadow" in app}
        return recorded ^ (found - shadows)

    def check_processes(self):
        if not until(self.world.patience, lambda: not self.misplaced()):
            self.journal.violation("processes and records differ", sorted(self.misplaced()))

    def check_migrations(self, rng):
        """The faults must leave nothing behind that makes a later migration fail or disturb a client."""
        def check(app, target):
            if not (result := self.world.migrate(HOME, app, target)):
                self.journal.violation(f"migration fails after recovery ({app})", result.message)
        services = {workload.name.split("@")[0]: workload.name for workload in self.world.workloads}
        apps = rng.sample(list(services.values()), min(3, len(services)))
        self.journal.together([(check, app, self.world.other_node(rng, app)) for app in apps])
        self.check_service()
