#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Tests cluster membership with the shipped systemd unit on the Debian 13 kernel: nodes join over TIPC,
# systemd restarts a crashed netd, and a rebooted node rejoins.
CLUSTER=$TEST_TOP/tests/vm/cluster
BEARER=eth0
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up

step "netd.service is active before a cluster exists"
for n in n1 n2 n3; do
	assert_eq "$(on $n systemctl is-active netd)" active "netd.service on $n"
	assert_fails 4 on $n netctl status 2>/dev/null
done

step "init and join over TIPC"
cluster_form
assert_eq "$(get n2 nodes '[.[].transport] | unique | join(" ")')" tipc
on n2 tipc link list

step "systemd restarts a crashed netd, and the node keeps its incarnation"
on n1 netctl set lease_ms 8000 # netd starts slowly under emulation
incarnation=$(get n1 nodes '.[] | select(.node == "n2").incarnation')
# netd holds the cluster key in memory, so it must not dump core under settings that make other processes do
# so.
assert_eq "$(on n2 systemctl show -P LimitCORE netd)" 0
on n2 sysctl -qw kernel.core_pattern=/run/core.%e
# Wait for the exec of sleep. Before that, the core file would be named after the shell.
on n2 sh -c 'ulimit -c unlimited; sleep 1000 & until grep -qx sleep /proc/$!/comm; do :; done; kill -ABRT $!; wait' || :
pid_of_netd() { on n2 systemctl show -P MainPID netd; }
before=$(pid_of_netd)
on n2 prlimit --pid "$before" --core=unlimited
on n2 systemctl kill -s ABRT netd
started_again() { local now; now=$(pid_of_netd) && [ "$now" != "$before" ] && [ "$now" != 0 ]; }
wait_for "systemd starts netd again" 20 started_again
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3 20
assert_eq "$(get n1 nodes '.[] | select(.node == "n2").incarnation')" "$incarnation"
assert_eq "$(on n2 sh -c 'echo /run/core.*')" /run/core.sleep "core files"

on n1 netctl set lease_ms 2000
step "power cut and reboot"
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3").state' dead 15
cluster start n3
wait_get n1 nodes '.[] | select(.node == "n3").state' up 60
assert_eq "$(on n3 systemctl --failed --plain --no-legend)" "" "failed units on n3"

step "after netd is stopped, --cleanup removes all of its kernel state"
kernel()
{
	on n3 sh -c 'ip rule; ip -N route show table all | sort; ip neigh show nud permanent; bridge fdb show dev eth0 | sort
		ls /sys/fs/bpf; find /sys/fs/cgroup -name "ssi-*"; nft list tables; tipc bearer list; lsmod | grep -c "^ssi_core"
		cat /proc/sys/net/ipv4/conf/eth0/accept_local; ip -o link | grep -c ssi-hold' || :
}
on n1 netctl vip add $VIP/24
on n3 ssi-run --detach --name nap sleep 1000
wait_get n3 vips '[.[0].nodes[] | .state] | unique | join(" ")' up
assert_match "$(kernel)" 'lookup 7946'
assert_fails 1 on n3 netd --cleanup 2>/dev/null
on n3 netctl signal nap KILL
wait_get n3 apps length 0
on n3 systemctl stop netd
on n3 netd --cleanup
helpers_gone() { [ -z "$(on n3 find /sys/fs/cgroup -name 'ssi-keeper-*')" ]; }
wait_for "systemd removes the scopes of the helpers" 10 helpers_gone
kernel | tee -a /dev/stderr | grep -E '7946|netssi|ssi-|proto 77|eth:eth0' && fail "netd --cleanup left the state shown above"
assert_eq "$(on n3 sh -c 'lsmod | grep -c "^ssi_core" || :')" 0 "modules"
assert_eq "$(on n3 ip -o link show ssi-hold 2>/dev/null)" "" "hold device"
assert_eq "$(on n3 cat /proc/sys/net/ipv4/conf/eth0/accept_local)" 0 accept_local
