#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# Installs the bundle's three formats on Debian 12 with systemd, in one cluster with a node that has the Debian 13
# package. Each is upgraded while it serves a client, and is then removed.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
if [ -z "${SYSTEM-}" ]; then
	packages netssi
	make_packages bundle
	exec "$TEST_TOP/tests/system" bookworm "$0" "${DEBS[0]}" "$TEST_O"/bundle/netssi[-_]*
fi
tmpdir
layer rpm
export NETD=0 INIT=/usr/local/libexec/systemd-init STAGE=$TEST_O/net/$TEST_NAME.stage
install -D "$TEST_TOP/tests/net/support/harness/systemd-init" "$STAGE$INIT"

# The rpm database of a Debian system is empty, so the dependencies cannot be checked.
declare -A install=(
	[n1]='umask 077; tar -C /tmp -xf /share/*.tar.gz && /tmp/netssi-*/install'
	[n2]='dpkg --install /share/*bundle*.deb'
	[n3]='rpm --force-debian --nodeps --reinstall /share/*.rpm && rpm --nodeps -V netssi'
) remove=(
	[n1]='/usr/lib/netssi/setup/uninstall --purge'
	[n2]='dpkg --purge netssi'
	[n3]='NETSSI_PURGE=1 rpm --force-debian -e netssi'
)
booted() { wait_for "$1 has booted" 20 on "$1" systemctl -q is-active multi-user.target 2>/dev/null; }
files() { on "$1" find /usr /sys/fs/bpf /etc/systemd/system ! -type d -o -name '*netssi*' | sort; }
netd_pid() { on "$1" systemctl show -P MainPID netd; }
refuses()
{
	assert_fails 1 on "$1" sh -c "$2" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$3"
}

cluster_up 4
cp "$@" "$NETDIR/share"
cluster kill n4
BASE='' LAYER='' cluster start n4
booted n4
on n4 dpkg --install "/share/${1##*/}"
for node in n1 n2 n3; do
	step "$node: ${install[$node]}"
	booted $node
	on $node rm /etc/netssi/netd.conf
	on $node umount -l /etc/systemd/system # the test cluster keeps it in /var/lib/netssi, which a purge empties
	files $node >"$TMP/$node"
	on $node sh -c "${install[$node]}"
	assert_eq "$(on $node systemctl is-enabled netd)" enabled
	on $node setpriv --reuid nobody netctl --version
done

step "the installer does not overwrite a package"
refuses n2 "${install[n1]}" 'belongs to another installation'

step "each bundled file has a source version and a licence"
on n1 sh -ec 'cd /usr/share/doc/netssi; for file in /usr/lib/netssi/*.so* /usr/libexec/netssi/criu; do
	[ $file != /usr/lib/netssi/libnss_netssi.so.2 ] || continue
	set -- $(grep "^$file " SOURCES); [ $# = 3 ]; [ -s licenses/$2 ]; done'

cluster_vip 4
long_lease
step "the bundle's glibc finds a user through the host's NSS module"
on n1 sh -c 'mkdir /etc/userdb; echo "$0" >/etc/userdb/remote.user' '{"userName": "remote", "uid": 4321, "gid": 4321}'
assert_eq "$(on n1 ssi-run --user remote id -u)" 4321

on n4 ssi-run --detach --name server count-server 6379
wait_for "the port" 10 owner_is n1 n4
count_begin -i 20
on n1 sh -c 'echo /usr/lib/netssi/libold.so | tee /usr/lib/netssi/libold.so >>/usr/lib/netssi/setup/files'
for node in n1 n2 n3; do
	step "$node: upgrade under traffic; a removal is refused"
	on n4 netctl migrate server $node
	before=$(netd_pid $node)
	on $node sh -c "${install[$node]}"
	assert [ "$(netd_pid $node)" != "$before" ]
	wait_get $node vips 'all(.state == "up")' true 20
	refuses $node "${remove[$node]}" 'netctl leave'
	wait_get n4 apps '.[0] | "\(.node) \(.state)"' "$node running"
done
assert on n1 test ! -e /usr/lib/netssi/libold.so
on n4 netctl migrate server n4

for node in n1 n2 n3; do
	step "$node: ${remove[$node]}"
	on $node install -D /dev/null /var/lib/netssi-files/images/stored
	on $node sh -c "netctl leave && ${remove[$node]}"
	assert on $node test ! -e /var/lib/netssi-files
	files $node | comm -13 "$TMP/$node" - | lacks . || fail "files are left"
	assert_fails 1 on $node pgrep -x netd
	assert_empty on $node systemctl list-units --no-legend 'netssi*' 'netd*'
done

for node in n2 n3; do
	step "$node: a package takes over the tar archive's installation"
	on $node sh -c "${install[n1]}"
	on $node sh -c 'echo /usr/lib/netssi/libold.so | tee /usr/lib/netssi/libold.so >>/usr/lib/netssi/setup/files'
	on $node sh -c "${install[$node]}"
	refuses $node '/tmp/netssi-*/uninstall' 'not installed from the tar archive'
	on $node netctl init
	on $node netctl leave --force
	on $node sh -c "${remove[$node]/--purge/--remove}"
	files $node | comm -13 "$TMP/$node" - | lacks -v '\.wants/netd' || fail "files are left"
done

step "the purge of a removed package spares another installation, and the archive purges a removed one"
on n2 sh -c "${install[n1]}"
on n2 netctl init
keys=$(on n2 sh -c 'cksum $(find /etc/netssi -type f | sort)')
on n2 dpkg --purge netssi
assert_eq "$(on n2 sh -c 'cksum $(find /etc/netssi -type f | sort)')" "$keys"
assert_eq "$(on n2 systemctl is-enabled netd)" enabled
on n2 sh -ec 'netctl leave --force; /usr/lib/netssi/setup/uninstall; getent group netssi; /tmp/netssi-*/uninstall --purge'
assert_fails 2 on n2 getent group netssi
count_end
