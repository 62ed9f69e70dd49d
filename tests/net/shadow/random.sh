#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# OpenSSL and getrandom() repeat no value after a takeover or the restore of a checkpoint, and nothing else changes.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
LEASE_MS=5000
tmpdir
cluster_up
for node in n1 n2 n3; do # unlike later versions, CRIU 4.1 copies droppable memory; it cannot dump sockets on new kernels
	on $node sed -i '/^criu = /d' /etc/netssi/netd.conf
	cluster netd $node stop
	cluster netd $node start
done
cluster_form
cp "$TEST_TOP/tests/net/support/state/tokens.py" "$NETDIR/share"

answered() { [ "$(cat "$NETDIR"/share/answer.? | grep -c ^facts)" = 6 ]; } 2>/dev/null
issue()
{
	rm "$NETDIR"/share/answer.?
	on "$(app_node n1 login)" pkill -USR1 -f '^python3 /share/tokens.py'
	wait_for "the answers" 20 answered
	cat "$NETDIR"/share/answer.? >"$TMP/now"
	: "${facts:=$(grep ^facts "$TMP/now")}"
	assert_eq "$(grep ^facts "$TMP/now")" "$facts"
	grep ^token "$TMP/now" >>"$TMP/issued"
	sort "$TMP/issued" | uniq -d | lacks ^token
}

on n1 netctl service add login --node n1 -- python3 /share/tokens.py
wait_for "the start" 20 answered
issue

step "each restore of a checkpoint has its own values"
on n1 netctl checkpoint login /var/lib/login --leave-running
for _ in 1 2; do
	issue
	on n1 netctl service stop login
	on n1 netctl restore /var/lib/login --service
done
issue

step "the restored processes migrate, also as workers"
assert_eq "$(get n1 'migrate login n2' '.[0].workers.forked')" 4
issue

step "a takeover changes the values again"
on n1 netctl service set login --shadow 1h
shadow_usable n1 login
issue
cluster kill n2
wait_get n1 'apps login' '.[0] | .node != "n2" and .state == "running"' true 30
issue
