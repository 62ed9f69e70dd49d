#!/usr/bin/python3 -B
# SPDX-License-Identifier: GPL-2.0
"""Operates a site with real servers, and checks every statement of netssi from outside. See README.md."""
import argparse
import os
import random
import sys
import time

import rules
from clients import NEEDS
from journal import Broken, Journal
from main import name_of, shuffled
from operations import APPLY, MAINTENANCE, ROUTINE, SERVICES, upgrade_netssi
from outages import OUTAGES
from site_state import Refused, Site, SiteInGuests

EVENTS = ROUTINE | MAINTENANCE | OUTAGES
PAIR_SHARE = 0.2
CAP_SYS_RESOURCE = 24


def parse_options():
    def patterns(text):
        return text.split(",")
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=1)
    add("--minutes", type=float, default=30, help="begin no event after this time")
    add("--events", type=int, default=sys.maxsize, help="the largest number of events")
    add("--only", type=patterns, default=[], metavar="PATTERNS", help="draw only these events")
    add("--skip", type=patterns, default=[], metavar="PATTERNS", help="omit these events, or the final rebuild")
    add("--plan", type=patterns, default=[], metavar="EVENTS", help="run these events in this order, instead of drawing them")
    add("--guests", action="store_true", help="the nodes are guests")
    add("--keep-going", action="store_true", help="continue after a violation")
    return parser.parse_args()


class Week:
    def __init__(self, options):
        self.options, self.rng = options, random.Random(options.seed)
        self.journal = Journal(os.environ["NETDIR"] + "/week.log")
        self.site = (SiteInGuests if options.guests else Site)(self.journal)
        self.cluster = self.site.cluster
        options.skip += self.site.impossible

    def open_site(self, *words):
        """Apply a command file on the node whose packaged servers run, and start the clients."""
        site = self.site
        site.start_packaged_servers()
        if not (result := self.cluster.netctl("n1", *words)):
            raise Broken(f"the command file fails: {result.message}")
        site.submit_job()
        site.clients.begin_outage({"report"})
        site.clients.start("far")

    def upgrade(self):
        """The previous release has its own faults, so the rules apply once every node is upgraded."""
        site, before = self.site, self.site.instances()
        site.clients.begin_outage(NEEDS)
        upgrade_netssi(site, self.rng.sample(site.nodes, len(site.nodes)))
        rules.check_restarts(site, before, set())
        # Without that capability, the old supervisors cannot migrate the programs of other users.
        if not int(site.shell("n1", "sed -n s/CapEff://p /proc/self/status"), 16) >> CAP_SYS_RESOURCE & 1:
            for service in SERVICES:
                site.command(self.rng, "service", "restart", service)

    def audit(self, rng):
        site = self.site
        site.is_alone, site.away = True, set()
        rules.check_healthy(site, rng.choice(site.nodes))
        if len(site.clients.processes) < 2:
            site.clients.start(rng.choice(site.nodes))
        rules.check_port(site, rng)
        self.history.check()
        site.begin_event()

    def perform(self, *events):
        """Run the events at once. The operator repeats an obstructed event afterwards."""
        def run(event, seed):
            try:
                event(self.site, random.Random(seed))
            except Refused as error:
                rules.expect(self.site, f"{name_of(event)} fails", error, "success")
                obstructed.append((event, seed))
            self.journal.count("events." + name_of(event))
        obstructed, self.site.is_alone = [], len(events) == 1
        self.journal.log("EVENT " + " and ".join(name_of(event) for event, _ in events), show=True)
        self.journal.together((run, *event) for event in events)
        for event in obstructed if len(events) > 1 else []:
            rules.check_healthy(self.site, self.site.present()[0])
            self.site.away = set()
            self.perform(event)

    def draw(self):
        for name in self.options.plan:
            yield [({name_of(event): event for event in EVENTS}[name], self.rng.random())]
        while True:
            for event in shuffled(self.rng, self.options, EVENTS):
                second = shuffled(self.rng, self.options, ROUTINE)[0]
                is_pair = self.rng.random() < PAIR_SHARE and second is not event
                yield [(drawn, self.rng.random()) for drawn in [event, second][:1 + is_pair]]

    def rebuild(self):
        """An export rebuilds the stack on a fresh cluster whose nodes have other names."""
        site = self.site
        self.journal.log("EVENT rebuild", show=True)
        site.write("export", site.shell(self.rng.choice(site.nodes), "netctl export --secrets"))
        version = site.clients.value("app")
        site.clients.stop(*list(site.clients.processes))
        self.journal.together((site.reinstall, node) for node in site.nodes)
        upgrade_netssi(site, site.nodes)
        site.write("token", site.shell("n1", "netctl init --name new1 >&2; netctl token"))
        for node in site.nodes[1:]:
            site.shell(node, f"netctl join 10.77.0.1 --name new{node[1:]} --token-file - </share/token")
        site.shell("n1", "sed -n '/^netctl volume create/p' /share/export | sh -e")
        self.open_site("apply", "/share/export", "--rename", ",".join(f"{node}=new{node[1:]}" for node in site.nodes))
        site.clients.value("report")
        rules.check_healthy(site, "n1")
        rules.expect(site, "the export has another version", site.clients.value("app"), version)

    def run(self):
        site, options = self.site, self.options
        self.journal.thread(self.journal.follow, {node: f"{os.environ['NETDIR']}/log/{node}/netd.log" for node in site.nodes})
        site.write("alarms", "")
        site.issue_certificate()
        self.journal.together((site.shell, node, "/etc/site/install") for node in site.nodes)
        self.open_site(*APPLY)
        if "STAGE" in os.environ:
            self.upgrade()
        site.clients.value("report")
        self.history, deadline = rules.History(site), time.monotonic() + 60 * options.minutes
        for number, events in enumerate(self.draw()):
            self.audit(random.Random(self.rng.random()))
            if self.journal.violations and not options.keep_going:
                return
            if number == (len(options.plan) or options.events) or time.monotonic() > deadline:
                break
            self.perform(*events)
        if "rebuild" not in options.skip:
            self.rebuild()


def main():
    week = Week(parse_options())
    try:
        week.run()
    except (Broken, Refused) as error:
        week.journal.violation("the week ended early", error)
    if violations := dict(week.journal.violations):
        week.cluster.snapshot(week.cluster.nodes)
    print(f"seed={week.options.seed}", week.journal.summary())
    for kind, count in violations.items():
        print(f"FAIL {count} x {kind}; see {week.journal.path}")
    sys.stdout.flush()
    os._exit(bool(violations))


main()
