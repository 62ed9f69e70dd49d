#!/usr/bin/python3 -B
# SPDX-License-Identifier: GPL-2.0
"""Runs generated programs on plain Linux and on a changing cluster, and compares their results. See README.md."""
import argparse
import collections
import itertools
import json
import os
import random
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass

from generate import ACTIONS, KINDS, NODES, Group

SHARE = os.environ["NETDIR"] + "/share"
SLACK = float(os.environ.get("SLACK", 5))
DEATH_SECONDS = 25  # until a node that is off has been declared dead, and TCP has retransmitted
ALWAYS_REPEATED = {"state", "receive", "accept", "take-urgent"}  # they wait for something that is under way
NAME_CHANGES = {"bind", "rename", "replace", "spell", "link", "symlink", "unlink", "chmod", "chown", "mkfifo", "open", "close", "shutdown"}
NAME_USES = {"connect", "send", "reply", "open", "bind", "stat", "rename", "link"}
TRAFFIC = {"flood", "absorb", "stop"}
runs = itertools.count(1)
counts: collections.Counter = collections.Counter()


def cluster(*words: str, text: str = "") -> subprocess.CompletedProcess:
    return subprocess.run([os.environ["CLUSTER"], *words], input=text, capture_output=True, text=True, check=False)


def netctl(node: str, *words: str, text: str = "") -> subprocess.CompletedProcess:
    return cluster("exec", node, "--", "netctl", *words, text=text)


def wait_for(what: str, condition) -> None:
    deadline = time.monotonic() + 30 * SLACK
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.3)


def topic(line: str) -> str:
    """Return the number of the server that an operation concerns, or "" for other lines."""
    words = line.split()
    return words[2].split(".")[0] if len(words[0]) == 1 and len(words) > 2 else ""


class Programs:
    """The programs of a `start` line. On the client, which has no netssi, all of them are plain processes."""

    def __init__(self, line: str, node: str):
        self.run, self.patience = next(runs), 1 if node == "client" else 2 * SLACK
        self.directory, self.asked = f"{SHARE}/local{self.run}", {}
        os.mkdir(self.directory)
        words = [word for word in line.split()[1:] if word != "private"]

        def command(name: str, pipe: str = "") -> str:
            self.asked[name] = 0
            options = f"--name {name}{self.run}" + " --detach" * (not pipe) + f" --home private{self.run}" * ("private" in line)
            return f"ssi-run {options} " * (node != "client" and name != "x") + f"python3 -S /share/program.py {self.run} {name} {pipe}"
        commands = [f"{command('a', 'out')} | {command('b', 'in')}" if word == "a|b" else command(word) for word in words]
        cluster("exec", node, "--", "sh", "-c", f"exec >/dev/null 2>>/share/local.log; {' & '.join(commands)} &")

    def ask(self, requests: dict[str, tuple]) -> dict:
        """Send each named program its words, the expected result and whether to repeat. Return the results."""
        paths, results = {}, {}
        for name, (words, expected, repeat) in requests.items():
            paths[name] = f"{self.directory}/{name}{self.asked[name]}"
            self.asked[name] += 1
            os.symlink(json.dumps({"words": words, "expected": expected, "repeat": repeat, "patience": self.patience}), paths[name])
        begun = time.monotonic()
        for name, path in paths.items():
            while not os.path.lexists(path + ".result") and (waited := time.monotonic() - begun) < 12 * SLACK:
                time.sleep(min(0.002 + waited / 10, 0.1))
            results[name] = json.loads(os.readlink(path + ".result")) if os.path.lexists(path + ".result") else "no answer"
        return results

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.rename(self.directory, self.directory + ".ended")
        shutil.rmtree(self.directory + ".ended", ignore_errors=True)


def specification(script: list[str]) -> list[tuple]:
    """Return each line's result on plain Linux, with the state of all descriptors after it."""
    steps, states = [], {}
    with Programs(script[0], "client") as programs:
        for name, *words in map(str.split, script):
            result = programs.ask({name: (words, None, False)})[name] if name in programs.asked else None
            if result or name == "start":
                states = programs.ask({each: (["state"], None, False) for each in programs.asked})
            steps.append((result, states))
    return steps


def is_defined(script: list[str], steps: list[tuple]) -> bool:
    """Results depend on timing if a call has blocked, or if background traffic has failed."""
    return all(result != "timeout" and (" stop " not in line or result == "ok") for line, (result, _) in zip(script, steps))


