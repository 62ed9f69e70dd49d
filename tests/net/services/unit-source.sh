#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# parts
# Verifies that a unit is taken over where it runs, that each start reads the unit, and that differences between the nodes
# are reported before a failover.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
parts place start order
add_file /usr/local/bin/demo 755 <<'END'
#!/bin/sh
echo "$(id -un) $PWD $TOKEN $# $*" >/share/seen
exec sleep 1d
END
systemd_cluster 2
install -m 666 /dev/null "$NETDIR/share/seen"
on_both() { on n1 sh -ec "$1" && on n2 sh -ec "$1"; }
add() { on n1 netctl service add "$@" 2>"$TMP/err" || fail "$(cat "$TMP/err")"; }
started_as() { wait_for "a start as '$1'" 10 grep -qxF -- "$1" "$NETDIR/share/seen"; }
differences() { get n1 status '.[0].unit_differences[].problem'; }
# Each reading of a unit puts a copy into this directory.
copy_times() { on_both 'stat -c %y /run/systemd/system'; }
reads_no_unit() { [ "$(copy_times)" = "$(differences && copy_times)" ]; }
state_of() { get n1 "service show $1" '.[0].state'; }

place()
{
	step "the service starts on the unit's node, although that node has more work"
	on_both 'install -d -o daemon /var/lib/zones /opt/queue /var/spool/equal; mkdir /var/lib/unrelated
		echo "queue /opt/queue" >/opt/main.conf; echo same >/var/spool/equal/file'
	for node in n1 n2; do
		on $node sh -c "echo $node | tee /var/lib/zones/a /opt/queue/a /var/lib/unrelated/a /var/spool/equal/a.log"
	done
	write_unit demo User=daemon 'ExecStart=/usr/local/bin/demo /opt/main.conf'
	for i in 1 2 3; do
		add other$i --node n2 -- sleep 1d
	done
	on n2 systemctl start demo
	add demo --unit demo --no-data
	assert_eq "$(node_of demo)" n2
	remove_service demo

	step "writable directories that differ are refused until they are declared"
	assert_command 1 'can write to /var/lib/zones, ?/opt/queue, where' n1 netctl service add demo --unit demo
	assert_command 1 'can write to /opt/queue, where .* also give --data for /var/lib/zones$' n2 \
		netctl service add demo --unit demo --data /var/lib/zones
	add demo --unit demo --node n2 --data /var/lib/zones --no-data
	assert_eq "$(get n1 'service show demo' '.[0].definition.data[]')" /var/lib/zones

	step "the status names configuration and units that differ on a permitted node"
	assert_empty differences
	wait_for "a status that reads no unit" 10 reads_no_unit
	on n1 journalctl -u netd | lacks unit-describe
	on n1 mkdir /etc/demo
	on n1 touch /etc/demo/new
	assert_match "$(differences)" 'n1: file /etc/demo/new exists only there$'
	on n1 rm /etc/demo/new
	assert_empty differences
	on n2 sh -c 'echo password >>/opt/main.conf'
	on n1 netctl status | has 'service demo: not all nodes match n2: n1: file /opt/main.conf differs'
	on n1 sh -c 'echo password >>/opt/main.conf; echo Nice=1 >>/usr/lib/systemd/system/demo.service'
	assert_match "$(differences)" '^not all nodes match n2: n1: file [a-z/]*demo.service differs$'
	add demo --unit demo --data /var/lib/zones --nodes n2
	assert_empty differences
	remove_service demo
	on n1 netctl data forget demo

	step "a node that does not answer is not reported as different"
	write_unit demo ExecStart=/usr/local/bin/demo
	add demo --unit demo --node n1
	on n1 netctl set lease_ms 60000
	cluster cut n2
	assert_match "$(differences)" '^n2 was not compared: the node [a-z ]*$'
	cluster heal n2
	remove_service demo

	step "the status names a node that cannot block the unit"
	write_unit other ExecStart=/usr/local/bin/demo
	on n2 sh -c 'cd /etc/systemd/system; mkdir other.service.d; mount -t tmpfs -o ro none other.service.d'
	add other --unit other --nodes n1
	assert_match "$(differences)" '^n2 has not blocked the unit'
	on n2 umount /etc/systemd/system/other.service.d
	wait_get n1 status '.[0].unit_differences | length' 0 60
	remove_service other
}

