# SPDX-License-Identifier: GPL-2.0
"""Compares `netctl history` with what the test has done. The history is bounded, so each audit checks its own round."""
import dataclasses
import math
import time

from journal import until

ORDERS = {"netctl migrate": "migrate", "netctl drain": "drain", "netctl balance": "balance", "the return": "resume",
          "ssi-run starts": "start"}
# netd writes these events after its reply, so they may be late, and a killed netd may lose them.
AFTER_REPLY = {"cancel", "checkpoint"}
# The test predicts every event of these kinds, and every migration.
PREDICTED = AFTER_REPLY | {"key rotate", "set", "drain", "resume", "joined", "left", "service add", "submitted", "started"}
NEED_FAULT = {"dead", "up", "suspended", "resumed", "lost", "failover"}
PLACEMENTS = {"started", "starting", "failover", "resumed", "migrated"}


def kind_of(event):
    if event["event"] != "migrated":
        return event["event"]
    return "migrated by " + next((ORDERS[text] for text in ORDERS if (event["cause"] or "").startswith(text)), "nobody")


@dataclasses.dataclass(eq=False)
class Expected:
    kind: str
    object: str  # None matches any object, and likewise any node
    node: str
    began: float
    ended: float
    certain: bool  # a failed command may or may not have taken effect
    repeats: bool
    needs_fault: bool

    def matches(self, event):
        return self.kind == kind_of(event) and self.object in (None, event["object"]) and self.node in (None, event["node"])


class Ledger:
    """The events that the actions and faults of this round must or may have caused."""

    def __init__(self):
        self.entries = []

    def expect(self, kind, name, began, certain, node=None, late=False, repeats=False, needs_fault=False):
        ended = math.inf if late else time.monotonic()
        self.entries.append(Expected(kind, name, node, began, ended, bool(certain), repeats, needs_fault))

    def command(self, via, words, began, result):
        if "--dry-run" in words:
            return
        verb, row = words[0], (result.objects or [{}])[0]
        changed = result and row.get("changed", True)
        if verb == "migrate" and (changed or not result):
            self.expect("migrated by migrate", words[1], began, result, row["node"] if result else None)
        elif verb in ("drain", "resume"):
            self.expect(verb, words[1], began, changed, via)
        elif verb in ("cancel", "checkpoint"):
            self.expect(verb, words[1], began, changed, via, late=True)
        elif verb == "key":
            self.expect("key rotate", None, began, result, via)
        elif verb in ("join", "leave"):
            self.expect("joined" if verb == "join" else "left", via, began, changed)
            if verb == "join":  # the cluster removes the remains of an interrupted join
                self.expect("left", via, began, False)
        if verb in ("drain", "resume", "balance"):
            for move in row.get("moved") or row.get("moves") or []:
                self.expect("migrated by " + verb, move["app"], began, "frozen_ms" in move, move.get("to") or move.get("node"))
            # The result lists only the migrations that their source has confirmed, and a fault can prevent that.
            self.expect("migrated by " + verb, None, began, False, repeats=True, needs_fault=bool(result))


class HistoryCheck:
    def __init__(self, world):
        self.world, self.ledger = world, world.cluster.ledger
        self.seen = {event["id"] for event in world.get("history")}
        self.places = {}  # the node of each application according to the history of the earlier rounds

    def check(self, dead):
        def settled():
            nonlocal events, places, problems
            first, *others = (self.world.cluster.get(node, "history") or [] for node in self.world.nodes)
            events, places = [event for event in first if event["id"] not in self.seen], dict(self.places)
            problems = [*self.compare(events), *self.check_causes(events), *self.check_nodes(events, dead),
                        *self.check_places(events, places)]
            if any(other != first for other in others):
                problems.append(("differs between nodes", [len(copy) for copy in (first, *others)]))
            return not problems
        events = places = problems = None
        until(self.world.patience / 3, settled, 1)
        for event in events:
            self.world.journal.log(f"HISTORY {event['id']} {event['time']} {event['text']}")
            self.world.journal.count("events")
        for kind, detail in problems:
            self.world.journal.violation("history " + kind, detail)
        self.seen.update(event["id"] for event in events)
        self.places = places
        self.ledger.entries.clear()

    def is_required(self, entry):
        was_killed = self.world.faults.get(entry.node, set()) & {"netd-killed", "power-cut"}
        return entry.certain and not (entry.kind in AFTER_REPLY and was_killed)

    def compare(self, events):
        """Give each action the first unused event after those of the actions that had ended before it began."""
        unused, found = dict(enumerate(events)), {}
        for entry in sorted(filter(self.is_required, self.ledger.entries), key=lambda entry: (entry.ended, entry.began)):
            after = max((index for other, index in found.items() if other.ended < entry.began), default=-1)
            matches = [index for index, event in unused.items() if entry.matches(event)]
            if not matches:
                yield "lacks an event", entry
            elif matches[-1] < after:
                yield "out of order", f"'{unused.pop(matches[-1])['text']}' precedes '{events[after]['text']}'"
            else:
                found[entry] = min(index for index in matches if index > after)
                del unused[found[entry]]
        possible = [entry for entry in self.ledger.entries
                    if not self.is_required(entry) and (self.world.faults or not entry.needs_fault)]
        for event in unused.values():
            entry = next((entry for entry in possible if entry.matches(event)), None)
            if entry and not entry.repeats:
                possible.remove(entry)
            elif not entry and event["event"] in PREDICTED | {"migrated"}:
                yield "has an extra event", event["text"]

    def check_causes(self, events):
        for event in events:
            is_restart = event["event"] == "starting" and event["cause"] != "netctl service add"
            if (event["cause"] or "unknown").startswith("unknown"):
                yield "lacks a cause", event["text"]
            elif (event["cause"] == "command" or event["event"] == "migrated") and not event["actor"]:
                yield "lacks an actor", event["text"]
            elif (is_restart or event["event"] in NEED_FAULT) and not self.world.faults:
                yield "has a failure without a fault", event["text"]

    def check_nodes(self, events, dead):
        """A short fault leaves no event. A new incarnation shows that the cluster has noticed a fault."""
        for node in self.world.nodes:
            steps = [event["event"] for event in events
                     if event["object"] == node and event["event"] in ("dead", "up", "left")]
            was_leaving = any(entry.kind == "left" and entry.object == node for entry in self.ledger.entries)
            if not was_leaving and steps != ["dead", "up"] * (max(1, len(steps) // 2) if node in dead else 0):
                yield "misreports a node", f"{node} has {steps}, and the dead nodes were {dead}"

    def check_places(self, events, places):
        """The events must lead each application to its present node without a gap."""
        for event in events:
            app = event["object"]
            if event["event"] == "migrated" and not event["detail"].startswith(f"from {places.get(app)} "):
                yield "has a gap", f"{app} was on {places.get(app)} before '{event['text']}'"
            if event["event"] in PLACEMENTS and event["type"] != "volume":
                places[app] = event["node"]
            elif event["event"] in ("lost", "exited", "finished", "failed") and event["type"] in ("app", "job"):
                if places.get(app) == event["node"]:
                    del places[app]
        if difference := places.items() ^ self.world.locate().items():
            yield "and records differ", sorted(difference)