class Site:
    """The cluster. At most one node is off or removed, until the next action on a node."""

    def __init__(self):
        self.absent, self.removed = "", False

    def via(self, besides: str = "") -> str:
        return next(node for node in NODES if node not in (self.absent, besides))

    def places(self, programs: Programs) -> dict[str, str]:
        listed = {app["app"]: app["node"] for app in json.loads(netctl(self.via(), "apps", "-j").stdout or "[]")}
        return {name: "n1" if name == "x" else listed.get(f"{name}{programs.run}", "") for name in programs.asked}

    def await_node(self, node: str) -> None:
        def is_ready(*words: str) -> bool:
            rows = json.loads(netctl(node, *words, "-j").stdout or "[]")
            return bool(rows) and all(row["state"] == "up" for row in rows)
        wait_for(f"{node} is up", lambda: not netctl(self.via(node), "resume", node).returncode and is_ready("nodes") and is_ready("vips"))

    def restore(self) -> None:
        if not (node := self.absent):
            return
        cluster("start", node)
        if self.removed:
            wait_for(f"{node} has joined", lambda: not netctl(node, "join", "10.77.0." + self.via()[1], "--token-file", "-",
                                                              text=netctl(self.via(), "token").stdout).returncode)
        self.await_node(node)
        self.absent, self.removed = "", False

    def act(self, programs: Programs, kind: str, *arguments: str) -> str:
        """Return why the action has not happened, or ""."""
        node = arguments[-1]
        if kind != "migrate" or node == self.absent:
            self.restore()
        places = self.places(programs)
        if kind == "migrate":
            if places[arguments[0]] == node:
                return "skipped"
            return self.refusal(netctl(self.via(), "migrate", f"{arguments[0]}{programs.run}", node))
        if kind == "netd":
            cluster("netd", node, "stop")
            cluster("netd", node, "start")
        elif kind == "crash":
            if len(set(places.values())) > 1:
                return "skipped"  # the connections that the daemon relays end with it
            cluster("exec", node, "--", "sh", "-c", "p=$(pgrep -x ssi-streams) || exit; kill -KILL $p; "
                    "for i in $(seq 300); do pgrep -x ssi-streams | grep -qvx $p && break; sleep 0.1; done; sleep 1")
        elif kind != "drain" and places.get("x") == node:
            return "skipped"
        else:
            return self.vacate(kind, node)
        self.await_node(node)
        return ""

    def vacate(self, kind: str, node: str) -> str:
        words = ("exec", node, "--rolling", "--reboot", "--", "true") if kind == "reboot" else ("drain", node)
        refusal = self.refusal(netctl(self.via(node), *words))
        if kind == "remove" and not refusal:
            refusal = self.refusal(netctl(node, "leave"))
        if refusal or kind in ("drain", "reboot"):
            self.await_node(node)
        else:
            cluster("kill", node)
            self.absent, self.removed = node, kind == "remove"
        return refusal

    @staticmethod
    def refusal(result: subprocess.CompletedProcess) -> str:
        lines = [line for line in (result.stdout + result.stderr).splitlines() if line[:1] != " " and not line.endswith("...")]
        return "refused: " + " / ".join(lines) if result.returncode else ""


@dataclass
class Failure:
    script: list[str]  # it ends with the line after which the difference appeared
    topic: str
    difference: str


class Trial:
    """One run of a script on the cluster. A difference ends the operations of its topic, and the others continue."""

    def __init__(self, site: Site, script: list[str], steps: list[tuple], verbose: bool):
        self.site, self.script, self.steps, self.verbose = site, list(script), steps, verbose
        self.failures: dict[str, Failure] = {}
        self.changed: set[str] = set()  # the topics whose names have changed since the last action
        self.native_at = 0.0  # until then, the path of a server that has just arrived may still lead to a proxy socket

    def differ(self, at: int, subject: str, what: str, got, expected) -> None:
        self.failures.setdefault(subject, Failure(self.script[:at + 1], subject, f"{what}: got '{got}', but Linux gives '{expected}'"))

    def operate(self, programs: Programs, at: int) -> None:
        line, expected = self.script[at], self.steps[at][0]
        name, *words = line.split()
        operation = words[3] if words[0] == "as" else words[0]
        repeat = operation in ALWAYS_REPEATED or operation in NAME_USES and topic(line) in self.changed
        if operation == "connect" and any(later.split()[1:3] == ["pass", words[1]] for later in self.script[at:]):
            time.sleep(max(0, self.native_at - time.monotonic()))
        got = programs.ask({name: (words, expected, repeat)})[name]
        self.changed |= {topic(line)} if operation in NAME_CHANGES else set(map(topic, self.script)) if operation == "restart" else set()
        counts["operations"] += self.verbose
        if got != expected and operation == "pass" and got == "EPERM":
            places = self.site.places(programs)
            if places[name] != places[words[2]]:  # the send was refused, so Linux must do without it
                self.script[at] = f"{name} state"
                self.steps = specification(self.script)
                counts["refused sends"] += self.verbose
                return
        if got != expected:
            self.differ(at, topic(line), line, got, expected)

    def settle(self, programs: Programs, at: int, everywhere: bool) -> None:
        """Wait until the descriptors look as on Linux, so that a relay's delay cannot change the next result."""
        wanted = {name: {handle: text for handle, text in state.items() if handle.split(".")[0] not in self.failures}
                  for name, state in self.steps[at][1].items() if everywhere or state != self.steps[at - 1][1][name]}
        for name, got in programs.ask({name: (["state"], state, True) for name, state in wanted.items()}).items():
            if isinstance(got, str):
                return self.differ(at, "", name, got, "an answer")
            for handle, text in wanted[name].items():
                if got[handle] != text:
                    self.differ(at, handle.split(".")[0], f"the descriptor {handle} of {name}", got[handle], text)

    def run(self) -> list[Failure]:
        self.site.restore()
        with Programs(self.script[0], "n1") as programs:
            for at, line in enumerate(self.script):
                first, *words = line.split()
                if "" in self.failures:
                    break
                if first in ACTIONS:
                    refusal = self.site.act(programs, first, *words)
                    programs.patience = 2 * SLACK + DEATH_SECONDS * bool(self.site.absent)
                    self.changed = self.changed if refusal else set()
                    self.native_at = time.monotonic() + 2
                    counts[f"{first} {refusal[:7]}".strip()] += self.verbose
                    if self.verbose:
                        print(f"  {line}: {refusal or 'done'}")
                    if "has lost state" in refusal:  # this error comes after the switchover
                        self.differ(at, "", line, refusal, "no loss")
                elif topic(line) in self.failures:
                    continue
                elif at:
                    self.operate(programs, at)
                self.settle(programs, at, len(first) > 1 or at == len(self.script) - 1)
        return list(self.failures.values())


