#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that netd retries a dry run, a migration and a drain whose obstacle is only momentary.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
gate_criu n1 "$IN_DUMP"
cluster_vip 2
long_lease
tmpdir

# The program leaves a netlink message unread until its node's netd has logged a retry.
cat >"$NETDIR/share/unread.py" <<'END'
import os, socket, struct, sys, time
name, when = sys.argv[1:]

def until(condition):
    while not condition():
        time.sleep(0.02)

def retried():
    with open("/var/log/node/netd.log") as log:
        return when != "forever" and "migration of %s: retry" % name in log.read()

s = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW)
if when == "late":
    print("started", flush=True)
    until(lambda: os.path.exists("/run/at-gate"))
s.send(struct.pack("IHHII", 16, 1, 5, 1, 0))  # NLMSG_NOOP with NLM_F_ACK
print("unread", flush=True)
until(retried)
s.recv(4096)
time.sleep(1000)
END
printed() { on n1 netctl logs "$1" | has "^$2"; }
start()
{
	on n1 ssi-run --detach --name "$1" python3 /share/unread.py "$1" "$2" >/dev/null
	wait_for "$1 prints $3" 10 printed "$1" "$3"
}
node_of() { get n1 apps ".[] | select(.app == \"$1\").node"; }

step "a dry run and a migration wait until the program has read its message"
start examined early unread
on n1 netctl migrate examined n2 --dry-run
start migrated early unread
on n1 netctl migrate migrated n2
assert_eq "$(node_of migrated)" n2

step "a dump that fails because of state that arose after the check is repeated"
start late late started
on n1 touch /run/shut
on n1 netctl migrate late n2 2>"$TMP/err" &
wait_for "the message arrives" 20 printed late unread
on n1 rm /run/shut
assert wait $!
assert has 'migration aborted: .*cannot dump the application' "$TMP/err"
assert has 'migration of late: cannot dump the application' "$NETDIR/log/n1/netd.log"

step "a drain waits too"
start drained early unread
on n1 netctl drain n1
assert_eq "$(node_of drained)" n2

step "a command that netd does not retry says whether its obstacle is transient"
reload_fails_as()
{
	assert_fails 1 on n1 netctl service reload slow -j 2>"$TMP/err"
	assert_eq "$(jq -r '"\(.kind) \(.transient)"' "$TMP/err")" "$1"
}
on n2 netctl service add slow --reload 'touch /share/reloads; while [ -e /share/reloads ]; do sleep 0.05; done' -- sleep 1000
on n2 netctl service reload slow &
wait_for "the first reload" 10 test -e "$NETDIR/share/reloads"
reload_fails_as 'busy true'
rm "$NETDIR/share/reloads"
assert wait $!
on n2 netctl freeze slow
reload_fails_as 'failed false'

full || exit 0
step "retrying ends if the obstacle stays"
on n1 netctl resume n1
start stays forever unread
assert_fails 1 on n1 netctl migrate stays n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'this netlink socket has unread messages; try again'
assert_eq "$(node_of stays)" n1
