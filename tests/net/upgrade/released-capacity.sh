#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# In a cluster with the previous release, the target's memory is counted in both directions, also for a supervisor of release 0.4.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.4
cluster_up 2
cluster_vip 2
long_lease
tmpdir
for node in n1 n2; do own_meminfo $node; done
available() { printf '%s %9d kB\n' MemTotal: $((8 << 20)) MemAvailable: $(($2 << 10)) SwapFree: 0 | on "$1" sh -c 'cat 1<>/run/meminfo'; }
is_ready() { on n1 netctl logs app | has ready; }
failure() { if on n1 netctl "$@" 2>&1; then fail "netctl $* has succeeded"; fi; }

on n1 ssi-run --detach --name app python3 -Suc 'import os, time; m = os.urandom(1 << 20) * 80; print("ready"); time.sleep(1e6)'
wait_for "the memory" 30 is_ready
upgrade_to_previous release-0.4 n1 n2
upgrade n1

step "an older target checks the need that the source estimates for a supervisor of release 0.4"
available n2 50
assert_match "$(failure migrate app n2)" 'n2: the application needs [0-9]+ MB.*only 50 MB'
available n2 200
on n1 netctl migrate app n2

step "the target ends the migration from an older source"
available n1 200
on n1 netctl migrate app n1 --bandwidth 200K >"$TMP/out" 2>&1 &
wait_for "pre-copy" 30 on n1 pgrep -x criu
available n1 10
if wait $!; then fail "the migration has succeeded"; fi
assert_match "$(<"$TMP/out")" 'still running on the source node'
cluster log n1 | has 'memory is running out'
available n1 200
on n1 netctl migrate app n1