def shrink(site: Site, failure: Failure, seconds: float) -> Failure:
    """Remove the other topics, then single actions, then whole connections, and then single operations."""
    deadline = time.monotonic() + seconds

    def try_without(is_removed) -> bool:
        nonlocal failure
        script = [line for at, line in enumerate(failure.script) if not at or not is_removed(at, line.split())]
        if len(script) == len(failure.script) or time.monotonic() > deadline or not is_defined(script, steps := specification(script)):
            return False
        found = [each for each in Trial(site, script, steps, False).run() if each.topic == failure.topic]
        failure = found[0] if found else failure
        return bool(found)

    def try_lines(is_candidate) -> None:
        for place in range(len(failure.script) - 1, 0, -1):
            if place < len(failure.script) and is_candidate(failure.script[place].split()):
                try_without(lambda at, _, place=place: at == place)
    try_without(lambda _, words: topic(" ".join(words)) not in ("", failure.topic))
    try_without(lambda _, words: words[1] in TRAFFIC)
    try_lines(lambda words: words[0] in ACTIONS)
    for handle in sorted({line.split()[2] for line in failure.script if topic(line)}, reverse=True):
        try_without(lambda _, words, handle=handle: words[2:3] == [handle])
    try_lines(lambda words: words[0] not in ACTIONS and words[1] not in TRAFFIC)
    return failure


def parse_options() -> argparse.Namespace:
    def kinds(text: str) -> set[str]:
        if unknown := set(text.split(",")) - {*KINDS, ""}:
            raise argparse.ArgumentTypeError(f"{', '.join(unknown)}: the kinds are {', '.join(KINDS)}")
        return set(text.split(","))
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=1)
    add("--groups", type=int, default=sys.maxsize, help="the largest number of groups")
    add("--minutes", type=float, default=20, help="begin no group after this time")
    add("--actions", type=int, default=5, help="the cluster actions of each group")
    add("--only", type=kinds, default=set(KINDS), metavar="KINDS", help="draw only these transports, features and actions")
    add("--skip", type=kinds, default=set(), metavar="KINDS")
    add("--shrink", type=float, default=300, metavar="SECONDS", help="the time for shrinking each failure")
    add("--keep-going", action="store_true", help="continue after a group has failed")
    add("--replay", nargs="+", default=[], metavar="FILE", help="run these scripts instead of drawing any")
    return parser.parse_args()


def scripts(options: argparse.Namespace):
    for path in options.replay:
        with open(path) as file:
            yield path, [line for line in map(str.strip, file) if line and line[0] != "#"]
    deadline = time.monotonic() + options.minutes * 60
    for number in range(0 if options.replay else options.groups):
        if time.monotonic() > deadline:
            return
        name = f"{options.seed}.{number}"
        yield name, Group(random.Random(name), options.only - options.skip).script(options.actions)


def main() -> None:
    options, site = parse_options(), Site()
    sys.stdout.reconfigure(line_buffering=True)
    shutil.copy(os.path.dirname(os.path.abspath(__file__)) + "/program.py", SHARE)
    for name, script in scripts(options):
        print(f"group {name}: {script[0]}, {len(script)} lines")
        if not is_defined(script, steps := specification(script)):
            counts["undefined groups"] += 1
            continue
        counts["groups"] += 1
        for failure in Trial(site, script, steps, True).run():
            counts["failures"] += 1
            short = shrink(site, failure, options.shrink)
            print(f"# FAIL in group {name}: {short.difference}")
            print(*(line for line in short.script if options.shrink or topic(line) in ("", short.topic)), "", sep="\n")
        if counts["failures"] and not options.keep_going:
            break
    print(", ".join(f"{what}: {count}" for what, count in sorted(counts.items()) if count))
    sys.exit(bool(counts["failures"]) or not counts["migrate"] and not options.replay and "no migration has succeeded")


main()
