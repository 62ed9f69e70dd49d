#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Verifies that the socket state of tests/net/state/socket-state.sh also survives when ssi_core migrates the
# TCP connections, and that the TLS ULP blocks migration only once it has keys.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/socket_states.sh"
NETDIR=$VMDIR
cp "$TEST_TOP/tests/net/support/socket_states.py" "$NETDIR/share/"
at_exit "rm -f '$NETDIR/share/socket_states.py'"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 10000

step "the state survives a migration by ssi_core"
sockets_start errors,paths,options $VIP
assert_match "$(on n1 netctl migrate sockets n2)" 'by ssi_core'
sockets_verify

# The module declines both the ULP and file descriptors in flight.
step "a connection with a TLS ULP without keys, and unread UNIX data, are migrated by CRIU"
on n1 modprobe tls
sockets_start tls,unread
assert_match "$(on n1 netctl migrate sockets n2 2>&1)" 'prepared for kernel TLS'
sockets_verify
