#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that `netctl leave` returns only when the machine is free, and what a removal and a purge delete and keep. All
# package formats and `make uninstall` run the same postrm, so this test needs no package.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
for file in scripts/install packaging/debian/netssi.{prerm,postrm}; do
	add_file /src/$file 755 <"$TEST_TOP/$file"
done
grep -v :/usr/lib/modules/ "$TEST_O/manifest" | add_file /src/manifest
for unit in one two; do
	printf '[Service]\nExecStart=/bin/sleep 1d\nExecStop=/bin/touch /run/stopped\n' | add_file /usr/lib/systemd/system/$unit.service
done
# Prints the processes, proxy units and BPF objects that a cluster member has.
add_file /usr/local/bin/remains 755 <<'END'
#!/bin/sh
readlink /proc/[0-9]*/exe | grep -E '/ssi-(fence|streams|init)$'
ls -d /etc/systemd/system/*.service.d /lib/lsb/init-functions.d/30-netssi /sys/fs/bpf/netssi 2>/dev/null
systemctl is-active one two | grep -vx inactive
exit 0
END
systemd_cluster 4
on n4 mkdir -p /lib/lsb/init-functions.d
for unit in one two; do
	on n1 netctl service add $unit --unit $unit --nodes n1
	for node in n2 n3 n4; do
		wait_for "the proxy on $node" 10 is_proxy $node $unit
	done
done

step "the package can be removed as soon as drain and leave have returned"
on n2 ssi-run --name job sleep 1d 2>/dev/null &
wait_get n1 'apps job' '.[0].state' running
assert_match "$(on n2 remains)" 'ssi-fence.*one\.service\.d.*bpf/netssi'
assert_empty on n2 sh -ec '{ netctl drain; netctl leave; } >&2; remains'
on n2 sh -ec 'systemctl stop netd; /src/packaging/debian/netssi.prerm remove'

step "make uninstall changes nothing while an application runs, and works at once after a forced leave"
on n3 ssi-run --detach --name stubborn sh -c 'trap "" TERM; sleep 1d'
assert_fails 1 on n3 /src/scripts/install uninstall /src/manifest '' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'nothing was uninstalled: .*netctl leave'
assert_eq "$(on n3 systemctl is-active netd)" active
assert_empty on n3 sh -ec 'netctl leave --force >&2; remains'
on n3 /src/scripts/install uninstall /src/manifest '' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'keeping /var/lib/netssi until a purge'
assert_empty on n3 systemctl list-units --no-legend 'netssi*' 'netd*'

step "a purge with the wrong prefix spares the running node, and a refused removal names the process"
on n4 sh -c 'sed "s|:/|:/opt/wrong/|" /src/manifest >/src/wrong'
assert_fails 1 on n4 /src/scripts/install purge /src/wrong '' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'nothing was purged'
assert_fails 1 on n3 sh -c 'cp /bin/sleep /tmp/ssi-run; /tmp/ssi-run 1d & echo $! >&2
	until [ /proc/$!/exe -ef /tmp/ssi-run ]; do :; done
	/src/packaging/debian/netssi.prerm remove; rc=$?; kill $!; exit $rc' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "end these processes: $(head -n 1 "$TMP/err")\$"

step "the removal from a member keeps its units blocked"
on n4 /src/scripts/install uninstall /src/manifest ''
assert is_blocked n4 one
assert on n4 test -e /lib/lsb/init-functions.d/30-netssi

step "a purge deletes what netssi has stored, and keeps and names the operator's data"
on n4 sh -ec 'cd /var/lib; mkdir -p netssi-files/images netssi-volumes/db.1 "netssi-files/a [b]" /srv/own /run/netssi/images
	touch netssi-files/images/name netssi-volumes/db.1/data /srv/own/file
	ln -s /srv/own netssi-files/link
	mount --bind /srv/own "netssi-files/a [b]"
	mount -t tmpfs netssi /run/netssi/images'
on n4 /src/scripts/install purge /src/manifest '' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'keeping /var/lib/netssi-files/a \[b\], .*copies of volumes in /var/lib/netssi-volumes'
assert_eq "$(on n4 find /etc /run /var/lib /srv/own ! -type d '(' -path '*/netssi*' -o -path '/srv/*' ')' | sort)" '/srv/own/file
/var/lib/netssi-files/a [b]/file
/var/lib/netssi-volumes/db.1/data'
assert_empty on n4 remains
assert on n4 test ! -e /run/netssi -a ! -e /run/stopped

step "a second purge deletes the directories that have become empty"
on n4 sh -ec 'cd /var/lib; umount netssi-files/a*; rm -r netssi-volumes/db.1; /src/packaging/debian/netssi.postrm purge'
assert_empty on n4 find /var/lib -maxdepth 1 -name 'netssi-*'

step "a purge keeps the volumes if their directory leads into a directory that it deletes"
on n4 sh -ec 'cd /var/lib; mkdir -p netssi-files/volumes/db.1; touch netssi-files/volumes/db.1/data netssi-files/stored
	ln -s netssi-files/volumes netssi-volumes; /src/packaging/debian/netssi.postrm purge'
assert_eq "$(on n4 find /var/lib/netssi-files -type f)" /var/lib/netssi-files/volumes/db.1/data
