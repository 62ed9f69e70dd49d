# SPDX-License-Identifier: GPL-2.0
"""The applications that run throughout the test, and the clients that check each of them."""
import dataclasses
import os
import time

from cluster import REMOTE
from journal import until
from observer import VIP
from remote import servers
from world import HOME, World

DATA, STORE = "/srv/db", "/srv/store"
REDIS = ["redis-server", "--protected-mode", "no", "--save", "", "--appendonly", "yes", "--hz", "2"]
DURABLE = ["--appendfsync", "always", "--auto-aof-rewrite-min-size", "64kb"]


@dataclasses.dataclass
class Clients:
    """A group of equal clients. The protocols are in remote/clients.py."""
    name: str
    protocol: str
    port: int
    period: float  # the mean number of seconds between a client's requests
    kept: bool = False  # whether a client keeps its connection
    count: int = 1
    path: str = ""


def kept_and_new(name, protocol, port, kept=1):
    return [Clients(name + "-kept", protocol, port, 0.15 * kept, True, kept),
            Clients(name + "-new", protocol, port, 0.15)]


def relayed(name, port, paths):
    return [Clients(f"{name}-{route}", "http", port, 0.1, True, path=path) for route, path in paths.items()]


def server(role, name=None):
    return ["python3", "-S", REMOTE + "/servers.py", role, name or role]


@dataclasses.dataclass
class Workload:
    name: str
    node: str  # where it starts
    weight: float  # its share of the migrations
    command: list  # the arguments of ssi-run
    clients: list
    directory: str = ""  # a directory that must exist and belong to the application's user
    volatile = False  # whether a restart loses the data that its clients have written

    def prepare(self, world):
        """Run once, before the first start."""
        path = f"{world.cluster.share}/beats/{self.name}"
        open(path, "w").close()
        os.chmod(path, 0o666)

    def start(self, world, node=None):
        node = node or self.node
        if self.directory:
            world.cluster.must_on(node, "install", "-d", "-o", world.user, self.directory)
        name = self.name.split("@")[0]
        result = None

        def attempt():
            """A node that has just rejoined needs up to two seconds to end its earlier supervisors."""
            nonlocal result
            began = time.monotonic()
            result = world.cluster.on(node, "ssi-run", "--detach", "--name", name, *self.arguments(world))
            world.cluster.ledger.expect("started", self.name, began, result and not self.fails_over())
            if f"starting {name} there" in result.err:
                world.cluster.ledger.expect("migrated by start", self.name, began, result)
            return "already has a supervisor" not in result.err
        until(5, attempt)
        world.journal.log(f"start {self.name} on {node} = {result.status} {result.err}")
        return result

    def arguments(self, world):
        return self.command if world.user == "root" else ["--user", world.user, *self.command]

    def maintain(self, world):
        """Run in each audit, after the application has been restarted if necessary."""

    def vacate(self, world, node):
        """Run before a drained node leaves the cluster, and on all nodes at the end."""

    def may_exit(self, faults):
        """Return whether the program itself exits after these faults of its node."""
        return False

    def fails_over(self):
        """Return whether the cluster replaces the application when its node is declared dead."""
        return False


class Proxy(Workload):
    def arguments(self, world):
        return super().arguments(world) + (["-g", "user root;"] if world.user == "root" else [])


class Database(Workload):
    """Syncs each write to a data directory before it replies."""

    def prepare(self, world):
        world.cluster.must_on(self.node, "sh", "-c", f"install -d -o {world.user} {DATA} && sync -f {DATA}")

    def start(self, world, node=None):
        """Try each node that has had the directory. A node with an old copy must refuse or redirect the start."""
        last = world.location.get(self.name, self.node)
        result = None
        for node in sorted(world.nodes, key=lambda node: node == last):
            if world.cluster.on(node, "ls", "-d", DATA) and (result := super().start(world, node)):
                break
        return result

    def may_exit(self, faults):
        return "disk-full" in faults


class Service(Workload):
    """Is added once. After that, only the cluster starts it."""
    added = False

    def start(self, world, node=None):
        if self.added:
            return until(2 * world.patience, lambda: self.name in world.locate()) or None
        self.added = True
        world.cluster.ledger.expect("service add", self.name, time.monotonic(), True, late=True)
        if self.directory:
            world.cluster.must_on(self.node, "sh", "-c",
                                  f"install -d -o {world.user} {self.directory} && sync -f {self.directory}")
        return world.cluster.on(HOME, "netctl", "service", "add", self.name, "--node", self.node, *self.arguments(world))

    def may_exit(self, faults):
        """The audit may find a service between two instances. In a calm run, the clients notice any restart."""
        return True

    def vacate(self, world, node):
        """The home node is vacated only at the end of the run."""
        if node == HOME:
            world.cluster.must_on(HOME, "netctl", "service", "del", self.name)

    def fails_over(self):
        return not self.directory


class Shadowed(Service):
    """Must have a usable shadow at every audit. A takeover returns it to its last round."""

    def prepare(self, world: World) -> None:
        super().prepare(world)
        for node in world.nodes:
            world.cluster.must_on(node, "sh", "-c", 'install -d -o "$0" "$1" && sync -f "$1"', world.user,
                                  os.path.dirname(servers.SHADOWED_LOG))

    def maintain(self, world):
        def shadow():
            return (world.get("apps", self.name) or [{}])[0].get("shadow", {})
        if not until(world.patience, lambda: shadow().get("state") == "usable"):
            world.journal.violation(f"no shadow ({self.name})", shadow())

    def fails_over(self):
        return True


