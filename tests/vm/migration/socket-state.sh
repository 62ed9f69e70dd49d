#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# reuses: pair
# Verifies that the socket state of tests/net/connections/socket-state.sh also survives when ssi_core migrates the
# TCP connections, and that the TLS ULP blocks migration only once it has keys.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
. "$TEST_TOP/tests/net/support/socket_states.sh"
reuse_cluster 2
cp "$TEST_TOP/tests/net/support/state/socket_states.py" "$NETDIR/share/"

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
