#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Runs the socket call checks of tests/net/ports/socket-calls.sh in synchronous mode. listen() and bind() block until
# the cluster has decided the port claim, so no result depends on a race.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/support/calls.sh"
tmpdir
cluster_up
share=$VMDIR/share
cp "$TEST_O/bin/socket-calls" "$share/"
at_exit "rm -f '$share/socket-calls'"
cluster_vip
on n1 netctl vip add $VIP6/64
on n1 netctl set lease_ms 60000
for node in n1 n2; do
	wait_get $node status '.[0].datapath.listen' synchronous 20
done
calls_compare synchronous /share/socket-calls
for node in n1 n2; do
	on $node journalctl -u netd | lacks 'closing the socket of' || fail "netd on $node closed an application's socket"
done