start()
{
	step "a restart applies the changed unit"
	write_unit demo 'ExecStart=/usr/local/bin/demo old'
	add demo --unit demo --nodes n1
	write_unit demo 'ExecStart=/usr/local/bin/demo new' User=daemon WorkingDirectory=/srv
	on n1 netctl service restart demo
	started_as 'daemon /srv  1 new'
	on n2 netctl service show demo | has 'demo new$'
	write_unit demo 'ExecStart=/usr/local/bin/demo new' WorkingDirectory=/nowhere
	assert_fails 1 on n1 netctl service restart demo 2>"$TMP/err"
	assert has 'was not restarted: .*/nowhere' "$TMP/err"

	step "a raised stop timeout reaches the scopes of the running service"
	add slow --nodes n1 -- sleep 1d
	on n1 netctl service set slow --stop-timeout 2h
	assert_eq "$(on n1 systemctl show -P TimeoutStopUSec 'ssi-*slow*.scope' | sort | xargs)" '2h 1min 30s 2h 20min'
	on n1 netctl service del slow
	wait_for "the removal of the drop-ins" 10 prints_nothing on n1 find /run/systemd/transient -name '*slow*'

	step "ExecStartPre= sets variables for all later commands"
	write_unit demo RuntimeDirectory=demo EnvironmentFile=-/run/demo/env User=daemon ProtectSystem=full \
		'ExecStartPre=/bin/sh -c "echo FIRST=a >/run/demo/env"' 'ExecStartPre=/bin/sh -c "echo TOKEN=${FIRST} b >/run/demo/env"' \
		'ExecStart=/usr/local/bin/demo $TOKEN $FIRST' 'ExecReload=/bin/sh -c "echo reload ${TOKEN} >/share/seen"'
	add demo --unit demo
	started_as 'daemon / a b 2 a b'
	on n1 netctl service reload demo
	started_as 'reload a b'
	assert_empty differences

	step "a daemon-reload during the start leaves the variables expanded"
	on n1 netctl service stop demo
	on_both 'printf "%s\n" [Unit] Requires=delay.service After=delay.service [Mount] What=tmpfs Where=/srv/slow Type=tmpfs \
		>/usr/lib/systemd/system/srv-slow.mount'
	write_unit delay Type=oneshot 'ExecStart=/bin/sh -c "touch /share/held; while test -e /share/held; do sleep 0.1; done"'
	write_unit demo Environment=A=expanded 'ExecStart=/usr/local/bin/demo $A' '[Unit]' RequiresMountsFor=/srv/slow
	on n1 netctl service start demo --no-wait
	wait_for "the start waits for the mount" 10 test -e "$NETDIR/share/held"
	write_unit delay Type=oneshot ExecStart=/bin/true
	rm "$NETDIR/share/held"
	started_as 'root /  1 expanded'

	step "a unit that has become unsuitable stops no running server"
	wait_get n1 'service show demo' '.[0].state' running
	write_unit demo ExecStart=/usr/local/bin/demo DynamicUser=yes
	assert_match "$(differences)" 'dynamic user'
	assert_fails 1 on n1 netctl service restart demo 2>"$TMP/err"
	assert has 'keeps running.*dynamic user' "$TMP/err"
	remove_service demo
}

order()
{
	step "only a unit that requires a stopped one stops too"
	write_unit cache 'ExecStart=/bin/sleep 1d'
	write_unit api 'ExecStart=/bin/sleep 1d' '[Unit]' After=cache.service Requires=cache.service
	write_unit web 'ExecStart=/bin/sleep 1d' '[Unit]' 'After=cache.service api.service' Requires=basic.target
	for name in cache api web; do
		add $name --unit $name
	done
	assert_eq "$(get n1 'service stop cache' '.[0].dependents | join(" ")')" api
	assert_eq "$(state_of web)" running
	on n1 netctl service restart web

	step "changed dependencies are reported until they are stored"
	write_unit web 'ExecStart=/bin/sleep 1d'
	assert_match "$(differences)" 'dependencies have changed'
	add web --unit web
	assert_empty differences
}

for part in "${PARTS[@]}"; do
	"$part"
done
