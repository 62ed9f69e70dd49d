#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A server leaves sockets on a node, and its clients reuse those address pairs on another node. Verify that the old
# sockets neither block a migration back, nor lock out a client, nor hide the failure of the other node.
. "${TEST_TOP:?}/tests/net/support/reused_ports.sh"
LEASE_MS=4000 reuse_cluster shared
# Without timestamps, as on Windows, the kernel does not replace a time-wait socket with a restored one.
on client sysctl -qw net.ipv4.tcp_timestamps=0
time_wait_on() { [ "$(on "$1" ss -Htan state time-wait sport = :8000 | wc -l)" -ge "$2" ]; }

step "connections migrate to a node on which an earlier instance closed the same address pairs"
serve n1
listeners 2
leave time-wait n1
on n1 netctl signal web KILL
listeners 0
assert time_wait_on n1 8
serve n2
listeners 2
hold time-wait
on n1 netctl migrate web n1
held n2

step "a flow exception does not lock out its client if the kernel ignores resets in TIME_WAIT"
on n1 sysctl -qw net.ipv4.tcp_rfc1337=1
half_close orphan
on n1 netctl migrate web n2
wait_get n1 flows 'map(.client_port) | unique | join(" ")' "20004 20005 20006 20007"
half_close_end
leave orphan n2
on n1 sysctl -qw net.ipv4.tcp_rfc1337=0
on n1 netctl signal web KILL
listeners 0

step "an exception for a socket in TIME_WAIT ends when another backend runs on its node"
serve n3 --share
listeners 2
on n1 netctl migrate web@n3 n1
half_close close-wait
on n1 netctl migrate web@n3 n2
half_close_end
exceptions='map(select(.node == "n1" and .client_port >= 20016)) | length'
assert_eq "$(get n1 flows "$exceptions")" 8
serve n1 --share
wait_get n1 flows "$exceptions" 0
for name in web@n1 web@n3; do on n1 netctl signal "$name" KILL; done
listeners 0

step "the clients of a failed backend are reset although the other backend closed the same address pairs"
serve n1 --share
serve n3 --share
listeners 4
only n1 n3
leave time-wait n1
only n3 n1
hold time-wait
assert time_wait_on n1 8
cluster kill n3
held ConnectionResetError
