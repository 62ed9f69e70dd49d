# SPDX-License-Identifier: GPL-2.0
"""The unplanned events. Each lasts until the clients have recovered or the status has explained their errors."""
import time

import faults
from clients import NEEDS
from rules import check_explained, expect, problems


def strike(site, *nodes):
    """Any node may be a director, so every client may notice a fault."""
    site.journal.log(f"FAULT on {nodes}")
    site.vacate(*nodes)
    site.clients.begin_outage(NEEDS)
    for node in nodes:
        site.faults[node].add("fault")


def await_death(site, node):
    site.until(30, lambda: any(row["node"] == node and row["state"] == "dead" for row in site.get("nodes")), 0.5)
    site.must_alarm += [(node, {"dead"}), (node, {"up"})]


def busy_node(site, rng):
    return rng.choice(site.nodes_of(rng.choice(sorted(NEEDS) + ["cache", "report"])) or site.nodes)


def power_cut(site, rng):
    node = rng.choice([row["owner"] for row in site.get("volumes")] + [busy_node(site, rng)])
    memory = {app: site.clients.value(app) for app in ("cache", "report")}
    strike(site, node)
    promised = [row["app"] for row in site.get("apps") if row["node"] == node and row.get("shadow", {}).get("state") == "usable"]
    mirrored = [row["volume"] for row in site.get("volumes") if row["owner"] == node and row["state"] == "healthy"]
    site.cluster.must("kill", node)
    await_death(site, node)
    check_explained(site, node)
    for service in mirrored:  # its clients count their acknowledged commits
        now = time.monotonic()
        expect(site, f"the healthy volume of {service} does not fail over",
               site.until(60, lambda: service not in site.clients.unserved(now)), True)
        site.journal.count("promised-failovers")
    site.cluster.must("start", node)
    site.await_boot(node)
    for app in promised:
        expect(site, f"the usable shadow of {app} has lost the memory", site.until(30, lambda: site.clients.value(app)), memory[app])
        site.journal.count("promised-takeovers")


def partition(site, rng):
    node = busy_node(site, rng)
    strike(site, node)
    with faults.partition(site, rng, node):
        await_death(site, node)
        check_explained(site, node)


def partial_partition(site, rng):
    """A node loses the path to a director, the leader or another busy node."""
    node = busy_node(site, rng)
    roles = {row.get("front") for row in site.get("vips")} | {site.get("status")[0]["leader"], busy_node(site, rng)}
    others = set(site.nodes) - {node}
    peer = rng.choice(sorted(roles & others or others))
    strike(site, node, peer)
    site.cluster.must("cut", node, peer)
    for _ in range(2):
        check_explained(site, f"{node}|{peer}")
    site.cluster.must("heal", node, peer)


def switch_outage(site, rng):
    strike(site, *site.nodes)
    with faults.quorum_loss(site, rng, None):
        site.until(30, lambda: all("holds no lease" in problems(site, node) for node in site.nodes), 1)
        check_explained(site, "quorum")
    site.must_alarm += [(node, {"fenced", "dead"}) for node in site.nodes]


def site_power_failure(site, rng):
    """The nightly export runs while only one node has booted."""
    first, *others = rng.sample(site.nodes, len(site.nodes))
    strike(site, *site.nodes)
    site.journal.together((site.cluster.must, "kill", node) for node in site.nodes)
    site.cluster.must("start", first)
    site.until(60, lambda: site.cluster.get(first, "status"), 0.5)
    export = site.cluster.on(first, "netctl", "export")
    if export and "service add db" not in export.out:  # no second event can excuse that
        site.journal.violation("an incomplete export succeeds", export.out)
    site.journal.together((site.cluster.must, "start", node) for node in others)
    site.journal.together((site.await_boot, node) for node in site.nodes)


def full_disk(site, rng):
    """The disk shrinks to the size of its content."""
    node = busy_node(site, rng)
    strike(site, node)
    shrink = "until mount -o remount,size=$(($(df -k --output=used $0 | tail -n 1)))k $0; do :; done"
    site.cluster.must("segment", "sh", "-c", shrink, "/mnt/" + node)
    for _ in range(3):
        check_explained(site, f"{node}.*(full|space)|(full|space).*{node}")
    site.cluster.must("segment", "mount", "-o", "remount,size=4G", "/mnt/" + node)


OUTAGES = {power_cut: 3, partition: 1, partial_partition: 2, switch_outage: 1, site_power_failure: 1, full_disk: 1}
