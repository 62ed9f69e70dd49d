#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verify `netctl service add --unit`, the journal and a plain reboot on nodes that run systemd. The programs run as root,
# because the host may not allow others to migrate; tests/vm/operation/services.sh has Debian's packages.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/drop-ins/lib.sh"
add_file /usr/local/bin/demo 755 <<'END'
#!/bin/sh
printf 'started with'; printf ' <%s>' "$@"; echo
echo "$TOKEN $(umask) $(ulimit -n) $RUNTIME_DIRECTORY $STATE_DIRECTORY" >/run/demo/seen
exec count-server 6379
END
add_file /etc/demo/demo.conf 755 <<<'port 7000'
add_file /etc/default/demo 755 <<'END'
# comment
OPTIONS="-a  *"
TOKEN='very secret'
END
add_file /usr/lib/systemd/system/demo.service <<'END'
[Unit]
After=network.target
[Service]
EnvironmentFile=/etc/default/demo
Environment="GREETING=good day"
ExecStartPre=-/bin/false
ExecStart=/usr/local/bin/demo $OPTIONS "it's ${GREETING}" %N $$5
ExecReload=/bin/sh -c 'echo "reloads $MAINPID"'
ExecStop=/bin/sh -c 'echo stops; [ ! -e /run/demo/1 ] || sleep 2'
RuntimeDirectory=demo
StateDirectory=demo
UMask=027
LimitNOFILE=900
ProtectHome=yes
Restart=always
[Install]
WantedBy=multi-user.target
END
printf '[Service]\nExecStart=/bin/sleep 1000\n[Install]\nWantedBy=multi-user.target\n' | add_file /usr/lib/systemd/system/own.service

unit_is() { [ "$(on "$1" systemctl show -P SubState demo)" = "$2" ]; }
blocked() { is_blocked "$1" "${2:-demo}"; }
where() { get "$1" apps '.[] | select(.app == "demo").node'; }
off() { cluster status | has "$1 off"; }
reboot_node()
{
	on "$1" systemctl reboot || :
	wait_for "$1 is off" 30 off "$1"
	cluster start "$1"
	booted "$1"
	wait_get "$1" nodes 'all(.state == "up" and (.drained | not))' true 20
}
refuses()
{
	assert_fails 1 on n1 netctl service add demo --unit "$1" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$2"
}

systemd_cluster 3

step "units that cannot become a service"
refuses none 'the unit is not installed'
refuses netd 'must stay on its node'
refuses e2scrub_all 'does not keep a program running'

step "differences between the nodes are named, and nothing changes"
on n1 systemctl enable --now demo
on n3 systemctl enable demo
on n2 sh -c 'cp /etc/demo/demo.conf /run/; echo 1 >/etc/demo/demo.conf'
on n3 sh -c 'touch /etc/demo/extra; mv /usr/local/bin/demo /run/program'
refuses demo 'n2: file /etc/demo/demo.conf differs; n3: program /usr/local/bin/demo is missing; n3: file /etc/demo/extra exists only'
assert unit_is n1 running
on n2 cp /run/demo.conf /etc/demo/
wait_for "the packaged program runs" 5 on n1 test -s /run/demo/seen
expected=$(on n1 cat /run/demo/seen)

step "the service behaves like the unit, which is stopped and blocked"
# These files delay the unit's stop. systemd is also still removing them when it reports that the unit has stopped.
on n1 sh -c 'cd /run/demo && seq 100000 | xargs touch'
cluster kill n3
wait_get n1 nodes '.[2].state' dead 20
on n1 netctl service add demo --unit demo 2>"$TMP/err"
lacks 'not applied' <"$TMP/err"
assert has 'n3 is not up and was not checked' "$TMP/err"
started="started with <-a> <*> <it's good day> <demo> <\$5>"
has_started() { [ "$(on "$1" journalctl -t demo -o cat | grep -cxF "$started")" = "$2" ]; }
wait_for "the unit and the service have the same arguments" 5 has_started n1 2
assert unit_is n1 exited
wait_for "the program runs" 5 on n1 test -s /run/demo/seen
assert_eq "$(on n1 cat /run/demo/seen)" "$expected"
on n1 netctl export | lacks secret
wait_for "n2 blocks the unit" 10 blocked n2
wait_for "the proxy on n2" 10 unit_is n2 exited
on n2 systemctl start demo
on n2 netctl service add demo --unit demo 2>/dev/null | has unchanged
on n2 sh -c 'netctl export >/run/cluster.conf && netctl -f /run/cluster.conf'
assert has_started n1 2

step "a node that was down stops its copy"
cluster start n3
booted n3
wait_for "n3 blocks the unit" 20 blocked n3
wait_for "n3 stops the unit" 10 unit_is n3 exited

step "a plain reboot migrates the service, and the node takes work again"
count_begin -i 20
for round in 1 2; do
	node=$(where n1)
	reboot_node "$node"
	[ "$(where "$node")" != "$node" ] || fail "round $round: the service is still on $node"
	wait_for "the proxy on $node" 10 unit_is "$node" exited
done
wait_get "$node" vips '.[0].state' up 20
on n1 netctl migrate demo "$node"
count_end
on n3 netctl service reload demo
on n2 netctl service restart demo
wait_for "the journal of the current node" 5 has_started "$node" 1
assert_match "$(on n1 netctl logs demo | grep -e ^ssi-run | xargs)" \
	'started on n1 .*migrated to .*migrated to .*migrated to .*reloads 3 .*stop: stops .*started on'

step "del lifts the block"
on n3 netctl service del demo
for node in n1 n2 n3; do
	wait_for "$node unblocks the unit" 10 eval "! blocked $node"
done
on n2 flock /run/netssi/units.lock rm -rf /var/lib/demo
on n2 systemctl start demo
assert unit_is n2 running
on n2 systemctl stop demo

step "a unit with a drop-in controls its application again after a reboot"
add_drop_in n2 own
on n2 sh -c 'systemctl daemon-reload && systemctl -q enable --now own'
wait_get n1 apps '.[] | select(.app == "own") | "\(.node) \(.state)"' 'n2 running'
reboot_node n2
attached() { on n2 journalctl -u own -o cat | has 'this unit controls it again'; }
wait_for "the unit takes control" 20 attached
on n2 systemctl stop own
wait_get n1 apps length 0

step "a node that leaves the cluster lifts the block"
on n1 netctl service add own --unit own --nodes n1
wait_for "n3 blocks the unit" 10 blocked n3 own
on n3 netctl leave
assert_fails 1 blocked n3 own

step "the last node shuts down although it has no quorum"
on n1 netctl service add own --unit own --nodes n1 --stop-timeout infinity
on n2 systemctl poweroff || :
wait_for "n2 is off" 30 off n2
on n1 systemctl poweroff || :
wait_for "n1 is off" 30 off n1
