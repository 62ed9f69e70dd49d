# SPDX-License-Identifier: GPL-2.0
"""Checks each kind of statement that netssi makes against the clients and the nodes' kernels."""
import re
import time

from clients import NEEDS
from journal import Broken
from site_state import service_of

EXPLANATION_SECONDS = 30
RECOVERY_SECONDS = 120
PORTS = {"web": 443, "mail": 143, "broker": 1883, "pages": 8080, "app": 8000}
HOLD_CONNECTION = """import socket, sys
s = socket.create_connection(sys.argv[1:3], 10)
print(s.getsockname()[1], flush=True)
sys.stdin.read()"""


def expect(site, kind, got, wanted):
    """Another event may change the same thing, so the comparison holds only for an event that runs alone."""
    if site.is_alone:
        site.journal.count("comparisons")
        if got != wanted:
            site.journal.violation(kind, f"{got} instead of {wanted}")


def problems(site, node):
    """Return the problems as a text with a line for each, which is empty if the status is healthy."""
    status = (site.cluster.get(node, "status") or [None])[0]
    if not status:
        return "no status"
    return "" if status["healthy"] else "\n".join(row["problem"] for row in status["problems"]) or "unhealthy"


def check_healthy(site, node):
    """The cluster recovers without help. From the moment at which it calls itself healthy, no request may fail."""
    if not site.until(RECOVERY_SECONDS, lambda: not problems(site, node), 0.5):
        raise Broken(f"the cluster does not recover: {problems(site, node)}")
    site.journal.log(f"HEALTHY on {node}")
    if site.faults:  # a lost job is no problem of the cluster
        site.clients.end_outages(but={"report"})
        if not site.nodes_of("report") and not site.get("jobs"):
            site.must_alarm.append(("report", {"lost", "failed"}))
            site.submit_job()
            site.clients.value("report")
    site.clients.end_outages()
    now = time.monotonic()
    if not site.until(40, lambda: not site.clients.unserved(now), 0.1):
        raise Broken(f"the status is healthy, but the clients of {site.clients.unserved(now)} get no answers")


def check_explained(site, cause):
    """During a fault, each client recovers, or the status names a service that the client needs, and the cause."""
    def unexplained():
        text = problems(site, site.present()[0])
        named = set(re.findall(r"\w+", text)) if re.search(cause, text) else set()
        return {service: text for service in site.clients.unserved(began, 5) if not named & (NEEDS[service] | {"quorum"})}
    began = time.monotonic()
    if not site.until(EXPLANATION_SECONDS, lambda: not unexplained(), 1):
        # These services may just have recovered. Their rows of answers must then follow without a new error.
        deadline, silent = time.monotonic(), unexplained()
        site.until(10, lambda: not site.clients.unserved(began, 5) & set(silent), 1)
        if (site.clients.unserved(began, 5) | site.clients.failed(deadline)) & set(silent):
            site.journal.violation("the status does not explain why clients fail", silent)
    site.journal.log(f"EXPLAINED after {time.monotonic() - began:.0f} s: {problems(site, site.present()[0])}")


def check_repetition(site, rng, *words):
    if site.is_alone:
        before = site.instances()
        rows = site.command(rng, *words)
        expect(site, "a repetition reports a change", [row for row in rows if row.get("changed")], [])
        expect(site, "a repetition changes the processes", site.instances(), before)


def check_restarts(site, before, announced):
    """A service has restarted if it has both lost and gained an instance. No old instance of an announced one may be left."""
    old, new = before.items(), site.instances().items()
    lost, gained, kept = ({service_of(app) for app, _ in some} for some in (old - new, new - old, old & new))
    expect(site, "the restarts differ from the forecast", (lost & gained | lost - kept, kept & announced), (announced, set()))


def check_port(site, rng):
    """A real connection arrives on the node that `explain` names, and `ports` lists the nodes that have the servers."""
    service = rng.choice(sorted(PORTS))
    vip, port, via = site.private_vip if service == "app" else site.vip, PORTS[service], rng.choice(site.nodes)
    listed = sorted(row["node"] for row in site.cluster.get(via, "ports", f":{port}") or [] if row["vip"] == vip)
    expect(site, f"ports misreports {service}", listed, site.nodes_of(service))
    with site.cluster.spawn("client", "python3", "-Sc", HOLD_CONNECTION, vip, str(port)) as client:
        source = "10.77.0.250:" + client.stdout.readline().strip()
        reached = [node for node in site.nodes if site.cluster.on(node, "ss", "-Htn", "state", "established", "dst", source).out]
        said = site.cluster.get(via, "explain", source, f"{vip}:{port}") or []
    expect(site, f"explain misreports {service}", [(row["outcome"], [row["node"]]) for row in said], [("delivered", reached)])


class History:
    """Each outage is in the history once with its cause, is sent to notify.d, and no planned event raises an alarm."""

    def __init__(self, site):
        self.site, self.seen = site, {event["id"] for event in site.get("history")}

    def mistakes(self, alarms):
        site, delivered = self.site, self.site.read("alarms").split()
        for name, kinds in site.must_alarm:
            if (count := sum(event["object"] == name and event["event"] in kinds for event in alarms)) != 1:
                yield "the history misreports an outage", f"{name} has {count} events of {kinds}"
        for event in alarms:
            if not site.faults and service_of(event["object"] or "") not in site.may_alarm:
                yield "a planned event raises an alarm", event["text"]
            if (event["cause"] or "unknown").startswith("unknown"):
                yield "an alarm has no cause", event["text"]
            if str(event["id"]) not in delivered:
                yield "an alarm is not delivered", event["text"]

    def check(self):
        def is_correct():
            events[:] = [event for event in self.site.get("history", "--lines", "300") if event["id"] not in self.seen]
            mistakes[:] = self.mistakes([event for event in events if event["important"]])
            return not mistakes
        events, mistakes = [], []
        self.site.until(30, is_correct, 1)
        for event in events:
            self.site.journal.log(f"HISTORY {'!' * event['important']} {event['text']}")
            self.seen.add(event["id"])
        for kind, detail in mistakes:
            self.site.journal.violation(kind, detail)
