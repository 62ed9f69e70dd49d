#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# alone: four emulated guests miss the deadlines of a migration if other tests take their CPUs
# Runs the demo, which verifies each of its steps, on the running guests. Then tests simultaneous listen()
# calls on the two nodes that the demo leaves running.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
VM=1 REUSE=1 BRIEF=$(by_size 1 0 0) "$TEST_TOP/tests/demo/run"
mapfile -t nodes < <(get n3 nodes '.[] | select(.state == "up").node')
assert_eq "${#nodes[@]}" 2 "running nodes"

# listen() itself must report the result, and no socket may be closed by netd afterwards. listen.sh has more cases.
step "two nodes listen on the same port simultaneously: one succeeds, the other gets EADDRINUSE"
cp "$TEST_O/bin/listen-try" "$VMDIR/share/"
at_exit 'rm -f "$VMDIR/share/listen-try"'
for node in "${nodes[@]}"; do
	wait_get "$node" status '.[0].datapath.listen' synchronous
done
at=$(($(now_ms) + 4000))
for node in "${nodes[@]}"; do
	on "$node" ssi-run --name "try-$node" -- /share/listen-try -t $at -l 600 7000 >"$TMP/$node" 2>&1 </dev/null &
done
tried() { [ "$(cat "$TMP"/n[123] | grep -c '^7000 ')" = 2 ]; }
wait_for "both have tried" 20 tried
for node in "${nodes[@]}"; do
	on "$node" pkill -TERM -x listen-try
done
wait
cat "$TMP"/n[123]
assert_eq "$(grep -hv '^ssi-run: warning: address in use' "$TMP"/n[123] | cut -d' ' -f1,2 | sort | paste -sd,)" \
	"7000 EADDRINUSE,7000 ok,lost 0,lost 0"
