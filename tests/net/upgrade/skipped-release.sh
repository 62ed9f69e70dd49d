#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that this release and release 0.4 refuse each other with a remedy, and that the remedy works.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.4
need_release released
cluster_up
cluster_vip
long_lease
tmpdir
redis n1
wait_for "an answer" 20 answers
count_begin -i 2

# switch NODE RELEASE: like `upgrade`, for a node that does not come up.
switch()
{
	install_release "$@"
	cluster netd "$1" stop
	cluster netd "$1" start
}
# reports NODE ADDRESS true|false
reports()
{
	wait_get "$1" status ".[0].problems | any((.problem | test(\"the node at $2.* runs a release that is too old\")) and
		(.remedy | test(\"one release at a time\")))" "$3" 20
}
REFUSAL='supports protocol 4 to 5, the connecting node 2 to 3.*one release at a time'
logs_refusal() { (cd "$NETDIR/log" && grep -q "refused this node's connection: .*$REFUSAL" "${@/%//netd.log}"); }
levels() { wait_get n1 nodes 'map(.level) | join(" ")' "$1" 20; }

step "a node that skips a release names a node that is too old"
switch n2 current
reports n2 '10.77.0.[13]' true
wait_for "the old nodes log the refusal" 20 logs_refusal n1 n3

step "the node returns with the release in between"
for node in n2 n1; do upgrade $node released; done

step "a node that was down during both upgrades is refused"
cluster netd n3 stop
for node in n2 n1; do upgrade $node; done
levels '5 5 3'
: >"$NETDIR/log/n3/netd.log"
cluster netd n3 start
wait_for "n3 logs the refusal" 20 logs_refusal n3
reports n1 10.77.0.3 true

step "that node can skip the release in between"
upgrade n3
levels '5 5 5'
reports n1 10.77.0.3 false
on n1 netctl service add idle --node n1 -- sleep 1d
on n1 netctl migrate redis-server n2

step "the cluster notices a downgrade"
upgrade n3 released
levels '5 5 4'

step "a node of release 0.4 cannot join"
on n3 netctl leave
switch n3 release-0.4
on n1 netctl token >"$TMP/token"
assert_fails 1 on n3 netctl join 10.77.0.1 --token-file - <"$TMP/token" 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "$REFUSAL"
count_end