class Mirrored(Service):
    """Has a volume of the same name."""

    def prepare(self, world):
        super().prepare(world)
        world.cluster.must_on(self.node, "netctl", "volume", "create", self.name, "--size", "16M")

    def vacate(self, world, node):
        super().vacate(world, node)
        if node == HOME:
            world.cluster.must_on(HOME, "netctl", "volume", "del", self.name, "--yes")


class Packaged(Service):
    """Is taken over from a unit, and must be in that unit's sandbox at every audit."""
    SANDBOX = ["ProtectSystem=strict", "ReadWritePaths=/share/beats", "PrivateTmp=yes", "SystemCallFilter=~@swap"]

    def prepare(self, world):
        super().prepare(world)
        lines = ["[Service]", f"User={world.user}", "ExecStart=" + " ".join(self.command), *self.SANDBOX]
        for node in world.nodes:
            world.cluster.must_on(node, "sh", "-c", 'printf "%s\\n" "$@" >$0 && sync -f $0',
                                  f"/etc/systemd/system/{self.name}.service", *lines)

    def arguments(self, world):
        return ["--unit", self.name, "--no-data"]

    def maintain(self, world):
        node = world.locate().get(self.name)
        mounts = node and world.cluster.on(node, "sh", "-c", 'findmnt -N $(pgrep -of "^$0") -no VFS-OPTIONS /',
                                           " ".join(self.command))
        if mounts and not mounts.out.startswith("ro"):
            world.journal.violation(f"sandbox lost ({self.name})", f"/ is {mounts.out} on {node}")


class Container(Workload):
    volatile = True

    def prepare(self, world):
        world.cluster.must_on("client", "bash", "-ec", f". {REMOTE}/images.sh; image_redis /share")

    def arguments(self, world):
        return ["--env", "SERVER_UID=" + ("0" if world.user == "root" else "999"), *self.command]


class Backend(Workload):
    """Is named after the node where it starts, and cannot start beside another backend."""

    def start(self, world, node=None):
        for app, location in world.locate().items():
            if "@" in app and location == self.node:
                world.migrate(HOME, app, "auto")
        return super().start(world)


ROUTES = ["tcp-new", "tcp-kept", "unix-new", "unix-kept"]
CHAIN = ["proxy", "front", "back"]  # each connects to the next through localhost and through a UNIX socket

WORKLOADS = [
    Workload("udp", "n2", 6, server("udp"), [Clients("udp", "datagrams", servers.UDP_PORT, 0.025)]),
    # With 32 or more connections, a migration takes the fast path, and with 256 it pre-copies them.
    Database("db", "n2", 3, ["--data", DATA, *REDIS, "--dir", DATA, *DURABLE],
             kept_and_new("db", "counter", 6379, kept=36) + [Clients("db-idle", "ping", 6379, 10, True, 240)]),
    Workload("large", "n2", 2, server("large"), kept_and_new("large", "echo", servers.LARGE_PORT)),
    Service("echo", "n3", 1, ["--listen", VIP, "--", *server("echo")], kept_and_new("echo", "echo", servers.ECHO_PORT)),
    # Its client notices a lost write, and thus a start on an old copy.
    Service("store", "n3", 2, ["--listen", VIP, "--data", STORE, "--", *REDIS, "--port", "6381", "--dir", STORE, *DURABLE],
            [Clients("store-kept", "counter", 6381, 0.15, True)], STORE),
    Shadowed("shadowed", "n2", 2, ["--shadow", "1s", "--listen", VIP, "--data", servers.SHADOWED_DATA, "--", *server("shadowed")],
             kept_and_new("shadowed", "echo", servers.SHADOWED_PORT), servers.SHADOWED_DATA),
    Container("container", "n3", 1,
              ["--image", "oci:/share/layout:redis", "--", *REDIS, "--port", "6380", "--dir", "/run"],
              kept_and_new("container", "counter", 6380)),
    Service("checked", "n3", 2, ["--listen", VIP, "--health", f"tcp:{servers.CHECKED_PORT}", "--", *server("checked")],
            kept_and_new("checked", "echo", servers.CHECKED_PORT)),
    Backend("pool@n2", "n2", 1, ["--share", "--listen", VIP, *server("pool", "pool@n2")],
            kept_and_new("pool", "echo", servers.POOL_PORT, kept=4)),
    Backend("pool@n3", "n3", 1, ["--share", *server("pool", "pool@n3")], []),
    Workload("back", HOME, 1, server("back"), [], os.path.dirname(servers.BACK_SOCKET)),
    Workload("front", HOME, 1, server("front"),
             relayed("front", servers.FRONT_PORT, {route: "/" + route for route in ROUTES + ["udp-kept"]}),
             os.path.dirname(servers.FRONT_SOCKET)),
    Proxy("proxy", HOME, 1, ["nginx", "-e", "/share/proxy.log", "-c", REMOTE + "/nginx.conf"],
          relayed("proxy", 8080, {route: f"/{route}/direct" for route in ROUTES}), "/run/proxy"),
]

# These need DRBD or systemd, and thus guests.
GUEST_WORKLOADS = [
    Packaged("packaged", "n3", 2, server("packaged"), kept_and_new("packaged", "echo", servers.PACKAGED_PORT)),
    Mirrored("mirrored", "n2", 3, ["--volume", "mirrored:/var/lib/mirrored", "--", *REDIS, "--port", "6382", "--dir",
                                   "/var/lib/mirrored", *DURABLE], [Clients("mirrored-kept", "counter", 6382, 0.15, True)]),
]
