#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The history has the commands that were still running when their node left the cluster.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 5
gate_criu n1 "$IN_DUMP"
cluster_vip 5
long_lease
has_event() { wait_get n1 history "map(select(.event == \"$1\" and .node == \"$2\")) | length" 1 3; }

step "a checkpoint of an application on another node"
on n1 ssi-run --detach --name app sleep 1d
on n1 touch /run/shut
on n5 netctl checkpoint app /var/tmp/app --leave-running &
command=$!
wait_for "the dump" 10 on n1 test -e /run/at-gate
on n5 netctl leave &
has_event 'leave requested' n5
on n1 rm /run/shut
wait $command
wait $!
has_event checkpoint n5

step "a key rotation that waits for a stalled node"
on n3 pkill -STOP -x netd
on n4 netctl key rotate &
has_new_key() { cluster log n4 | has 'the cluster key is now number 3'; }
wait_for "the new key" 5 has_new_key
on n4 netctl leave --force
on n3 pkill -CONT -x netd
has_event 'key rotate' n4
