#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# A rollback after the switchover loses no datagram on a load-balanced port or in director mode. With both at once, the
# error names the possible loss. The server visits every node, so the director is the source, the target and neither.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
parts balanced director both
cluster_up
cluster_form 3
long_lease
tmpdir

FAULTS=/run/netssi/faults
cp "$TEST_O/bin/count-udp" "$NETDIR/share/"

roll_back_and_migrate()
{
	step "$part: the restore fails on $1"
	: >"$TMP/replies"
	on client /share/count-udp -i 10 $VIP 7000 >"$TMP/replies" &
	wait_for "the first reply" 20 test -s "$TMP/replies"
	on "$1" sh -c "mkdir -p $FAULTS && touch $FAULTS/mounts"
	! on n1 netctl migrate "$app" "$1" >"$TMP/out" 2>&1 || fail "netctl has succeeded"
	assert_match "$(<"$TMP/out")" "still running on the source node.*the step 'mounts' fail"
	on n1 netctl migrate "$app" "$1"
	on client pkill -x count-udp
	wait $! || [ "$part" = both ] || fail "$(tail -n 1 "$TMP/replies")"
	tail -n 1 "$TMP/replies"
	if [ "$part" = both ]; then has 'may be lost'; else lacks 'may be lost'; fi <"$TMP/out"
}

for part in "${PARTS[@]}"; do
	mode=front options=(--share)
	[ "$part" != balanced ] || mode=shared
	[ "$part" != director ] || options=()
	on n1 netctl vip add $VIP/24 --mode $mode
	for node in n1 n2 n3; do wait_get $node vips '.[0].state' up 20; done
	[ $mode = shared ] || keep_director
	on n1 ssi-run --detach "${options[@]}" --name echo /share/count-udp -l $VIP 7000
	for node in n1 n2 n3; do wait_get $node 'ports :7000' length 1 20; done
	app=$(get n1 apps '.[0].app')
	for node in n2 n3 n1; do roll_back_and_migrate $node; done
	on n1 netctl signal "$app" KILL
	wait_get n1 apps length 0 20
	on n1 netctl vip del $VIP
done
