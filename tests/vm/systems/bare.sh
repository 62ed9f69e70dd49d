#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 0
# Verifies that the netssi packages are sufficient on a minimal Debian 13. They are installed offline with
# apt, DKMS builds the module, and a server is migrated between three guests that boot this installation.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
tmpdir
others=(systemd-sysv procps redis-server)
packages netssi netssi-dkms
bare bare-guest "${others[@]}"
step "install the packages with apt and build the module with DKMS"
install_bare "${DEBS[@]}" linux-headers-amd64 "${others[@]}"
# Move the kernel to where the guests boot it from. Disable the redis unit, because the test starts redis
# under ssi-run.
mv "$LAYER"/boot/vmlinuz-* "$(echo "$LAYER"/usr/lib/modules/*)/vmlinuz"
rm "$LAYER/etc/systemd/system/multi-user.target.wants/redis-server.service"

step "boot three guests from the installation and migrate a server"
export STAGE=$TEST_O/layer/$TEST_NAME.stage
at_exit "cluster down; rm -rf '$STAGE'"
install -D "$TEST_O/bin/count-client" "$STAGE/usr/local/bin/count-client"
BASE=$BARE cluster up --nodes 3 --owner $$
cluster_vip 3
redis n1
wait_for "an answer" 20 answers
count_begin
for node in n2 n3; do
	on n1 netctl migrate redis-server $node
done
count_end
for node in n1 n2 n3; do
	on $node netctl check
	wait_get $node status '.[0].datapath.hold' ssi_core 20
done
cluster check
