#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verifies that neither the dump nor the restore depends on hardware breakpoints. A profiler occupies all debug registers
# of CRIU's descendants on the target, and of the server on the source.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cp "$TEST_TOP/tests/net/support/state/debug_registers.py" "$NETDIR/share"
# shellcheck disable=SC2016 # expanded by the wrapper
gate_criu n2 false '[ ! -e /run/occupy ] || LD_PRELOAD= python3 /share/debug_registers.py $$ >>/run/occupy'
cluster_vip 2
long_lease
redis n1
wait_for "an answer" 5 answers
cli set kept value

step "the restore"
on n2 touch /run/occupy
on n1 netctl migrate redis-server n2
assert_match "$(on n2 cat /run/occupy)" occupied
on n2 rm /run/occupy

step "the dump"
assert_eq "$(on n2 python3 /share/debug_registers.py "$(on n2 pgrep -x redis-server)")" occupied
on n1 netctl migrate redis-server n1
assert_eq "$(cli get kept)" value

step "a checkpoint"
assert_eq "$(on n1 python3 /share/debug_registers.py "$(on n1 pgrep -x redis-server)")" occupied
on n1 netctl checkpoint redis-server /var/tmp/debug-registers --leave-running
assert_eq "$(cli get kept)" value
