#!/usr/bin/python3 -B
# SPDX-License-Identifier: GPL-2.0
"""Runs a mixed workload under random operator actions and faults, and checks invariants. See README.md."""
import argparse
import fnmatch
import os
import random
import shutil
import sys
import threading
import time

import faults
import partitions
import plants
from actions import ACTIONS, STORM_ACTIONS
from cluster import Cluster
from history import HistoryCheck
from invariants import Auditor
from journal import Broken, Journal
from leaks import Leaks
from observer import Observer
from workloads import GUEST_WORKLOADS, WORKLOADS
from world import HOME, World

OPERATORS = 3
FAULTS_PER_ROUND = 5
SHARD_SEEDS = 1000000  # the distance between the seeds of two shards


def parse_options():
    def goal(text):
        name, count = text.split("=")
        return name, int(count)

    def patterns(text):
        return text.split(",")
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("mode", choices=["calm", "storm", "partitions", "planted"])
    add("goals", nargs="*", type=goal, metavar="COUNT=N", help="run until these counts of the summary are reached")
    add("--seed", type=int, default=1)
    add("--shards", type=int, default=1, help="the number of runs that divide the goals")
    add("--shard", type=int, default=1, help="the number of this run, which varies the seed")
    add("--nodes", type=int, default=4)
    add("--user", default="root", help="run the applications as this user")
    add("--lease", type=float, default=10, help="the lease in seconds")
    add("--patience", type=float, default=30, help="the seconds after which a request has failed")
    add("--rate", type=float, default=1, help="a factor on the clients' request rates")
    add("--skip", type=patterns, default=[], metavar="PATTERNS",
        help="omit these workloads, clients, actions or faults")
    add("--only", type=patterns, default=[], metavar="PATTERNS", help="omit the others of the same kind")
    add("--expiry", action="store_true", help="also wait for the state of closed connections to expire")
    add("--guests", action="store_true", help="add a service on a volume and a packaged unit")
    add("--keep-going", action="store_true", help="continue after a round with violations")
    return parser.parse_intermixed_args()


def name_of(item):
    return getattr(item, "name", None) or item.__name__.replace("_", "-")


def select(options, items):
    def matches(item, patterns):
        return any(fnmatch.fnmatch(name_of(item), pattern) for pattern in patterns)
    wanted = [item for item in items if matches(item, options.only)] or items
    return [item for item in wanted if not matches(item, options.skip)]


def shuffled(rng, options, table):
    deck = [item for item in select(options, table) for _ in range(table[item])]
    rng.shuffle(deck)
    return deck


