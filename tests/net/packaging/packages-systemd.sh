#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Tests package upgrades under systemd. While a client uses a server, both nodes switch from `make install`
# to the package and then upgrade the package. An enabled netssi-drain.service must not drain a node during
# the upgrade. Purging the package from a node that has left the cluster must leave nothing behind.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
. "$TEST_TOP/tests/net/support/systemd.sh"
packages netssi
systemd_up 2
cluster_vip 2
long_lease
tmpdir
share=$NETDIR/share
cp "${DEBS[@]}" "$TEST_TOP/scripts/install" "$share"
grep -v :/usr/lib/modules/ "$TEST_O/manifest" >"$share/manifest"

redis n1
wait_for "an answer" 20 answers
count_begin -i 20
on n1 systemctl -q enable --now netssi-drain

# Checks that the node runs the packaged netd and that the server is still on n1.
undisturbed()
{
	wait_get "$1" status '.[0].state' up 20
	assert_eq "$(on "$1" sh -c 'readlink /proc/$(systemctl show -P MainPID netd)/exe')" /usr/sbin/netd
	assert_eq "$(get n1 apps '.[0] | "\(.node) \(.state)"')" "n1 running"
}

for node in n1 n2; do
	step "$node: install the package and remove the files from make install"
	on $node sh -c 'dpkg --install --force-unsafe-io /share/netssi_*.deb && cd /share && bash install uninstall manifest ""'
	undisturbed $node
	assert_eq "$(on $node systemctl is-enabled netd)" enabled
	on $node getent group netssi
done
for node in n1 n2; do
	step "$node: upgrade the package"
	before=$(on $node systemctl show -P MainPID netd)
	on $node sh -c 'dpkg --install --force-unsafe-io /share/netssi_*.deb'
	undisturbed $node
	[ "$(on $node systemctl show -P MainPID netd)" != "$before" ] || fail "netd was not restarted"
done
assert_eq "$(on n1 systemctl is-active netssi-drain)" active
assert_eq "$(on n2 sh -c 'systemctl is-enabled netssi-drain; systemctl is-active netssi-drain' || :)" "disabled
active"
on n2 netctl migrate redis-server n2
wait_get n1 apps '.[0] | "\(.node) \(.state)"' "n2 running" 20

step "purging the package from a cluster member is refused"
assert_fails 1 on n1 dpkg --purge netssi 2>"$TMP/err"
grep -q 'netctl leave' "$TMP/err" || fail "the error does not suggest netctl leave: $(cat "$TMP/err")"
undisturbed_there() { assert_eq "$(get n2 apps '.[0] | "\(.node) \(.state)"')" "n2 running"; }
undisturbed_there

step "purging succeeds after the node has left the cluster"
on n1 netctl leave
on n1 dpkg --purge netssi
assert_empty on n1 sh -c 'find /etc/netssi /var/lib/netssi /run/netssi /sys/fs/bpf/netssi -mindepth 1 2>/dev/null; getent group netssi
	find /etc/systemd/system -name "netd*" -o -name "netssi*"'
undisturbed_there
count_end
