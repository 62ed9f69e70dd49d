#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A server keeps the empty directory of its sockets when another application's proxy sockets are removed.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 ssi-run --detach --name server sh -c 'mkdir -p /run/server/pool; socat UNIX-LISTEN:/run/server/pool/a,fork PIPE; exec sleep 1d'
wait_for "the socket" 10 on n1 test -S /run/server/pool/a
on n1 ssi-run --detach --name neighbour sleep 1d
on n1 netctl migrate server n2
on n1 netctl migrate neighbour n2

step "the socket and the neighbour end"
on n2 rm /run/server/pool/a
on n1 netctl migrate neighbour n1
on n2 netctl streams # ssi-streams has then handled the departure
assert on n2 test -d /run/server/pool
