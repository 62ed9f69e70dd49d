# SPDX-License-Identifier: GPL-2.0
"""service_model.py SEED COUNT: sends random commands for three services, and compares the processes with a model.

web is shared, db has a data directory, and api has an image and starts after db. The processes of all nodes are visible
here, so the checks do not rely on what netctl reports.
"""
import collections
import concurrent.futures
import dataclasses
import itertools
import json
import os
import random
import subprocess
import sys
import threading
import time

NODES = ["n1", "n2", "n3"]
SHARE = os.environ["SHARE"]
AUDIT_EVERY = 25
OPTIONS = {
    "web": ["--share", "--health", "tcp:7431", "--min-healthy", "1s"],
    "db": ["--data", "/srv/db"],
    "api": ["--image", "oci:/share/layout:busybox", "--init", "--after", "db"],
}
PROGRAMS = {
    "web": ["count-server", "7431"],
    "db": ["sh", "-c", "test -e /srv/db/marker || touch /share/empty; exec sleep 7432"],
    "api": ["sleep", "7433"],
}
COMMAND_LINES = {b"count-server\x007431\0": "web", b"sleep\x007432\0": "db", b"sleep\x007433\0": "api"}
BAD_PROGRAMS = [["sh", "-c", "exit 7"], ["/no/such/program"], ["timeout", "0.5", "count-server", "7431", "late"]]
SLOW_START = ["sh", "-c", 'sleep 3; exec "$@"', "sh"]
Process = collections.namedtuple("Process", "service version build")


def cluster(*words):
    return subprocess.run([os.environ["CLUSTER"], *words], capture_output=True, text=True, timeout=180, stdin=subprocess.DEVNULL)


def netctl(node, *words):
    done = cluster("exec", node, "--", "netctl", *words)
    print(f"{time.strftime('%T')} {node}: {' '.join(words)} = {done.returncode} {done.stderr.strip().rpartition(chr(10))[2]}")
    return done


def get(node, *words):
    return json.loads(cluster("exec", node, "--", "netctl", *words, "-j").stdout)


def until(what, condition):
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}: {get('n1', 'services')}"
        time.sleep(0.05)


def processes():
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                service = COMMAND_LINES.get(file.read())
            if service:
                with open(f"/proc/{pid}/environ") as file:
                    env = dict(entry.partition("=")[::2] for entry in file.read().split("\0"))
                if env["OWNER"] == SHARE:  # other clusters may be running
                    found[pid] = Process(service, env["VERSION"], env.get("BUILD"))
        except (OSError, KeyError):
            pass  # the process has exited
    return found


class Watcher(threading.Thread):
    """Records every process that has run, and whether web has been without any."""

    def __init__(self):
        super().__init__(daemon=True)
        self.seen, self.web_was_down = set(), False

    def run(self):
        while True:
            now = set(processes().values())
            self.seen = self.seen | now
            # A scan can miss both copies of a migrating process.
            self.web_was_down |= all(p.service != "web" for p in now) and all(p.service != "web" for p in processes().values())
            time.sleep(0.03)


@dataclasses.dataclass(frozen=True)
class Definition:
    version: str
    bad: list = None
    build: str = None
    slow: bool = False  # the server listens only after some seconds
    tuning: int = 100  # the value of the options that need no restart
    permitted: tuple = tuple(NODES)
    group: str = None  # of --apart; by default the service is alone in its group


@dataclasses.dataclass
class Service:
    name: str
    now: Definition
    earlier: list = dataclasses.field(default_factory=list)  # (definition, instances) to which a rollback may return
    instances: int = 1
    runs: bool = True
    killed: str = None  # the version that ran at the last kill, which counts as its failure if it was under a minute old

    def live_options(self, definition):
        names = ["--stop-timeout"] + ["--weight", "--health-timeout"] * (self.name == "web")
        rules = [f"--nodes={','.join(definition.permitted)}", f"--apart={definition.group or self.name}"] * (self.name != "web")
        return [f"{name}={definition.tuning}{'s' * name.endswith('timeout')}" for name in names] + rules

    def words(self, definition):
        program = definition.bad or SLOW_START * definition.slow + PROGRAMS[self.name]
        return ["service", "add", self.name, *OPTIONS[self.name], *self.live_options(definition), "--instances", str(self.instances),
                "--env", f"OWNER={SHARE}", "--env", f"VERSION={definition.version}", "--", *program]

    def change(self, definition, instances=None):
        """A rollback skips the definitions that have not worked, or have not replaced all processes of an earlier one."""
        running = {p.version for p in self.processes().values()}
        worked = not self.now.bad and self.now.version in running - {self.killed}
        self.earlier = [(self.now, self.instances)] + [state for state in self.earlier if not worked or state[0].version in running]
        self.now, self.instances = definition, instances or self.instances

    def processes(self):
        return {pid: p for pid, p in processes().items() if p.service == self.name}


