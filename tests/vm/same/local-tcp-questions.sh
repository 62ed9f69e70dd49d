#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# nodes: 2
# Runs the TCP conformance checks of the `same` program under ssi-run: over the VIP, and on connections that
# were migrated with unread data.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
VIP6=fd77::100
tmpdir
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease
on n1 netctl vip add $VIP6/64
wait_get n1 vips length 2
same_share
at_exit "rm -f '$share/go'"

for address in $VIP $VIP6; do
	step "run the checks over $address"
	on n1 ssi-run --name asks --local-tcp plain /share/same ask $address
done

step "run the checks on migrated connections"
for way in plain auto; do
	rm -f "$share/go"
	on n1 ssi-run --detach --name $way --local-tcp $way /share/same later 127.0.0.1 /share/go
	wait_for "$way is connected" 60 log_has n2 $way ^connected
	on n1 netctl migrate $way n2
	before=$(calls n2)
	touch "$share/go"
	wait_for "the answers of $way" 200 log_has n2 $way ^done
	on n2 netctl logs $way | grep ^answer >"$TMP/$way"
	echo "$way: $(wc -l <"$TMP/$way") answers, $(($(calls n2) - before)) calls used the bypass"
done
assert more_calls n2 short $((before + 200))
assert test "$(wc -l <"$TMP/plain")" -ge 45
diff "$TMP/plain" "$TMP/auto"
