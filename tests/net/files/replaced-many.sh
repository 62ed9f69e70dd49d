#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# Verifies that hundreds of identical applications can leave an upgraded node. Their executable must be
# stored only once per node, and the last migration must not be much slower than the first. Set APPS=1000
# for a larger run.
. "${TEST_TOP:?}/tests/net/lib.sh"
: "${APPS:=200}"
cluster_up
cluster_vip
tmpdir

# Replace the file by rename, as a package upgrade does. Appended bytes do no harm.
upgrade() { on n1 sh -c 'cp -p /usr/bin/sleep /usr/bin/new && echo $$ >>/usr/bin/new && mv /usr/bin/new /usr/bin/sleep'; }

step "start $APPS applications on n1 from an executable that no other node has, then replace it"
upgrade
on n1 sh -c 'for i in $(seq "$1"); do ssi-run --detach --name "many$i" sleep 100000 || exit; done' - "$APPS" >"$TMP/out"
upgrade

step "drain n1"
on n2 netctl drain n1 -j >"$TMP/drain"
assert_eq "$(jq '.[0].moved | length' "$TMP/drain")" "$APPS" "how many moved"
assert_eq "$(get n2 apps 'map(select(.state == "running" and .node != "n1")) | length')" "$APPS" "how many run elsewhere"
for n in n2 n3; do
	assert_eq "$(on $n find /var/lib/netssi-files -type f -name sleep | wc -l)" 1 "files for all of them on $n"
done

# Compare the median of each quarter, because other load on the machine disturbs individual migrations.
quarters=$(jq '.[0].moved | map(.total_ms) | (length / 4 | floor) as $n | [range(4) as $q | .[$q * $n:($q + 1) * $n] | sort | .[$n / 2 | floor] | floor]' -c "$TMP/drain")
echo "milliseconds for one of them, by quarters: $quarters"
jq -e '.[3] < 2 * .[0]' <<<"$quarters" >"$TMP/out" || fail "migrations get slower: $quarters ms"