class Run:
    def __init__(self, options):
        self.options, self.rng = options, random.Random(options.seed + SHARD_SEEDS * (options.shard - 1))
        self.journal = Journal(os.environ["NETDIR"] + "/chaos.log")
        self.cluster = Cluster(self.journal, options.nodes, options.patience)
        workloads = select(options, WORKLOADS + (GUEST_WORKLOADS if options.guests else []))
        self.world = World(self.cluster, workloads, Observer(self.cluster), options.user)
        self.world.never_restarted = HOME if options.shard % 2 == 0 else None
        self.fault_deck = []

    def fill_share(self):
        here, share = os.path.dirname(os.path.abspath(__file__)), self.cluster.share
        for name in "remote", "beats", "layout":
            shutil.rmtree(f"{share}/{name}", ignore_errors=True)
        shutil.copytree(here + "/remote", share + "/remote")
        shutil.copy(here + "/../net/support/images/build.sh", share + "/remote/images.sh")
        os.mkdir(share + "/beats")
        for name in "jobs", "proxy.log":
            open(f"{share}/{name}", "w").close()
            os.chmod(f"{share}/{name}", 0o666)
        # Guests log to their journals instead.
        logs = {node: f"{share}/../log/{node}/netd.log" for node in self.cluster.nodes}
        logs["proxy"] = share + "/proxy.log"
        self.journal.thread(self.journal.follow, {label: path for label, path in logs.items() if os.path.exists(path)})

    def start_workload(self):
        def start(workload):
            workload.prepare(world)
            if not (result := workload.start(world)):
                raise Broken(f"{workload.name} does not start: {result and result.message}")
        world = self.world
        self.journal.together((start, workload) for workload in world.workloads)
        groups = select(self.options, [group for workload in world.workloads for group in workload.clients])
        world.clients.start(groups, self.options.rate)

    def perform(self, action, seed):
        rng = random.Random(seed)
        action(self.world, rng, rng.choice(self.world.available()))

    def deal_actions(self, table: dict) -> list:
        """Each action has its own seed, so its choices do not depend on which operator takes it."""
        return [(action, self.rng.random()) for action in shuffled(self.rng, self.options, table)]

    def calm_round(self):
        def operator():
            for action, seed in deck:
                if self.options.goals and self.is_over():
                    break
                self.perform(action, seed)
        deck = iter(self.deal_actions(ACTIONS))
        self.journal.together([(operator,)] * OPERATORS)

    def storm_round(self):
        def operator():
            for action, seed in deck:
                if over.wait(0.3):
                    break
                self.perform(action, seed)
        deck, over = self.deal_actions(STORM_ACTIONS), threading.Event()
        threads = [self.journal.thread(operator)]
        for _ in range(FAULTS_PER_ROUND):
            self.fault_deck = self.fault_deck or shuffled(self.rng, self.options, faults.FAULTS)
            fault, rng = self.fault_deck.pop(), random.Random(self.rng.random())
            threads.append(faults.inject(self.world, rng, fault, name_of(fault), self.options.lease))
        over.set()
        for thread in filter(None, threads):
            thread.join()

    def partitions_round(self):
        for _ in range(FAULTS_PER_ROUND):
            partitions.inject(self.world, self.rng, self.auditor, self.options.lease)

    def planted_round(self):
        plants.plant(self.world)

    def is_over(self):
        if self.journal.violations and not self.options.keep_going:
            return True
        return all(self.journal.counts[name] * self.options.shards >= count
                   for name, count in dict(self.options.goals).items())

    def run(self):
        options, world = self.options, self.world
        self.fill_share()
        self.cluster.must_on(HOME, "netctl", "set", "lease_ms", str(int(options.lease * 1000)))
        self.journal.together((self.cluster.disk, node, "mount") for node in world.nodes)
        leaks, history = Leaks(world), HistoryCheck(world)
        self.start_workload()
        auditor = self.auditor = Auditor(world, history)
        auditor.audit(self.rng)
        while True:
            # The first round of the default seed has the users' default, which the other tests do not cover.
            world.set_verify((self.journal.counts["rounds"] + options.seed + options.shard) % 2 == 1)
            getattr(self, options.mode + "_round")()
            auditor.audit(random.Random(self.rng.random()))
            self.journal.count("rounds")
            progress = [f"{name}={self.journal.counts[name]}" for name in ("rounds", "migrations", "faults")]
            self.journal.log(f"shard={options.shard} " + " ".join(progress), show=True)
            if self.is_over():
                break
        world.clients.stop()
        leaks.check(2 if options.mode == "planted" else options.patience, options.expiry)

    def report(self, seconds):
        """Print the summary, and return whether the run has passed."""
        journal, progress = self.journal, self.world.clients.progress
        for text, count in sorted(journal.refusals.items()):
            journal.log(f"{count:5} x {text}")
        journal.log(f"{self.options.mode}: seed={self.options.seed} shard={self.options.shard} "
                    f"seconds={seconds:.0f} replies={progress['replies']} longest-wait={progress['longest']:.1f} "
                    f"violations={journal.violations.total()}", show=True)
        print(journal.summary())
        with open(os.environ["NETDIR"] + "/counts", "w") as file:
            print(journal.summary(), file=file)
        if self.options.mode == "planted":
            failures = [f"the planted violation '{kind}' was not detected" for kind in plants.missed(self.world)]
        else:
            failures = [f"{count} x {kind}" for kind, count in sorted(journal.violations.items())]
        for failure in failures:
            print(f"FAIL {failure}; see {journal.path}")
        return not failures


def main():
    run, began = Run(parse_options()), time.monotonic()
    try:
        run.run()
    except Broken as error:
        run.journal.violation("run ended early", error)
        run.cluster.snapshot(run.cluster.nodes)
    passed = run.report(time.monotonic() - began)
    sys.stdout.flush()
    os._exit(0 if passed else 1)


if __name__ == "__main__":
    main()
