# SPDX-License-Identifier: GPL-2.0
"""The planned events. Each takes the site and a random number generator, and announces the outages that it causes."""
import os
import re
import subprocess

from rules import check_repetition, check_restarts, expect, problems
from site_state import Refused, service_of

SERVICES = ("db", "cache", "app", "web", "mail", "broker", "pages")
BUSY = '"transient":true|"kind":"in-progress"'
APPLY = ("apply", "/share/stack")


def announce_restarts(site, services):
    """A load-balanced service restarts without an outage."""
    site.clients.begin_outage(services - {"app"})


def apply_stack(site, rng):
    before, forecast = site.instances(), site.command(rng, *APPLY, "--dry-run")
    restarts = {row["command"].split()[2] for row in forecast if row.get("restart")}
    announce_restarts(site, restarts)
    done = site.command(rng, *APPLY)
    expect(site, "the changes differ from the forecast", *([row["changed"] for row in rows] for rows in (done, forecast)))
    check_restarts(site, before, restarts)
    instances, version = re.search(r"(?s)--instances (\d).*VERSION=(\d+)", site.read("stack")).groups()
    expect(site, "the deployment has no effect", (len(site.nodes_of("app")), site.clients.value("app")), (int(instances), version))
    check_repetition(site, rng, *APPLY)


def deploy(site, rng):
    site.edit_stack(r"VERSION=\d+", f"VERSION={rng.randrange(10 ** 6)}")
    apply_stack(site, rng)


def scale(site, rng):
    site.edit_stack(r"--instances \d", f"--instances {rng.randint(2, site.size - 1)}")
    apply_stack(site, rng)


def deploy_bad_version(site, rng):
    """The file also deletes a service, which neither the first attempt nor its repetition may do."""
    line, version = re.search(r"(?s)(service add app .*VERSION=(\d+).*shop:app)", site.read("stack")).groups()
    site.write("bad", line.replace(f"VERSION={version}", "VERSION=bad") + "\nservice del pages\n")
    site.may_alarm.add("app")
    for _ in range(2):
        expect(site, "a bad version is reported as deployed", site.attempt(rng, "apply", "/share/bad").status, 1)
    expect(site, "the status hides a bad version", "app" in problems(site, site.present()[0]), True)
    site.command(rng, "service", "rollback", "app")
    expect(site, "the rollback has no effect", site.clients.value("app"), version)


def set_option(site, rng):
    service, number = rng.choice(SERVICES), rng.randrange(20, 90)
    option = rng.choice([f"--stop-timeout={number}s", f"--health-failures={number % 3 + 3}", f"--env=SETTING={number}"])
    words, before = ("service", "set", service, option), site.instances()
    restarts = {service} if site.command(rng, *words, "--dry-run")[0].get("restart") else set()
    announce_restarts(site, restarts)
    site.command(rng, *words)
    check_restarts(site, before, restarts)
    check_repetition(site, rng, *words)


def restart(site, rng):
    service, before = rng.choice(SERVICES), site.instances()
    announce_restarts(site, {service})
    site.command(rng, "service", "restart", service)
    check_restarts(site, before, {service})


def choose_migration(site, rng):
    app = rng.choice(sorted(site.instances()) or SERVICES)
    return "migrate", app, rng.choice(sorted(set(site.nodes) - set(site.nodes_of(service_of(app)))))


def migrate(site, rng):
    _, app, node = words = choose_migration(site, rng)
    if not (forecast := site.attempt(rng, *words, "--dry-run")):
        blockers = [row for row in forecast.objects[0]["refusals"] if not row["transient"]] if forecast.objects else forecast.message
        expect(site, "a dry run refuses a migration", blockers, [])
    site.command(rng, *words)
    site.until(5, lambda: app in site.apps_on(node))
    expect(site, "the migration has no effect", site.instances().get(app, [None])[0], node)
    check_repetition(site, rng, *words)


def interrupt(site, rng):
    """The operator presses Ctrl-C, and repeats the command for as long as it is refused as busy."""
    def is_decided():
        results.append(result := site.attempt(rng, *words))
        return result or not re.search(BUSY, result.err + result.out)
    node, results = rng.choice(site.nodes), []
    words = rng.choice([choose_migration(site, rng), ("drain", node), ("service", "restart", "app")])
    site.journal.log(f"INTERRUPT {words}")
    site.cluster.on(rng.choice(site.present()), "timeout", "-s", "INT", f"{rng.uniform(0.05, 1.5) * site.slowness:.2f}", "netctl", *words)
    try:
        site.until(60, is_decided, 1)
        if not results[-1]:
            raise Refused(f"the repetition of {words}: {results[-1].message}")
        if words[0] != "service":
            check_repetition(site, rng, *words)
    finally:
        site.command(rng, "resume", node)


def empty_node(site, rng, node):
    apps, forecast = site.apps_on(node), site.attempt(rng, "drain", node, "--dry-run").objects
    moved = site.command(rng, "drain", node)[0]["moved"]
    expect(site, "the drain leaves applications", site.apps_on(node), [])
    expect(site, "the drain misreports its migrations", sorted(row["app"] for row in moved), apps)
    foreseen = [row for plan in forecast or [] for row in plan["moved"] + [row for row in plan["stayed"] if row["transient"]]]
    expect(site, "the drain differs from its forecast", sorted(row["app"] for row in foreseen), apps)
    check_repetition(site, rng, "drain", node)


