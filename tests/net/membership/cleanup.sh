#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that `netd --cleanup` removes all kernel state that netd created, and nothing else.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up

# Print all kernel state that netd may have changed on node $1.
kernel()
{
	on "$1" sh -c 'ip rule; ip -6 rule; ip addr show dev eth0 | grep inet; ip -N -6 route show table all; ip -N route show table all | sort; ip neigh show nud permanent; bridge fdb show dev eth0 | sort
		ip -o link | sed "s/^[0-9]*: //" | sort; tc filter show dev eth0 ingress; tc filter show dev eth0 egress
		ls /sys/fs/bpf; nft list tables; find /sys/fs/cgroup -name "ssi*"; ls /run/netssi/undo 2>/dev/null
		cat /proc/sys/net/ipv4/conf/eth0/accept_local' | sed 's/ qdisc .*//'
}

on n2 nft add table inet other
on n2 ip neigh add 10.77.0.77 lladdr 02:00:00:00:00:77 dev eth0
before=$(kernel n2)
cluster_vip
on n1 netctl vip add fd77::100/64
redis n2
wait_for "an answer" 5 answers
kernel n2 | has fd77::100
kernel n2 | has ssi-redis-server || fail "nothing to clean up?"

step "cleanup is refused while netd runs"
assert_fails 1 on n2 netd --cleanup 2>"$TEST_O/net/err"
assert_match "$(cat "$TEST_O/net/err")" 'netd is running on this machine; .*systemctl stop netd'
answers || fail "the refusal touched something"

step "cleanup keeps and reports the cgroup of a running application"
cluster netd n2 kill
assert_fails 1 on n2 netd --cleanup 2>"$TEST_O/net/err"
assert_match "$(cat "$TEST_O/net/err")" 'ssi-redis-server.scope is still in use'
on n2 pkill -KILL -x ssi-run

step "after the application exits, cleanup removes everything"
wait_for "the server is gone" 5 process_is_gone n2 -x redis-server
on n2 netd --cleanup
on n2 netd --cleanup | has 'no netssi state is left'
assert_eq "$(kernel n2)" "$before" "kernel state"
rm -f "$TEST_O/net/err"

step "the cgroup of a killed supervisor is removed"
on n1 ssi-run --detach --name other sleep 1000
on n1 pkill -KILL -x ssi-run
no_scope() { prints_nothing on n1 find /sys/fs/cgroup -name 'ssi-other*'; }
wait_for "the cgroup is removed" 5 no_scope
