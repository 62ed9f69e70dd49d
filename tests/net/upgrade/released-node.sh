#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies a rolling upgrade from the released version to the current package while a client uses a server
# started by the released ssi-run. At each stage, the server migrates in both directions between every pair
# of nodes.
. "${TEST_TOP:?}/tests/net/lib.sh"
export STAGE=$TEST_O/released/build/stage
[ -x "$STAGE/usr/local/sbin/netd" ] || skip "the git history, for the source of the released version"
. "$TEST_TOP/tests/net/support/packages.sh"
packages netssi
cluster_up
cluster_vip
tmpdir
cp "${DEBS[@]}" "$TEST_TOP/scripts/install" "$NETDIR/share"
grep -v :/usr/lib/modules/ "$TEST_O/manifest" >"$NETDIR/share/manifest"

redis n1
wait_for "an answer" 5 answers
cli setrange large 20000000 x # enough for the memory stream
cli bitop not large large
count_begin -i 2 -c 5
for node in n2 n3 n1; do
	step "$node: replace the make installation with the package"
	on $node sh -c 'dpkg --install --force-unsafe-io /share/netssi_*.deb && cd /share && bash install uninstall manifest ""'
	# The test cluster starts netd from this path.
	on $node ln -s /usr/sbin/netd /usr/local/sbin/netd
	cluster netd $node stop
	cluster netd $node start
	wait_get $node status '.[0].state' up 20 # the other nodes list it as up throughout, because its lease is valid
	for to in n2 n3 n1 n3 n2 n1; do
		on n1 netctl migrate redis-server $to
		wait_get n1 apps '.[0] | "\(.node) \(.state)"' "$to running"
	done
done
count_end
