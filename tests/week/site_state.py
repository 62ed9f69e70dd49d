# SPDX-License-Identifier: GPL-2.0
"""The site as its operator knows it, and as the nodes' kernels show it."""
import collections
import os
import re
import ssl
import time
import zlib

from clients import Clients
from cluster import Cluster
from journal import Broken, until

JOB = "ssi-run --job --detach --name report --cpus 1 --shadow {}s python3 -S /opt/shop/report.py"
SERVERS = "postgres|redis-server|gunicorn|nginx|dovecot|mosquitto|httpd|python3"


class Refused(Exception):
    """A command has failed. That is a violation unless another event has obstructed it."""


def service_of(app):
    return app.split("@")[0]


class Site:
    size, slowness, client_interval = 5, 1, 1
    impossible = []  # the names of events

    def __init__(self, journal):
        self.cluster = cluster = Cluster(journal, self.size, 30 * self.slowness)
        self.journal, self.nodes = journal, cluster.nodes
        self.vip, self.vip6, self.private_vip = os.environ["VIPS"].split()
        self.clients = Clients(cluster, [self.vip, self.vip6], self.client_interval)
        self.is_alone = True  # no other event runs
        self.begin_event()

    def begin_event(self):
        self.away = set()  # the nodes that take no commands
        self.faults = collections.defaultdict(set)  # as in the storm
        self.may_alarm = set()  # the objects for which the history may have an important event
        self.must_alarm = []  # the object and the possible names of each event that the history must have once

    def until(self, seconds, condition, interval=0.2):
        return until(seconds * self.slowness, condition, interval * self.slowness)

    def present(self):
        return [node for node in self.nodes if node not in self.away] or self.nodes

    def vacate(self, *nodes):
        """The operator and the clients leave these nodes until the event is over."""
        self.away.update(nodes)
        self.clients.stop(*nodes)

    def get(self, *words):
        def ask():
            rows = self.cluster.get(self.present()[0], *words)
            return rows is not None and [rows]
        if not (answer := self.until(30, ask, 1)):
            raise Broken(f"netctl {words} gets no answer")
        return answer[0]

    def attempt(self, rng, *words, **options):
        return self.cluster.netctl(rng.choice(self.present()), *words, **options)

    def command(self, rng, *words, **options):
        if not (result := self.attempt(rng, *words, **options)):
            raise Refused(f"netctl {' '.join(words)}: {result.message} {result.out[-600:]}")
        return result.objects

    def shell(self, node, script, *arguments):
        if not (result := self.cluster.on(node, "sh", "-ec", script, "sh", *arguments)):
            raise Refused(f"{node}: {script}: {result.err}")
        return result.out

    def instances(self):
        """Return the node and the oldest process of each application. The cgroup of a shadow has no server."""
        def look(node):
            lines = self.cluster.on(node, "ps", "-eo", "pid,cgroup:200,comm", "--sort=-start_time,-pid").out
            for pid, app in re.findall(rf"(?m)^ *(\d+) \S*/ssi.slice/ssi-(\S+?)\.scope\S* +(?:{SERVERS})$", lines):
                found[app.replace(":", "@")] = node, pid
        found = {}
        self.journal.together((look, node) for node in self.nodes)
        return found

    def nodes_of(self, service):
        return sorted(node for app, (node, _) in self.instances().items() if service_of(app) == service)

    def apps_on(self, node):
        return sorted(app for app, place in self.instances().items() if place[0] == node)

    def read(self, name):
        with open(f"{self.cluster.share}/{name}") as file:
            return file.read()

    def write(self, name, text):
        with open(f"{self.cluster.share}/{name}", "w") as file:
            file.write(text)

    def edit_stack(self, pattern, text):
        self.write("stack", re.sub(pattern, text, self.read("stack")))

    def issue_certificate(self):
        """Return the checksum that the clients report."""
        self.shell("client", "cd /share; openssl req -x509 -newkey ed25519 -nodes -subj /CN=site -keyout site.key -out site.crt;"
                   "cat site.key site.crt >site.pem")
        return zlib.crc32(ssl.PEM_cert_to_DER_cert(self.read("site.crt")))

    def start_packaged_servers(self):
        self.shell("n1", "systemctl start postgresql@17-main nginx dovecot mosquitto")

    def await_boot(self, node):
        if not self.until(90, lambda: self.cluster.on(node, "systemctl", "-q", "is-active", "netssi-drain"), 0.5):
            raise Broken(f"{node} does not boot")

    def reinstall(self, node):
        """Give the node an empty disk. Only netd.conf stays."""
        self.cluster.must("kill", node)
        self.cluster.must("segment", "sh", "-ec", f"cd /mnt/{node}; rm -r mnt; find etc var -mindepth 1 ! -name netd.conf -delete")
        self.cluster.must("start", node)
        self.await_boot(node)
        self.shell(node, "/etc/site/install")

    def submit_job(self):
        self.shell(self.present()[0], '"$@"', *JOB.format(5 * self.slowness ** 2).split())


class SiteInGuests(Site):
    """Emulated CPUs are too slow for five nodes. The impossible events need the host's access to the nodes' disks and links."""
    size, slowness, client_interval = 3, 4, 12
    impossible = ["lose-router", "full-disk", "replace-node", "rebuild"]

    def __init__(self, journal):
        super().__init__(journal)
        os.environ["BOOT"] = "0"
        journal.thread(self.complete_reboots)

    def complete_reboots(self):
        """QEMU exits when its guest reboots."""
        while True:
            for node in self.nodes:
                marks = os.listdir(f"{os.environ['NETDIR']}/{node}")
                if "exited" in marks and "wanted" not in marks:
                    self.cluster.must("start", node)
            time.sleep(0.5)

    def start_packaged_servers(self):
        """The others' files are already on the volumes."""
        self.shell("n1", "systemctl start nginx mosquitto")
