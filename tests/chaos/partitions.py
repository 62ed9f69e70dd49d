# SPDX-License-Identifier: GPL-2.0
"""Partitions of random length. Nothing migrates, so no application that cannot fail over has an excuse to restart."""
import time

import faults
from journal import until

KINDS = {faults.partition: 6, faults.link_cut: 1, faults.quorum_loss: 1}
LEASES = (0.2, 3)  # the range of a partition's length


def processes(world):
    return {app["app"]: (app["node"], app["pid"]) for app in world.get("apps")}


def inject(world, rng, auditor, lease):
    names, before = {workload.name for workload in world.workloads}, processes(world)
    fault, = rng.choices(list(KINDS), KINDS.values())
    node, seconds = rng.choice(world.nodes), rng.uniform(*LEASES) * lease
    world.clients.tolerate_errors()
    world.faults[node].add("partition")
    world.journal.log(f"FAULT {fault.__name__} on {node} for {seconds:.1f} s")
    with world.without(node), fault(world, rng, node):
        time.sleep(seconds)
    auditor.check_health()
    after = until(world.patience, lambda: names <= set(found := processes(world)) and found) or processes(world)
    dead = auditor.dead_nodes()
    for workload in world.workloads:
        old, new = before.get(workload.name), after.get(workload.name)
        if new and old == new:
            if new[0] in dead:
                world.journal.count("applications-resumed")
        elif new and workload.fails_over():
            world.journal.count("applications-replaced")
        else:
            world.journal.violation(f"memory lost ({workload.name})", f"the process {old} has become {new}")
    world.journal.count("faults", "partitions")