class Run:
    def __init__(self, seed):
        self.rng, self.numbers = random.Random(seed), map(str, itertools.count(1))
        self.pool, self.watcher = concurrent.futures.ThreadPoolExecutor(), Watcher()
        self.counts, self.tag = collections.Counter(), self.retag()
        self.builds = {self.tag}
        self.digests = {}  # of the builds that api has run
        self.lagging = None  # a node that is cut off until its next command
        self.protected = True  # web has had an instance since the last audit, and no fault or stop may have taken it
        self.services = {name: Service(name, Definition("0", build=self.tag if name == "api" else None)) for name in OPTIONS}
        self.services["web"].instances = 2
        for node in NODES:
            cluster("exec", node, "--", "mkdir", "/srv/db")
        cluster("exec", "n1", "--", "touch", "/srv/db/marker")
        for service in self.services.values():
            assert netctl("n1", *service.words(service.now)).returncode == 0
        self.homes = self.current_homes()
        self.spread_image()
        self.watcher.start()

    def retag(self):
        self.tag = next(self.numbers)
        subprocess.run(["umoci", "config", "--image", f"{SHARE}/layout:busybox", "--config.env", f"BUILD={self.tag}"], check=True)
        return self.tag

    def spread_image(self):
        """The source will soon have another image, so each node gets this one by a migration."""
        self.digests[self.tag] = get("n2", "service", "show", "api")[0]["resolved"]["digest"]
        for node in NODES:
            until("a migration of api", lambda: netctl(node, "migrate", "api", node).returncode == 0)

    def current_homes(self):
        return {app["app"]: app["home"] for app in get("n1", "apps") if app["app"] in ("db", "api")}

    # ---- commands ----

    def send(self, *words):
        """Sends a command from a random node, which sometimes has missed the previous command."""
        node = self.lagging or self.rng.choice(NODES)
        result = self.pool.submit(netctl, node, *words)
        if self.lagging:
            time.sleep(0.2)
            self.heal()
        self.counts[words[1]] += 1
        self.counts["failed"] += result.result().returncode != 0
        return node, result.result()

    def heal(self):
        cluster("heal", self.lagging)
        self.lagging = None

    def new_definition(self, service):
        bad = self.rng.choice(BAD_PROGRAMS[:3 if service.name == "web" else 2]) if self.rng.random() < 0.25 else None
        return Definition(next(self.numbers), bad, service.now.build)

    def check_stored(self, node, service):
        stored = get(node, "service", "show", service.name, "--secrets")[0]
        assert stored["definition"]["env"]["VERSION"] == service.now.version, (service, stored)
        assert stored["wanted"] == service.runs * service.instances, (service, stored)

    def check_result(self, node, service, done):
        self.check_stored(node, service)
        if done.returncode == 0 and not service.now.bad:
            versions = [p.version for p in service.processes().values()]
            assert set(versions) == ({service.now.version} if service.runs else set()), (service, versions)

    def add(self, service):
        service.change(self.new_definition(service))
        node, done = self.send(*service.words(service.now))
        self.check_result(node, service, done)

    def repeat(self, service):
        node, done = self.send(*service.words(service.now))
        assert done.returncode or done.stdout.startswith("unchanged"), done.stdout
        self.check_result(node, service, done)

    def scale(self, _):
        service = self.services["web"]
        service.change(service.now, 5 - service.instances)
        node, done = self.send(*service.words(service.now))
        self.check_result(node, service, done)

    def tune(self, service):
        before = service.processes() if self.converges(service) and not self.lagging else None
        service.change(dataclasses.replace(service.now, tuning=service.now.tuning + self.rng.choice([-1, 1])))
        node, done = self.send("service", "set", service.name, *service.live_options(service.now))
        self.check_result(node, service, done)
        assert not before or (done.returncode == 0 and before == service.processes()), "live options have caused a restart"

    def race(self, service):
        """Each of two concurrent definitions is reported as running only if it has run."""
        both = [Definition(next(self.numbers), build=service.now.build) for _ in range(2)]
        nodes = self.rng.sample(NODES, 2)
        service.change(both[0])
        results = list(self.pool.map(lambda node, d: netctl(node, *service.words(d)), nodes, both))
        netctl("n1", "service", "del", "none")  # this makes n1 catch up
        stored = get("n1", "service", "show", service.name, "--secrets")[0]["definition"]["env"]["VERSION"]
        first, service.now = both if stored == both[1].version else reversed(both)
        service.earlier.append((first, service.instances))
        assert stored == service.now.version
        self.counts["add"] += 2
        for definition, done in zip(both, results):
            seen = self.watcher.seen | set(processes().values())
            assert done.returncode or not service.runs or any(p.version == definition.version for p in seen), definition

    def rollback(self, service):
        node, done = self.send("service", "rollback", service.name)
        if service.earlier:
            shown = get(node, "service", "show", service.name, "--secrets")[0]
            stored, digest = shown["definition"], shown["resolved"].get("digest")
            found = [s for s in service.earlier if (s[0].version, s[1]) == (stored["env"]["VERSION"], stored["instances"])
                     and set(service.live_options(s[0])) <= set(stored["options"]) and self.digests.get(s[0].build) == digest]
            assert found, (service, stored)
            service.earlier = [(service.now, service.instances)]
            service.now, service.instances = found[0]
        assert service.earlier or done.returncode
        self.check_result(node, service, done)

    def restart(self, service):
        before = service.processes()
        node, done = self.send("service", "restart", service.name)
        service.runs = True
        self.check_result(node, service, done)
        assert done.returncode or not before.keys() & service.processes().keys(), "a process has survived the restart"

    def toggle(self, service):
        service.runs = not service.runs
        node, done = self.send("service", "start" if service.runs else "stop", service.name)
        assert service.runs or done.returncode == 0
        self.check_result(node, service, done)

    def command(self):
        service = self.services[self.rng.choice(["web", "web", "db", "api"])]
        weights = {self.add: 6, self.repeat: 2, self.scale: 2, self.rollback: 3, self.restart: 3, self.toggle: 1 if service.runs else 12,
                   self.tune: 4, self.race: 0 if self.lagging else 1}
        action = self.rng.choices(list(weights), list(weights.values()))[0]
        action(service)
        if action == self.toggle and service.name == "web":
            self.protected = False

    # ---- disturbances ----

    def app(self):
        return self.rng.choice([app["app"] for app in get("n1", "apps")] or ["db"])

    def drain(self):
        node = self.rng.choice(NODES)
        for other in NODES:
            cluster("exec", other, "--", "netctl", "resume")
        netctl(node, "drain")
        if self.rng.random() < 0.5:
            netctl(node, "resume", "--return")

    def migrate(self):
        netctl(self.rng.choice(NODES), "migrate", self.rng.choice([self.app(), "db"]), self.rng.choice(NODES))

    def lag(self):
        """A follower misses a change that restarts nothing."""
        nodes = get("n1", "nodes")
        self.lagging = self.rng.choice([node["node"] for node in nodes if not node["leader"]])
        cluster("cut", self.lagging)
        leader = next(node for node in NODES if node != self.lagging)
        service = self.services["web"]
        service.change(service.now, 5 - service.instances)
        netctl(leader, *service.words(service.now)[:3], "--no-wait", *service.words(service.now)[3:])

    def crash(self):
        self.protected = False
        app = self.app()
        service = self.services[app.partition("@")[0]]
        service.killed = service.now.version
        netctl("n1", "signal", app, "KILL")
        self.check_availability("n1")
        self.audit()

    def set_rules(self, name, nodes, group):
        """Returns False if the instance has not got the rules."""
        service = self.services[name]
        wanted = dataclasses.replace(service.now, permitted=tuple(nodes), group=group)
        if wanted != service.now:
            service.change(wanted)
        return netctl("n1", "service", "set", name, *service.live_options(wanted)).returncode == 0

    def rules(self):
        """The rules last until the next definition or audit."""
        self.set_rules("db", NODES, "pair")
        self.set_rules("api", self.rng.sample(NODES, 2), "pair")

    def crowded_failover(self):
        """The only node that remains for api has another member of its group."""
        data_node = get("n1", "service", "show", "db")[0]["data_node"]
        node = self.rng.choice([n for n in NODES if n != data_node])
        until("a migration of api", lambda: netctl(node, "migrate", "api", node).returncode == 0)
        assert self.set_rules("db", NODES, "pair") and self.set_rules("api", [node, data_node], "pair")
        self.partition(node)

    def rolling_reboot(self):
        """Each node has a backend that starts slowly. Later commands inherit that definition."""
        web = self.services["web"]
        web.change(Definition(next(self.numbers), slow=True), len(NODES))
        assert netctl("n1", *web.words(web.now)).returncode == 0
        caller, *others = self.rng.sample(NODES, len(NODES))
        # A test node loses its images at a reboot, and a rollback may need an earlier one.
        store, kept, copy = "/var/lib/netssi-files", "/var/lib/netssi/kept-files", ["cp", "-aT", "--update=none"]
        done = netctl(caller, "exec", ",".join(others), "--rolling", "--reboot", "--", *copy, store, kept)
        assert done.returncode == 0, done.stderr
        assert netctl(caller, "exec", ",".join(others), "--", *copy, kept, store).returncode == 0
        self.audit()

    def kill_netd(self):
        node = self.rng.choice(NODES)
        cluster("netd", node, "kill")
        cluster("netd", node, "start")
        until("netd", lambda: cluster("exec", node, "--", "netctl", "service", "del", "none").returncode == 1)

    def partition(self, node=None):
        self.protected = False
        node = node or self.rng.choice(NODES)
        other = next(n for n in NODES if n != node)
        cluster("cut", node)
        until("the failover", lambda: any(n["state"] != "up" for n in get(other, "nodes")))
        self.check_availability(other)
        cluster("heal", node)
        until("the return", lambda: all(n["state"] == "up" for at in NODES for n in get(at, "nodes")))
        self.audit()

    def disturb(self):
        weights = {self.drain: 4, self.migrate: 6, self.lag: 6, self.retag: 3, self.crash: 2, self.kill_netd: 1, self.partition: 0.7,
                   self.rules: 3}
        action = self.rng.choices(list(weights), list(weights.values()))[0]
        self.counts[action.__name__] += 1
        action()

    # ---- checks ----

    def check_invariants(self):
        assert not (self.protected and self.watcher.web_was_down), "a command has taken the last instance of web away"
        assert not os.path.exists(f"{SHARE}/empty"), "db has started on an empty directory"
        builds = {p.build for p in self.watcher.seen if p.service == "api"}
        assert builds <= self.builds, f"api has run from images that nobody asked for: {builds - self.builds}"

    def check_availability(self, observer):
        """A service that has a permitted, healthy node with its data runs within a bounded time."""
        def is_settled(service):
            up = {n["node"]: n for n in get(observer, "nodes") if n["state"] == "up"}
            rows = {row["service"]: row for row in get(observer, "services")}
            row = rows[service.name]
            usable = [n for n in service.now.permitted if n in up and not up[n].get("drained") and row.get("data_node", n) == n]
            awaits_db = service.name == "api" and not rows["db"]["running"]
            return not usable or awaits_db or (row["running"] and service.processes())

        for service in self.services.values():
            if service.runs and not service.now.bad:
                until(f"a start of {service}", lambda: is_settled(service))

    def converges(self, service):
        wanted = [Process(service.name, service.now.version, service.now.build)] * service.instances
        return list(service.processes().values()) == wanted and get("n1", "service", "show", service.name)[0]["state"] == "running"

    def audit(self):
        """Once nothing is in the way, the last acknowledged definitions run."""
        self.check_invariants()
        for node in NODES:
            until("a resume", lambda: netctl(node, "resume").returncode == 0)
        for service in self.services.values():
            if service.now.bad:
                service.change(Definition(next(self.numbers), build=service.now.build))
                netctl("n1", *service.words(service.now))
            if not service.runs:
                service.runs = True
                netctl("n1", "service", "start", service.name)
            until(service, lambda: self.converges(service))
        for name in ("db", "api"):
            until("the removal of the rules", lambda: self.set_rules(name, NODES, None))
        nodes = get("n1", "service", "show", "web")[0]["nodes"]
        assert len(set(nodes)) == len(nodes), f"two backends share a node: {nodes}"
        weights = {app["weight"] for app in get("n1", "apps") if "weight" in app}
        assert weights == {self.services["web"].now.tuning}, f"the backends have the weights {weights}"
        assert self.current_homes() == self.homes, "a home node has changed"
        self.watcher.web_was_down, self.protected = False, True

    def pull(self):
        api = self.services["api"]
        self.builds.add(self.tag)
        api.change(dataclasses.replace(api.now, build=self.tag))
        assert netctl("n2", "service", "restart", "api", "--pull").returncode == 0
        assert self.converges(api)
        self.spread_image()

    def run(self, count):
        for number in range(1, count + 1):
            if self.rng.random() < 0.3:
                self.disturb()
            self.command()
            self.check_invariants()
            if not all(service.processes() for service in self.services.values()):
                self.check_availability("n1")
            if number % AUDIT_EVERY == 0 or number == count:
                self.audit()
            if number % (2 * AUDIT_EVERY) == 0:
                self.pull()
                self.crowded_failover()
                self.rolling_reboot()
        print(f"{count} commands: {dict(self.counts)}")


print("seed", sys.argv[1])
Run(int(sys.argv[1])).run(int(sys.argv[2]))
