# SPDX-License-Identifier: GPL-2.0
"""What operators do. Several actions run at once, and none of them may cause a client error.

An action is a function of the world, a random number generator and the node that receives the commands.
"""
import random
import time

import jobs
from journal import until
from workloads import CHAIN
from remote.servers import SHADOWED_LOG
from world import HOME, World


def migrate(world, rng, via):
    """Operators take turns here, because a second migration of an application is only refused."""
    app = world.some_app(rng)
    with world.turns[app]:
        world.migrate(via, app, "auto" if rng.random() < 0.1 else world.other_node(rng, app))


def migrate_peers(world, rng, via):
    """Migrate both ends of local connections at once."""
    apps = set(rng.choice([CHAIN[:2], CHAIN[1:], CHAIN])) & {workload.name for workload in world.workloads}
    world.journal.together([(world.migrate, via, app, world.other_node(rng, app)) for app in sorted(apps)])


def migrate_twice(world, rng, via):
    """Ask two nodes at once to migrate one application."""
    app = world.some_app(rng)
    targets = rng.sample(world.nodes, 2)
    world.journal.together([(world.migrate, rng.choice(world.available()), app, target) for target in targets])


def cancel(world, rng, via):
    app = world.some_app(rng)
    migration = world.begin_migration(rng, via, app, world.other_node(rng, app))
    if world.cluster.netctl(rng.choice(world.available()), "cancel", app):
        world.journal.count("cancels")
    migration.join()


def prolong(world, rng, via):
    """Stop the target's restore worker, so that clients retransmit during the freeze. Sometimes cancel afterwards."""
    app = world.some_app(rng, CHAIN)
    target = world.other_node(rng, app)
    migration = world.begin_migration(rng, via, app, target)
    if worker := world.cluster.on(target, "sh", "-c", "p=$(pgrep -nx ssi-run-init) && kill -STOP $p && echo $p").out:
        time.sleep(rng.uniform(1, 3.5))
        world.journal.count("long-freezes")
        endings = [(world.cluster.netctl, via, "cancel", app)] * rng.randrange(2)
        world.journal.together(endings + [(world.cluster.on, target, "kill", "-CONT", worker.strip())])
    migration.join()


def break_lane(world, rng, via):
    """Reset one of the connections that carry memory to the target."""
    app = world.some_app(rng)
    target = world.other_node(rng, app)
    migration = world.journal.thread(lambda: world.migrate(via, app, target))
    while migration.is_alive():
        time.sleep(rng.uniform(0, world.duration / 2))
        sockets = world.cluster.on(target, "ss", "-Htnp", "sport = :7946").out.splitlines()
        if peers := [line.split()[4] for line in sockets if '"criu' in line]:
            if world.cluster.on(target, "ss", "-HKtn", f"sport = :7946 and dst {rng.choice(peers)}").out:
                world.journal.count("broken-lanes")
            break
    migration.join()


def checkpoint(world, rng, via):
    app = world.some_app(rng)
    world.handled.add(app)
    if "@" not in app and world.cluster.netctl(via, "checkpoint", app, "/var/checkpoint-" + app, "--leave-running",
                                               "--keep", "2"):
        world.journal.count("checkpoints")


def migrate_several(world, via, field, *command):
    result = world.cluster.netctl(via, *command)
    for move in result.objects[0][field] if result.objects else []:
        if "frozen_ms" in move:
            world.migrated(move["app"], move.get("to") or move["node"])
    for workload in [] if result else world.workloads:
        world.targets[workload.name].update(world.nodes)
    return result


def balance(world, rng, via):
    migrate_several(world, via, "moves", "balance", *rng.choice([[], ["--even"]]))


def resume(world, node):
    """After a fault, the audit resumes the node if this fails."""
    until(world.patience, lambda: world.cluster.netctl(world.available()[0], "resume", node) or world.faults, 0.5)


def drain(world, rng, via):
    node = rng.choice(world.nodes)
    with world.reserve("drain") as reserved:
        if reserved:
            if migrate_several(world, via, "moved", "drain", node):
                world.journal.count("drains")
            migrate_several(world, via, "moved", "resume", node, "--return")
            resume(world, node)


def restart_netd(world, rng, via):
    node = rng.choice([node for node in world.nodes if node != world.never_restarted])
    with world.reserve(node, "membership") as reserved:
        if reserved:
            with world.without(node):
                world.journal.log(f"> {node}: restart netd")
                world.cluster.must("netd", node, "stop")
                # A cluster without a leader cannot extend the lease.
                if world.faults and not any(row["node"] == node and row["away"] for row in world.get("nodes")):
                    world.faults[node].add("netd-stopped")
                world.cluster.start_netd(node)
                world.journal.log(f"< {node}: restart netd")
                world.journal.count("netd-restarts")


def rotate_key(world, rng, via):
    """A node that misses two rotations is locked out by design, so a round has at most one."""
    with world.lock:
        rotated, world.rotated = world.rotated, True
    if not rotated and world.cluster.netctl(via, "key", "rotate"):
        world.journal.count("key-rotations")


def is_unused(world, node):
    """The manual tells the operator to keep a node while it has closed connections or relays anything."""
    return not (world.origins[node] or any(flow["node"] == node for flow in world.get("flows")) or
                any(stream.get("via") == node for stream in world.get("streams")))


def rejoin(world, rng, via):
    node = rng.choice([node for node in world.nodes if node not in (HOME, via)])
    with world.reserve(node, "drain", "membership") as reserved:
        if not reserved:
            return
        with world.without(node):
            if migrate_several(world, via, "moved", "drain", node) and until(5, lambda: is_unused(world, node)):
                for workload in world.workloads:
                    workload.vacate(world, node)
                world.incarnations.pop(node, None)
                if world.cluster.netctl(node, "leave") and world.cluster.join(node, HOME):
                    world.journal.count("rejoins")
        resume(world, node)


def rotate_log(world: World, rng: random.Random, via: str) -> None:
    if world.cluster.on(world.location.get("shadowed", via), "mv", SHADOWED_LOG, SHADOWED_LOG + ".1"):
        world.journal.count("log-rotations")


# Each action with the number of times that it occurs in a round.
ACTIONS = {migrate: 40, migrate_peers: 5, migrate_twice: 2, cancel: 5, checkpoint: 3, balance: 1, drain: 2,
           prolong: 1, break_lane: 3, restart_netd: 2, rotate_key: 1, rejoin: 1, jobs.job: 2}
STORM_ACTIONS = ACTIONS | {rotate_log: 4}
