# SPDX-License-Identifier: GPL-2.0
"""Collects what the clients have got, and decides which errors an announced outage explains."""
import dataclasses
import json
import math
import time

from journal import until

# The services on which the clients of each service depend. The application's workers block while a backend service is away.
SHOP = {"web", "app", "db", "cache"}
NEEDS = {"app": SHOP, "db": SHOP, "cache": SHOP} | {name: {name} for name in ("web", "mail", "broker", "pages", "report")}


@dataclasses.dataclass
class Outage:
    services: set
    began: float
    ended: float = math.inf


class Clients:
    def __init__(self, cluster, addresses, interval):
        self.interval = interval
        self.cluster, self.journal, self.addresses = cluster, cluster.journal, addresses
        self.processes, self.outages = {}, []
        self.outcomes, self.last_answer = {}, {}  # for each place and service

    def start(self, place):
        enter = ("client", "ip", "netns", "exec", "far") if place == "far" else (place,)
        self.outcomes |= {(place, service): [] for service in NEEDS}
        self.processes[place] = self.cluster.spawn(*enter, "python3", "-S", "/opt/shop/clients.py", str(self.interval), *self.addresses)
        self.journal.thread(self.read, place, self.processes[place])

    def stop(self, *places):
        for place in places:
            if process := self.processes.pop(place, None):
                process.stdin.close()
                process.wait()
            for service in NEEDS:
                self.last_answer.pop((place, service), None)

    def read(self, place, process):
        offset = math.inf  # of a guest's clock
        for outcome in map(json.loads, process.stdout):
            offset = min(offset, time.monotonic() - outcome["ended"])
            outcome |= {key: outcome[key] + offset for key in ("since", "began", "ended") if self.interval > 1}
            if self.processes.get(place) is process:
                self.judge(place, outcome)
                self.outcomes[place, outcome["service"]].append(outcome)

    def judge(self, place, outcome):
        service = outcome["service"]
        if "error" in outcome:
            text = f"from {place} after {outcome['ended'] - outcome['began']:.1f} s: {outcome['error']}"
            if outcome["wrong"]:
                self.journal.violation(f"wrong answer of {service}", text)
            elif not self.had_outage(NEEDS[service], outcome["since"]):
                self.journal.violation(f"a client of {service} failed without an outage", text)
            else:
                self.journal.log(f"CLIENT of {service} {text}")
            return
        last, self.last_answer[place, service] = self.last_answer.get((place, service)), outcome
        if last and "step" in last and (outcome["value"] != last["value"] or outcome["step"] <= last["step"]):
            if not self.had_outage({service}, last["began"]):
                self.journal.violation(f"{service} lost its memory without an outage", f"{last}, then {outcome}")
        self.journal.count("answers")

    def begin_outage(self, services):
        self.outages.append(Outage(set(services), time.monotonic()))

    def end_outages(self, but=()):
        self.begin_outage(but)
        for outage in self.outages[:-1]:
            outage.ended = min(outage.ended, time.monotonic())

    def had_outage(self, services, since):
        return any(outage.services & services and outage.ended >= since for outage in self.outages)

    def unserved(self, since, row=1):
        """Return the services for which some client lacks a row of answers to requests that began after that time."""
        return {service for place in list(self.processes) for service in NEEDS
                if sum(o["began"] > since and "error" not in o for o in self.outcomes[place, service][-row:]) < row}

    def failed(self, since):
        """Return the services with an error that no outage before that time explains."""
        return {service for (_, service), outcomes in self.outcomes.items() for o in outcomes if o["since"] > since and "error" in o}

    def value(self, service):
        """Return what the service answers from now on, or None."""
        now = time.monotonic()
        if until(self.cluster.patience, lambda: service not in self.unserved(now), 0.1):
            return self.last_answer["far", service]["value"]
