#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verifies that memory takes the agreed number of direct connections, that --bandwidth and the progress cover them, and
# that netd relays the memory if the target's CRIU cannot load the cipher. lane-faults.sh breaks single lanes.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
MEMORY_LANES=4 cluster_up 2
cluster_vip 2
long_lease
tmpdir
memory_begin memory 16 --
ask 'do' write

step "four lanes share the limit of --bandwidth, and netd counts their bytes"
lane_bytes() { lanes n1 -i | sed -n 's/.*bytes_acked:\([0-9]*\).*/\1/p' | jq -se "$1"; }
began=$(now_ms)
on n1 netctl migrate memory n2 --bandwidth 1MB/s >"$TMP/out" 2>&1 &
migration=$!
wait_for "pages on each lane" 60 lane_bytes 'length == 4 and min > 200000'
wait_get n2 moves '.[0] | .sent_bytes > 800000 and .left_bytes > 10000000 and .send_rate > 0' true 30
sent=$(lane_bytes add)
[ "$sent" -le $((($(now_ms) - began) * 1100)) ] || fail "$sent bytes were sent in $(($(now_ms) - began)) ms"

step "a cancel closes the lanes"
on n1 netctl cancel memory
assert_fails 1 wait $migration
for node in n1 n2; do wait_for "the end of the lanes" 20 prints_nothing lanes $node; done
wait_get n1 moves length 0 20

step "changing memory arrives intact"
migrate
streamed
assert_eq "$(result '"\(.memory_lanes) \(.verified)"')" "4 true"

step "the time left allows for compression"
on n1 ssi-run --detach --name text python3 -c 'import os, time
data = b"".join(os.urandom(256) * 16 for _ in range(16000)); open("/run/filled", "w").close(); time.sleep(1000)'
wait_for "the memory" 20 on n1 test -e /run/filled
on n1 netctl migrate text n2 --bandwidth 2MB/s >"$TMP/out" &
migration=$!
wait_get n1 moves '.[0] | .left_ms > 0 and .left_ms < 500 * .left_bytes / .send_rate' true 30
wait $migration
assert_match "$(cat "$TMP/out")" ', 4 lanes'

step "the lower number applies"
ask 'do' nothing
on n1 sed -i 's/^bulk_lanes.*/bulk_lanes = 1/' /etc/netssi/netd.conf
restart_netd n1
migrate
assert_eq "$(result .memory_lanes)" 1

step "without the cipher, netd relays the memory"
# shellcheck disable=SC2016
on n2 sh -c 'rm "$(dirname "$(command -v ssi-run)")/../libexec/netssi/ssi-cipher.so.1"'
migrate
streamed
assert_eq "$(result .memory_lanes)" null
assert_match "$(result .notes)" 'netd relayed the memory'

step "netd refuses a wrong number"
cluster netd n1 stop
for wrong in 0 9 44 many; do
	on n1 sed -i "s/^bulk_lanes.*/bulk_lanes = $wrong/" /etc/netssi/netd.conf
	assert_match "$(on n1 timeout 10 netd 2>&1 || :)" 'is not auto or a number from 1 to 8'
done
