# SPDX-License-Identifier: GPL-2.0
"""Commands on the cluster under test. They all go through $CLUSTER, so the nodes may be namespaces or guests."""
import dataclasses
import json
import os
import subprocess
import time

from history import Ledger
from journal import Broken, until

REMOTE = "/share/remote"
TIMED_OUT = -1


@dataclasses.dataclass
class Result:
    status: int
    out: str
    err: str

    def __bool__(self):
        return self.status == 0

    @property
    def objects(self):
        """The output of `netctl -j`, or None."""
        return json.loads(self.out) if self.out.startswith("[") and self.out.endswith("]\n") else None

    @property
    def message(self):
        last = self.err.strip().rpartition("\n")[2]
        return json.loads(last)["error"] if last.startswith("{") and last.endswith("}") else last


class Cluster:
    def __init__(self, journal, size, patience):
        self.journal, self.patience = journal, patience
        self.script, self.share = os.environ["CLUSTER"], os.environ["NETDIR"] + "/share"
        self.nodes = [f"n{number + 1}" for number in range(size)]
        self.ledger = Ledger()

    def call(self, *words, stdin="", steps=1, **env):
        try:
            done = subprocess.run([self.script, *words], input=stdin, capture_output=True, text=True,
                                  errors="replace", timeout=6 * self.patience * steps, env={**os.environ, **env})
        except subprocess.TimeoutExpired:
            self.journal.violation("command hangs", " ".join(words))
            return Result(TIMED_OUT, "", "no result")
        return Result(done.returncode, done.stdout, done.stderr)

    def must(self, *words, **options):
        result = self.call(*words, **options)
        if not result:
            raise Broken(f"'cluster {' '.join(words)}' failed: {result.message}")
        return result

    def on(self, node, *command, **options):
        return self.call("exec", node, "--", *command, **options)

    def spawn(self, node, *command):
        return subprocess.Popen([self.script, "exec", node, "--", *command], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, text=True)

    def must_on(self, node, *command):
        return self.must("exec", node, "--", *command)

    def get(self, node, *words):
        """Return the objects of a read-only netctl command, or None if the node does not respond."""
        return self.on(node, "netctl", *words, "-j").objects

    def netctl(self, node, *words, **options):
        """Run an operator's command and record it."""
        self.journal.log(f"> {node}: {' '.join(words)}")
        began = time.monotonic()
        result = self.on(node, "netctl", "-j", *words, **options)
        self.ledger.command(node, words, began, result)
        self.journal.log(f"< {node}: {' '.join(words)} = {result.status} {result.out.strip()[:900]} {result.message}")
        if not result:
            self.journal.refusal(words[0], result.message)
        if "differs from the source" in result.message:
            self.journal.violation("verification", result.message)
        return result

    def disk(self, node, *words):
        self.must_on(node, REMOTE + "/disk.sh", *words)

    def netd_pid(self, node):
        return self.on(node, "pgrep", "-xo", "-r", "R,S,D", "netd").out.strip()

    def start_netd(self, node):
        if not self.netd_pid(node):
            self.must("netd", node, "start")

    def kill_netd(self, node):
        if pid := self.netd_pid(node):
            self.on(node, "kill", "-KILL", pid)
            until(self.patience, lambda: self.netd_pid(node) != pid, 0.02)

    def boot(self, node):
        """The data disk is mounted before netd starts: by systemd in a guest, and here in a namespace."""
        self.must("start", node, "systemd.mount-extra=/etc/netssi/disk:/srv:ext4:loop", NETD="0")
        self.disk(node, "mount")
        self.start_netd(node)

    def join(self, node, member):
        """A key rotation invalidates the token, so the join may need several attempts."""
        def attempt():
            token = self.on(member, "netctl", "token")
            return token and self.netctl(node, "join", "10.77.0." + member[1:], "--token-file", "-", stdin=token.out)
        return until(self.patience, attempt, 1)

    def snapshot(self, nodes):
        def record(node):
            self.journal.log(f"SNAPSHOT of {node}\n" + self.on(node, REMOTE + "/snapshot.sh").out)
        self.journal.together((record, node) for node in nodes)
