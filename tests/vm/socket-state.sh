#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Verifies that the socket state of tests/net/state/socket-state.sh also survives when ssi_core migrates the
# TCP connections, and that the TLS ULP blocks migration only once it has keys.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/socket_states.sh"
NETDIR=$TEST_O/vm
cp "$TEST_TOP/tests/net/support/socket_states.py" "$NETDIR/share/"
at_exit "rm -f '$NETDIR/share/socket_states.py'"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 10000

step "the state survives migrations by ssi_core"
sockets_start errors,unread,paths,options $VIP
for node in n2 n1; do
	on n1 netctl migrate sockets $node | tee /dev/stderr | has 'by ssi_core'
done
sockets_verify

step "a connection with the TLS ULP but without keys migrates"
on n1 modprobe tls
sockets_start tls
on n1 netctl migrate sockets n2 | tee /dev/stderr | has 'prepared for kernel TLS'
sockets_verify
