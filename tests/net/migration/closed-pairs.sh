#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A connection that the server has closed stays on the source of a migration. If its client connects again from the same
# port during the migration, the new connection must reach the server and stay open.
. "${TEST_TOP:?}/tests/net/support/reused_ports.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
FAULTS=/run/netssi/faults
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 60000 # netd waits at a fault point
cp "$TEST_TOP/tests/net/support/clients/reused_ports.py" "$NETDIR/share"
on n1 netctl vip add $VIP6/64
for node in n1 n2; do
	wait_get $node vips 'map(.state) | join(" ")' "up up" 20
	on $node mkdir $FAULTS
done
at_exit "on n1 rm -r $FAULTS; on n2 rm -r $FAULTS"

# Each of these takes NODE and a fault point.
stop_at() { on "$1" sh -c ": >$FAULTS/trace; touch $FAULTS/$2.wait"; }
arrives_at() { wait_for "the point $2" 30 on "$1" grep -qx "$2" $FAULTS/trace; }
continue_from() { on "$1" rm "$FAULTS/$2.wait"; }
migrate_until()
{
	stop_at "$@"
	on n3 netctl migrate "$app" n2 &
	migration=$!
	arrives_at "$@"
}

sockets_on_n1() { [ "$(on n1 ss -Htan state "$1" sport = :8000 dport = :20004 | wc -l)" = "$2" ]; }
holds() { same_value n1 "explain 10.77.0.250:20004 $VIP:8000" '.[0].nodes[] | select(.node == "n1").verdict' HOLD; }
connecting() { [ "$(on client ss -Htan state syn-sent state established sport = :20004 | wc -l)" = 2 ]; }

# The frozen listener would complete the handshake, and reset the connection at the end of the migration.
case_frozen()
{
	half_close orphan
	migrate_until n2 comparison
	half_close_end
	wait_for "the old connections have ended" 10 sockets_on_n1 time-wait 2
	hold_begin orphan
	wait_for "the new connections have replaced the old ones" 10 sockets_on_n1 time-wait 0
	continue_from n2 comparison
	wait $migration
	hold_connected
}

# The exception for the old connection would keep the packets of the new one on the source.
case_listed()
{
	half_close orphan
	migrate_until n1 closed-connections-listed
	half_close_end
	wait_for "the old connections have ended" 10 sockets_on_n1 time-wait 2
	hold orphan
	stop_at n2 comparison
	continue_from n1 closed-connections-listed
	arrives_at n2 comparison
	assert holds
	continue_from n2 comparison
	wait $migration
}

# On a busy node, packets wait between their release and the stack.
slow_delivery()
{
	on n1 sh -ec 'ip link add slow0 up type ifb
		tc qdisc add dev slow0 root tbf rate 20kbit burst 100 limit 100000
		tc qdisc replace dev eth0 clsact
		tc filter add dev eth0 ingress pref 77 protocol all u32 match ip protocol 6 0xff match ip dport 8000 0xffff \
			action mirred egress redirect dev slow0
		tc filter add dev eth0 ingress pref 77 protocol all u32 match ip6 protocol 6 0xff match ip6 dport 8000 0xffff \
			action mirred egress redirect dev slow0'
}

# The SYN is queued before the exception exists, behind the reset that ends the old socket after the rollback.
case_rollback()
{
	migrate_until n1 closed-connections-listed
	half_close orphan reset
	on n1 pkill -STOP -x ssi-run
	continue_from n1 closed-connections-listed
	wait_for "the hold" 10 holds
	half_close_end
	hold_begin orphan
	wait_for "the clients connect" 10 connecting
	on n2 touch $FAULTS/comparison
	slow_delivery
	on n1 pkill -CONT -x ssi-run
	! wait $migration || fail "the restore has not failed"
	on n1 tc filter del dev eth0 ingress pref 77 # packets from ifb bypass the dip module's ingress hook
	hold_connected
	on n1 ip link del slow0
}

# run_cases TITLE [SSI-RUN-OPTION...]
# The first clients connect while netd waits, so no exception of an earlier case may be left for netd to remove.
run_cases()
{
	local name
	for name in rollback frozen listed; do
		step "$1: $name"
		serve n1 "${@:2}"
		listeners 2
		app=$(get n1 apps '.[0].app')
		"case_$name"
		held n1
		on n1 netctl signal "$app" KILL
		listeners 0
		wait_get n1 apps length 0
	done
}

# New VIPs have no exceptions, and no sockets of earlier cases.
use_mode()
{
	local vip
	for vip in $VIP/24 $VIP6/64; do
		on n1 netctl vip del "${vip%/*}"
		on n1 netctl vip add "$vip" --mode "$1"
	done
	for node in n1 n2 n3; do wait_get $node vips 'map(.state) | join(" ")' "up up" 20; done
	[ "$1" = shared ] || for vip in $VIP $VIP6; do keep_director "$vip"; done
	wait_get n1 flows length 0
	on client ip neigh flush all
}

run_cases "a port with one owner"
full || exit 0
use_mode shared
run_cases "a load-balanced port" --share
use_mode shared
run_cases "a shared MAC"
use_mode front
run_cases "a load-balanced port behind a director" --share
