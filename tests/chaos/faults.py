# SPDX-License-Identifier: GPL-2.0
"""The faults of the storm mode. Each is a context manager that breaks a node on entry and repairs it on exit."""
import contextlib
import time

from journal import until
from world import World

SHORT_SHARE = 0.6  # of the faults; the others last longer than the lease
DURING_MIGRATION_SHARE = 0.85
TAKEOVER_SHARE = 0.3
CLOCK_STEP_SECONDS = (5, 3600, 30 * 86400)


@contextlib.contextmanager
def netd_killed(world, rng, node):
    world.cluster.kill_netd(node)
    yield
    world.cluster.start_netd(node)


@contextlib.contextmanager
def pause(world, rng, node):
    world.cluster.must("stop", node)
    yield
    world.cluster.must("cont", node)


@contextlib.contextmanager
def partition(world, rng, node):
    world.cluster.must("cut", node)
    yield
    world.cluster.must("heal", node)


@contextlib.contextmanager
def link_cut(world, rng, node):
    """Separate only two nodes. Either of them may lose its lease."""
    peer = rng.choice([other for other in world.nodes if other != node])
    world.faults[peer].add("link-cut")
    world.cluster.must("cut", node, peer)
    yield
    world.cluster.must("heal", node, peer)


@contextlib.contextmanager
def quorum_loss(world, rng, node):
    """Separate all nodes. The first ones to return may declare the last ones dead."""
    for other in world.nodes:
        world.faults[other].add("quorum-loss")
    world.journal.together((world.cluster.must, "cut", other) for other in world.nodes)
    yield
    world.journal.together((world.cluster.must, "heal", other) for other in world.nodes)


def last_heartbeat(world: World, app: str) -> list[str]:
    """Return the identity, the number and the node."""
    with open(f"{world.cluster.share}/beats/{app}") as file:
        return file.read().split("\n")[-2].split()


def check_memory_survives(world: World, row: dict) -> None:
    """The node stays off until the application runs elsewhere, so that no later fault can excuse a loss."""
    app, node = row["app"], row["node"]
    has_resumed = until(2 * world.patience, lambda: last_heartbeat(world, app)[-1] != node)
    with open(f"{world.cluster.share}/beats/{app}") as file:
        before = [line.split()[0] for line in file if line.split()[-1] == node]
    if not has_resumed or last_heartbeat(world, app)[0] not in before[-1:]:
        world.journal.violation(f"usable shadow lost the memory ({app})", row["shadow"])
    world.journal.count("promised-takeovers")


@contextlib.contextmanager
def power_cut(world, rng, node):
    """Namespaces share the host's page cache, so the data disk must discard its unsynced writes itself."""
    # Two cuts may share one return, and a node whose leave or join has failed may not be a member.
    ledger = world.cluster.ledger
    is_first = not any(entry.object == node and entry.kind in ("up", "left") for entry in ledger.entries)
    ledger.expect("up", node, time.monotonic(), is_first, late=True)
    world.cluster.must("cut", node)
    promised = [row for row in world.get("apps") if row["node"] == node and row.get("shadow", {}).get("state") == "usable"]
    world.cluster.disk(node, "crash")
    world.cluster.must("kill", node)
    world.cluster.call("heal", node)  # a namespace has lost its link, and gets a new one
    yield
    for row in promised:
        check_memory_survives(world, row)
    world.cluster.boot(node)


@contextlib.contextmanager
def disk_full(world, rng, node):
    world.cluster.disk(node, "fill", "/srv")
    yield
    world.cluster.disk(node, "free", "/srv")


@contextlib.contextmanager
def run_full(world, rng, node):
    world.cluster.disk(node, "fill", "/run")
    yield
    world.cluster.disk(node, "free", "/run")


@contextlib.contextmanager
def clock_offset(world, node, seconds):
    """The repair is a step in the other direction."""
    world.journal.log(f"the clock of {node} steps by {seconds} s")
    world.cluster.must("clock", node, str(seconds))
    yield
    world.cluster.must("clock", node, "0")


def clock_ahead(world, rng, node):
    return clock_offset(world, node, rng.choice(CLOCK_STEP_SECONDS))


def clock_behind(world, rng, node):
    return clock_offset(world, node, -rng.choice(CLOCK_STEP_SECONDS))


# Each fault with its relative frequency.
FAULTS = {netd_killed: 4, pause: 2, partition: 3, link_cut: 1, quorum_loss: 1, power_cut: 3, disk_full: 2, run_full: 2,
          clock_ahead: 1, clock_behind: 1}
WITHOUT_LEASE_EXPIRY = (disk_full, run_full)


def inject(world, rng, fault, name, lease):
    """Apply a fault, usually to the source or the target of a migration that has just begun."""
    running = world.locate()
    databases = sorted({"db", "store"}.intersection(running))
    app = rng.choice(databases) if fault is disk_full and databases else world.some_app(rng, running)
    target = world.other_node(rng, app)
    node = rng.choice([running.get(app, target), target])
    # A migration to the shadow's node ends the shadow, so takeovers would otherwise be rare.
    protected = [row["node"] for row in world.get("apps") if row.get("shadow", {}).get("state") == "usable"]
    if protected and fault in (power_cut, partition, pause) and rng.random() < TAKEOVER_SHARE:
        node = protected[0]
    is_short = fault in WITHOUT_LEASE_EXPIRY or rng.random() < SHORT_SHARE
    seconds = rng.uniform(0.05, 0.3) * lease if is_short else rng.uniform(1.1, 1.6) * lease
    with world.reserve(node) as reserved:
        if not reserved:
            return
        world.clients.tolerate_errors()
        world.faults[node].add(name)
        migration = None
        if rng.random() < DURING_MIGRATION_SHARE:
            migration = world.begin_migration(rng, rng.choice(world.available()), app, target)
        world.journal.log(f"FAULT {name} on {node} for {seconds:.1f} s")
        with world.without(node), fault(world, rng, node):
            time.sleep(seconds)
        world.journal.log(f"REPAIRED {name} on {node}")
    world.journal.count("faults", "faults." + name)
    return migration
