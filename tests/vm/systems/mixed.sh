#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# Migrates a server between Linux 6.12 with Debian 13's CRIU and the modules, and Linux 6.1 with the bundle.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
. "$TEST_TOP/tests/vm/systems/backport.sh"
packages netssi
make_packages bundle
fetch_oldest_kernel
cp "${DEBS[0]}" "$VMDIR/share/n1.deb"
cp "$TEST_O"/bundle/*.deb "$VMDIR/share/n2.deb"
cluster kill n2
LAYER=$OLDEST cluster start n2
for node in n1 n2; do
	on $node sh -ec "systemctl -q disable --now netd; rm -r /usr/local/bin/* /usr/local/sbin/* /usr/local/libexec /usr/local/lib/systemd
		dpkg --install --force-unsafe-io /share/$node.deb"
done
SLOW=2 cluster_vip 2

redis n1
wait_for "an answer" 20 answers
on client sh -c 'cd /usr/local/bin; cat >count-client; chmod 755 count-client' <"$TEST_O/bin/count-client"
tmpdir
count_begin -i 1000 -c 40 -s 30000
session
id=$(in_session client id)
for node in n2 n1; do
	step "migrate to $node: $(on $node netctl version | xargs)"
	on n1 netctl migrate redis-server $node -j | tee -a /dev/stderr | jq -e '.[0].fast_sockets >= 32'
	assert_eq "$(in_session client id)" "$id" "the connection"
done
count_end