def drain(site, rng):
    node = rng.choice(site.nodes)
    try:
        empty_node(site, rng, node)
    finally:
        site.command(rng, "resume", node, *rng.choice([(), ("--return",)]))


def boot_id(site, node):
    return site.cluster.on(node, "cat", "/proc/sys/kernel/random/boot_id").out


def reboot(site, rng):
    node = rng.choice(site.nodes)
    site.vacate(node)
    before = boot_id(site, node)
    site.shell(node, "reboot")
    expect(site, "the node does not shut down", site.until(120, lambda: boot_id(site, node) not in ("", before), 0.5), True)
    site.await_boot(node)


def rolling_reboot(site, rng):
    nodes = sorted(rng.sample(site.nodes, rng.choice([2, 2, site.size - 1])))
    site.vacate(*nodes)
    before = {boot_id(site, node) for node in nodes}
    site.command(rng, "exec", ",".join(nodes), "--rolling", "--reboot", "--", "true", steps=len(nodes))
    expect(site, "a node has not rebooted", before & {boot_id(site, node) for node in nodes}, set())


def replace_node(site, rng):
    node = rng.choice(site.nodes)
    site.vacate(node)
    try:
        empty_node(site, rng, node)
        site.shell(node, "netctl leave --accept old-copies")  # the reinstallation erases them
    except Refused:
        site.command(rng, "resume", node)
        raise
    site.reinstall(node)
    upgrade_netssi(site, [node])
    expect(site, "the new node cannot join", bool(site.cluster.join(node, site.present()[0])), True)


def upgrade_netssi(site, nodes):
    """A new node has the previous release if the week has begun with that release."""
    for node in nodes if "STAGE" in os.environ else []:
        script = '. "$TEST_TOP/tests/net/support/releases.sh"; tmpdir; install_release $0'
        subprocess.run(["bash", "-c", script, node], check=True, stdout=subprocess.DEVNULL)
        site.shell(node, "systemctl daemon-reload; systemctl restart netd")


def upgrade_packages(site, rng):
    """Replace a library or a program on some nodes, as dpkg does."""
    path = rng.choice(["/usr/lib/*/libssl.so.3", "/usr/lib/*/libz.so.1", "/usr/lib/*/libc.so.6", "/usr/bin/redis-server"])
    for node in rng.sample(site.nodes, rng.randint(1, site.size - 1)):
        site.shell(node, f"f=$(realpath {path}); cp $f $f.new; echo $1 >>$f.new; mv $f.new $f", str(rng.random()))


def rotate_logs(site, rng):
    log = "/var/log/nginx/access.log"
    for node in site.present():
        site.shell(node, f"[ ! -e {log} ] || mv {log} {log}.1; install -o www-data /dev/null {log}; invoke-rc.d nginx rotate")
    is_written = site.until(10, lambda: any(site.cluster.on(node, "test", "-s", log) for node in site.nodes))
    expect(site, "nginx does not use its new log", is_written, True)


def renew_certificate(site, rng):
    checksum = site.issue_certificate()
    site.command(rng, "push", "all", "/share/site.pem", "/etc/ssl/private/")
    # nginx itself closes the connections on which no request has arrived yet.
    site.clients.begin_outage({"web"})
    site.command(rng, "service", "reload", "web")
    expect(site, "the clients get the old certificate", site.until(10, lambda: site.clients.value("web") == checksum), True)


def reload_firewall(site, rng):
    for node in site.present():
        site.shell(node, "nft -f /etc/nftables.conf")


def lose_router(site, rng):
    """The routes follow as a routing protocol would make them, so no client fails."""
    def route_through(routers):
        site.write("routers", " ".join(routers))
        for prefix, hop in ("default", "10.9{}.0.2"), ("::/0", "fd9{}::2"):
            site.shell("client", f"ip -n isp route replace {prefix}" + "".join(" nexthop via " + hop.format(r) for r in routers))
        for node in site.nodes:
            site.cluster.on(node, "/etc/site/network", "routes")
    lost, other = rng.sample("12", 2)
    site.cluster.must("segment", "ip", "link", "set", "vr" + lost, "nomaster")
    route_through(other)
    for _ in range(rng.randint(3, 15)):
        site.clients.value("web")
    site.cluster.must("segment", "ip", "link", "set", "vr" + lost, "master", "br0")
    site.until(60, lambda: all("dev lan" in site.cluster.on("client", "ip", "-n", "r" + lost, "route", "get", vip).out
                               for vip in (site.vip, site.vip6)))
    route_through("12")


# Each event with its relative frequency. An event of the first table may also accompany another event.
ROUTINE = {migrate: 8, upgrade_packages: 2, rotate_logs: 1, reload_firewall: 1, lose_router: 1}
MAINTENANCE = {deploy: 2, scale: 1, deploy_bad_version: 1, set_option: 3, restart: 3, interrupt: 2, drain: 2, reboot: 1,
               rolling_reboot: 1, replace_node: 1, renew_certificate: 1}
