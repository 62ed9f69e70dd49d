#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies a rolling package upgrade while a client uses a server. The old package contains the released
# version with the current maintainer scripts. An application started after the upgrade must be able to
# migrate.
. "${TEST_TOP:?}/tests/net/lib.sh"
released=$TEST_O/released/build/stage/usr/local
[ -x "$released/sbin/netd" ] || skip "the git history, for the source of the released version"
. "$TEST_TOP/tests/net/support/packages.sh"
packages netssi
tmpdir

# Repack the current package with the released programs and systemd units.
pack_released()
{
	local root=$TMP/root unit
	dpkg-deb -R "${DEBS[0]}" "$root"
	rm -r "${root:?}"/usr/{bin,sbin,libexec}
	cp -a "$released"/{bin,sbin,libexec} "$root/usr"
	for unit in netd netssi-drain; do
		sed 's|/usr/local/|/usr/|g' "$released/lib/systemd/system/$unit.service" >"$root/usr/lib/systemd/system/$unit.service"
	done
	sed -i 's/^Version: .*/Version: 0.0.1/' "$root/DEBIAN/control"
	dpkg-deb --root-owner-group -b "$root" "$1"
}
install_on() { on "$1" dpkg --install --force-unsafe-io "/share/$2.deb"; }

packaged_stage
NETD=0 cluster_up
pack_released "$NETDIR/share/released.deb"
cp "${DEBS[0]}" "$NETDIR/share/new.deb"
for node in n1 n2 n3; do
	install_on $node released
	cluster netd $node start
done
cluster_vip
redis n1
wait_for "an answer" 5 answers
count_begin -i 2 -c 5

for node in n1 n2 n3; do
	step "$node: upgrade to the current package"
	install_on $node new
	cluster netd $node stop
	cluster netd $node start
	wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20
	wait_get $node apps '.[0] | "\(.node) \(.state)"' 'n1 running'
done
count_end

step "an application started by the current version migrates"
on n1 netctl signal redis-server TERM
wait_for "the server has ended" 10 no_owner n1
redis n1
wait_for "an answer" 5 answers
count_begin -i 2
for node in n2 n3 n1; do
	on n1 netctl migrate redis-server $node
	wait_get n1 apps '.[0] | "\(.node) \(.state)"' "$node running"
done
count_end
