# SPDX-License-Identifier: GPL-2.0
"""Deliberate violations, which show that the checks work."""
import time

from cluster import REMOTE
from journal import until
from observer import VIP
from workloads import server
from world import HOME

EXPECTED = ["write lost (db-new)", "write repeated (db-kept)", "client error (db-kept",
            "client error (udp, datagrams lost)", "two instances ran at once (udp)", "one instance ran twice (checked)",
            "job ran twice", "application lost (pool@n2)", "leak (file)", "leak (process)", "leak (cgroup)",
            "history lacks an event", "history has an extra event", "history out of order"]


def seen(world, kind):
    return any(found.startswith(kind) for found in list(world.journal.violations))


def falsify_ledger(world):
    """Swap two commands, conceal one, and invent one."""
    for setting in ("failover", "off"), ("suspend_ms", "50000"), ("failover", "on"):
        world.cluster.must_on(HOME, "netctl", "set", *setting)
    for name in "suspend_ms", "failover", "failover", "invented":
        world.cluster.ledger.expect("set", name, time.monotonic(), True)
    world.cluster.must_on(HOME, "netctl", "key", "rotate")


def plant(world):
    falsify_ledger(world)
    on = world.cluster.must_on
    redis = ("client", "redis-cli", "-h", VIP)
    on(*redis, "decrby", "db-new.0", "1000")
    on(*redis, "incrby", "db-kept.0", "1000")
    world.clients.unserved(world.patience)
    on(*redis, "client", "kill", "type", "normal")

    on("client", "nft", "table ip plant { chain in { type filter hook input priority 0; udp sport 7002 drop; }; }")
    # A second instance writes heartbeats under the name of the first.
    on("client", "sh", "-c", f"timeout 1 {' '.join(server('pool', 'udp'))} || :")
    on("client", "nft", "delete table ip plant")
    on("client", "sh", "-c", "line=$(head -n 1 /share/beats/checked); echo $line >>/share/beats/checked")

    for _ in range(2):
        on("client", REMOTE + "/job.sh", "job-0", "0", "0")
    on("n2", "sh", "-c", "touch /run/planted; mkdir /sys/fs/cgroup/ssi.slice/planted")
    on("n2", "sh", "-c", "setsid -f sleep 9999 <&- >&- 2>&-")
    until(world.patience, lambda: seen(world, "client error (udp"))
    on(HOME, "netctl", "signal", "pool@n2", "KILL")
    until(world.patience, lambda: "pool@n2" not in world.locate())


def missed(world):
    return [kind for kind in EXPECTED if not seen(world, kind)]
