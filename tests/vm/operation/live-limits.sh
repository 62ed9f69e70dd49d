#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# reuses: pair
# Changes the cgroup limits of a running service. The namespaces of the other tests may lack the controllers.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
limits() { on "$1" cat /sys/fs/cgroup/ssi.slice/ssi-db.scope/{memory,cpu}.max | xargs; }

on n1 netctl service add db --node n1 --memory-max 64M -- sleep 1d
before=$(get n1 'apps db' '.[0].pid')
on n1 netctl service set db --memory-max 128M --cpu-max 50%
assert_eq "$(limits n1) $(get n1 'apps db' '.[0].pid')" "$((128 << 20)) 50000 100000 $before"
on n1 netctl migrate db n2
assert_eq "$(limits n2)" "$((128 << 20)) 50000 100000"
on n1 netctl service set db --unset memory-max
assert_eq "$(limits n2)" 'max 50000 100000'
on n1 netctl enter db -- dd if=/dev/zero of=/dev/shm/large bs=1M count=32 </dev/null
before=$(get n1 'apps db' '.[0].pid')
assert_fails 1 on n1 netctl service set db --memory-max 16M
assert_eq "$(limits n2) $(get n1 'apps db' '.[0].pid')" "max 50000 100000 $before"
on n1 netctl service del db
