#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a node can switch from `make install` to the Debian package while a client uses a server on
# it. The test installs the package, uninstalls the old files, restarts netd and migrates the server away
# and back.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/drop-ins/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
packages netssi
cluster_up 2
cluster_vip 2
tmpdir
cp "${DEBS[@]}" "$TEST_TOP/scripts/install" "$NETDIR/share"
grep -v :/usr/lib/modules/ "$TEST_O/manifest" >"$NETDIR/share/manifest"
service=/etc/systemd/system/redis-server.service.d/zz-netssi.conf

redis n1
wait_for "an answer" 5 answers
count_begin -i 2
add_drop_in n1 redis-server
on n1 grep -q 'ExecStart=!/usr/local/bin/ssi-run' $service

step "install the package alongside the existing installation"
on n1 sh -c 'dpkg --install --force-unsafe-io /share/netssi_*.deb'

step "make uninstall removes only files, and keeps those that the running supervisor needs"
on n1 sh -c 'cd /share && bash install uninstall manifest ""' | tee "$TMP/said"
on n1 test -x /usr/local/libexec/netssi/ssi-init || fail "the server's supervisor has lost its files"
on n1 grep -q 'ExecStart=!/usr/bin/ssi-run' $service
on n1 test ! -e /usr/local/bin/ssi-run
on n1 sh -c 'test -e /usr/lib/*/xtables/libxt_DIP.so' || fail "a file of the package was removed"
# The test cluster starts netd from this path.
on n1 ln -s /usr/sbin/netd /usr/local/sbin/netd
cluster netd n1 stop
cluster netd n1 start
wait_get n1 status '.[0].state' up 20
assert_eq "$(on n1 sh -c 'readlink /proc/$(pgrep -x netd)/exe')" /usr/sbin/netd

step "migrate away and back"
for node in n2 n1; do
	on n1 netctl migrate redis-server $node
	wait_get n1 apps '.[0] | "\(.node) \(.state)"' "$node running"
done
count_end

step "new applications use the package, and the remaining files can be removed"
on n1 netctl signal redis-server TERM
wait_for "the server has ended" 10 no_owner n1
on n1 sh -c 'cd /share && bash install uninstall manifest ""'
on n1 test ! -e /usr/local/libexec/netssi
redis n1
wait_for "an answer" 5 answers
