#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# COMPAT(0.6): verifies that `make install` and the package change nothing on a node of release 0.6 while it has an older
# supervisor or a standby, or relays, and that the steps in the message let the upgrade proceed.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
start_with_release released
packages netssi
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# The nodes cannot see the build, so they get a source tree with one program to install.
src=$NETDIR/share/src
mkdir -p "$src"
(cd "$TEST_TOP" && cp --parents scripts/install packaging/debian/netssi.preinst "$src")
cp "$TEST_O/bin/netctl" "${DEBS[0]}" "$src"
echo 0755:netctl:/usr/local/bin/netctl >"$src/manifest"
make_install=(sh -c 'cd /share/src && scripts/install install manifest ""')
is_upgraded() { on "$1" cmp -s /share/src/netctl /usr/local/bin/netctl; }
check() { on "$1" sh /share/src/packaging/debian/netssi.preinst upgrade; }

# refused_on NODE REGEX
refused_on()
{
	assert_command 1 "$2.*nothing was changed" "$1" "${make_install[@]}"
	assert_fails 1 is_upgraded "$1"
	assert_command 1 "$2.*nothing was changed" "$1" sh -c 'dpkg --install --force-unsafe-io /share/src/netssi_*.deb'
	assert on "$1" test ! -e /usr/sbin/netd
}

# as_older PROGRAM NAME COMMAND...: while COMMAND runs, n1's PROGRAM lacks a message name that release 0.6 has added.
# The file is then replaced, as by the upgrade to 0.6.
as_older()
{
	local path=/usr/local/bin/$1
	on n1 sh -ec 'cp $0 $0.real; sed -i "s/$1/${1%?}_/g" $0' "$path" "$2"
	"${@:3}"
	on n1 mv "$path.real" "$path"
}

step "the programs of release 0.6 pass"
on n1 ssi-run --detach --name plain sh -c 'sleep 1d' --standby
on n1 netctl service add kept -- sleep 1d
assert_empty check n1

step "an older supervisor is named until a migration has replaced it"
as_older ssi-run options_release redis n1
wait_for "an answer" 5 answers
cli set key value
refused_on n1 'older than release 0.6:.  redis-server \(ssi-run, PID [0-9]+\).netssi: [^:]*netctl exec all --rolling'
assert_empty check n2
for node in n2 n1; do on n1 netctl migrate redis-server $node; done
wait_for "the check passes" 10 check n1

step "a node that relays names the migration that ends it"
on n1 setsid -f socat unix-listen:/run/echo pipe </dev/null &>/dev/null
wait_for "the socket" 5 on n1 test -S /run/echo
on n1 netctl migrate plain n2
refused_on n1 '  netctl migrate plain n1.netssi: '
on n1 netctl migrate plain n1
wait_for "the check passes" 10 check n1

step "standbys are named on every node, and those that wait also without netd"
for node in n1 n2; do on $node ssi-run --detach --standby --name pair sleep 1d; done
refused_on n1 'removed:.  pair on n1.  pair on n2.netssi: [^:]*netctl service add'
cluster netd n2 stop
refused_on n2 '  pair on this node'
cluster netd n2 start
wait_get n2 status '.[0].state' up 20
on n2 pkill -f '^ssi-run --detach --standby'
wait_get n2 'apps pair --standbys' length 1
refused_on n2 'removed:.  pair on n1.netssi'
on n1 netctl signal pair TERM
wait_for "the check passes" 10 check n2

step "a unit with --standby counts only while it is enabled"
on n1 sh -ec 'cd /etc/systemd/system; mkdir redis-server.service.d
	netctl unit redis-server --standby >redis-server.service.d/zz-netssi.conf; systemctl -q enable redis-server'
refused_on n1 '  redis-server.service \(/etc/systemd/system/redis-server.service.d/zz-netssi.conf\).netssi: [^:]*--unit'
on n1 systemctl -q disable redis-server
assert_empty check n1
on n1 sh -ec 'netctl unit redis-server >/etc/systemd/system/redis-server.service.d/zz-netssi.conf; systemctl -q enable redis-server'

step "the upgrade proceeds, and the current programs pass too"
on n1 "${make_install[@]}"
assert is_upgraded n1
upgrade n1
on n1 ssi-run --detach --name new sleep 1d
assert_empty check n1
assert_eq "$(cli get key)" value
