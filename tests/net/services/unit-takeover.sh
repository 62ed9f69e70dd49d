#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# parts
# Verifies that `service add --unit` finds the data and the configuration, leaves a working machine behind if it fails,
# and keeps systemctl, dependent units and package scripts working.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
parts data failure machine
add_file /usr/local/bin/demo 755 <<'END'
#!/bin/bash
trap 'echo reloaded >>/share/events' HUP
echo "started" >>/share/events
while :; do sleep 0.1; done
END
export DISKS=1
systemd_cluster 2
events=$NETDIR/share/events
on_both() { on n1 sh -ec "$1" && on n2 sh -ec "$1"; }
add() { { on n1 netctl service add "$@" 2>&1 >&3 | tee "$TMP/err" >&2; } 3>&1; }
said() { has -- "$1" "$TMP/err" || fail "no '$1' in: $(cat "$TMP/err")"; }
data_of() { get n1 "service show $1" '.[0].definition.data | join(" ")'; }
has_events() { [ "$(grep -c "$1" "$events")" = "$2" ]; }

data()
{
	on_both 'mkdir -p /srv/redis /usr/lib/systemd/system/redis-server.service.d; chown -R root: /etc/redis /var/l[io][bg]/redis
		printf "%s\n" [Service] User=root Group=root ReadWritePaths=/srv/redis >/usr/lib/systemd/system/redis-server.service.d/a.conf
		echo "dir /srv/redis" >/srv/local.conf; echo include /srv/local.conf >>/etc/redis/redis.conf; systemctl daemon-reload'

	step "an included file that differs is named"
	on n2 sh -c 'echo hz 5 >>/srv/local.conf'
	assert_fails 1 add cache --unit redis-server
	said 'n2: file /srv/local.conf differs'
	on n2 sed -i /hz/d /srv/local.conf

	step "the directory of a server that was not running is corrected after its start"
	add cache --unit redis-server --nodes n1
	said 'has its data in /srv/redis'
	lacks no-sandbox <"$TMP/err"
	assert_eq "$(data_of cache)" /srv/redis
	remove_service cache redis-server

	step "a running server shows its directory, and its node has the data"
	on n2 systemctl start redis-server
	on n2 redis-cli set key value
	on n2 redis-cli save
	on n1 netctl data forget cache
	assert_fails 1 add cache --unit redis-server
	said 'it runs on n2, but not on n1'
	add cache --unit redis-server --node n2
	said 'its data in /srv/redis .* does not fail over'
	add cache --unit redis-server --node n2 | has unchanged

	step "the node that it leaves has nothing that a backup could copy, but a directory for the package's scripts"
	on n1 netctl migrate cache n1
	wait_for "the placeholder" 10 has_left n2 /srv/redis
	on n2 sh -ec 'cd /tmp; mkdir -p package/DEBIAN package/srv/redis
		printf "%s\n" "Package: script" "Version: 1" "Architecture: all" "Maintainer: none" "Description: none" >package/DEBIAN/control
		printf "#!/bin/sh -e\nmkdir -p /srv/redis; touch /srv/redis/by-package
			ls /srv/redis; systemd-run -q --wait rsync -a --delete /srv/redis/ /srv/backup/ || :\n" | install /dev/stdin package/DEBIAN/postinst
		mkdir /srv/backup; touch /srv/backup/saved; dpkg-deb -b package; dpkg -i package.deb'
	assert on n2 test -e /srv/backup/saved
	on n2 rm -r /srv/backup
	assert_fails 2 on n2 tar -C /srv/redis -cf /tmp/backup .
	on n2 netctl service add cache --unit redis-server --node n2 | has unchanged
	on n1 netctl migrate cache n2
	assert_eq "$(on n2 redis-cli get key)" value
	on n2 test -e /srv/redis.before/by-package
	on n2 test ! -e /srv/redis.moved
	assert_empty on n2 find /srv -name '*netssi-*'

	step "a deletion frees the unit only where the data is, and the record does not replace the data of a running server"
	on n1 netctl service del cache 2>&1 | has 'data of redis-server.service is on n2'
	wait_for "n2 unblocks the unit" 10 is_free n2 redis-server
	on n2 sh -ec 'systemctl start redis-server; systemctl is-active redis-server; systemctl stop redis-server'
	on n1 sh -ec 'rm -r /srv/redis; mkdir /srv/redis; systemctl start redis-server; ! systemctl is-active redis-server'
	remove_guard n1 redis-server
	on n1 systemctl start redis-server
	on n1 redis-cli set key newer
	assert_fails 1 add cache --unit redis-server
	said 'earlier record has its data on n2'
	on n1 netctl data forget cache
	add cache --unit redis-server
	assert_eq "$(on n1 redis-cli get key)" newer
	remove_service cache redis-server

	step "a file that another server writes is its data below /var/lib, and unclear elsewhere"
	on_both 'mkdir -p /var/lib/shop/db /opt/shop'
	write_unit shop 'ExecStart=/bin/sh -c "echo >/opt/shop/y; exec sleep 1000 3>>/var/lib/shop/db/x 4>>/opt/shop/y 5>>/opt/shop.log"'
	on n1 systemctl start shop
	wait_for "the files" 5 on n1 test -e /opt/shop.log
	assert_fails 1 add shop --unit shop
	said 'uses /opt/shop, which may have its data; .*--data DIR.*--no-data'
	on n1 systemctl -q is-active shop
	assert_fails 1 add shop --unit shop --data /var/lib/shop
	said 'can write to /opt/shop, where the nodes have different files'
	on n2 sh -c 'echo >/opt/shop/y'
	add shop --unit shop --data /var/lib/shop
	wait_for "the warning" 10 status_matches n1 'service set shop --data /opt/shop`'
	remove_service shop
	write_unit shop StateDirectory=shop 'ExecStart=/bin/sleep 1000'
	on n2 rm -r /var/lib/shop
	add shop --unit shop --nodes n1
	on n1 netctl service set shop --data /opt/shop | has 'needs no restart'
	on n1 netctl service set shop --no-data | has 'needs no restart'
	assert_eq "$(data_of shop)" '/var/lib/shop /opt/shop'
	add shop --unit shop --no-data
	assert_empty data_of shop
	on n1 netctl export | has -- --no-data

	step "a running unit is not replaced by the undeclared files of a deleted service"
	on n1 netctl service add notes --node n2 -- sh -c 'mkdir /srv/notes; echo >/srv/notes/file; exec sleep 1d'
	wait_for "the warning" 10 status_matches n1 'notes has undeclared'
	on n1 netctl service del notes
	write_unit notes 'ExecStart=/bin/sleep 1000' ProtectSystem=strict
	on n1 systemctl start notes
	assert_fails 1 add notes --unit notes
	said 'left undeclared files on n2, where the unit is not running'
	add notes --unit notes --accept undeclared-files | has 'running on n1'

	step "after a power cut, a backup that runs before netd fails without deleting anything"
	on n2 sh -ec 'mkdir -p /var/tmp/db /var/tmp/backup/db; touch /var/tmp/backup/db/saved; cd /etc/systemd/system
		printf "%s\n" [Unit] Before=netd.service [Service] Type=oneshot "ExecStart=rsync -a --delete /var/tmp/db /var/tmp/backup/" >backup.service
		ln -s ../backup.service multi-user.target.wants/'
	on n2 ssi-run --detach --name db --data /var/tmp/db sleep 1000
	on n1 netctl migrate db n1
	wait_for "the placeholder" 10 has_left n2 /var/tmp/db
	cluster kill n2
	cluster start n2
	booted n2
	assert_eq "$(on n2 systemctl show -P ExecMainStatus backup)" 23
	assert on n2 test -e /var/tmp/backup/db/saved
}

failure()
{
	step "a unit that had a volume does not start until its takeover is undone"
	write_unit demo ExecStart=/usr/local/bin/demo
	on n1 sh -ec 'ssi-run --block-units demo.service=db; systemctl is-active demo; ssi-run --block-units; systemctl start demo'
	assert_eq "$(on n1 systemctl show -P SubState demo)" dead
	on n1 sh -ec 'ssi-run --unit-action resume demo.service; systemctl is-active demo; systemctl stop demo'

	step "a unit that systemd cannot start is refused"
	write_unit demo ExecStart=/usr/local/bin/demo EnvironmentFile=/missing
	assert_fails 1 add demo --unit demo
	said 'systemd cannot start a process'
	write_unit demo ExecStart=/usr/local/bin/demo RequiresMountsFor=/srv/disk
	on_both 'printf "%s\n" [Mount] What=/missing Where=/srv/disk Options=bind,ro Type=missing >/usr/lib/systemd/system/srv-disk.mount
		sed -i "s/^RequiresMountsFor/[Unit]\n&/" /usr/lib/systemd/system/demo.service; touch /srv/disk; systemctl daemon-reload'
	assert_fails 1 add demo --unit demo
	said 'systemd cannot start a process'

	for check in 'ExecStartPre=/usr/bin/test -e /opt/bound' 'ExecStart=/bin/sh -c "sleep 0.5; test -e /opt/bound && exec demo"'; do
		step "a service that fails gives way to the unit: $check"
		write_unit demo "$([[ $check = ExecStart=* ]] || echo ExecStart=/usr/local/bin/demo)" "$check" BindPaths=/srv/a:/opt
		on_both 'mkdir -p /srv/a; touch /srv/a/bound; systemctl start demo'
		assert_fails 1 add demo --unit demo --omit BindPaths
		said 'not applied: BindPaths='
		for node in n1 n2; do
			said "demo.service runs on $node again"
			assert_eq "$(on $node systemctl show -P SubState demo)" running
		done
		assert_eq "$(get n1 services length)" 0
		on_both 'systemctl stop demo'
	done

	step "a data directory that the sandbox would replace is refused"
	write_unit demo ExecStart=/usr/local/bin/demo PrivateTmp=yes
	on_both 'mkdir /var/tmp/data; systemctl start demo'
	assert_fails 1 add demo --unit demo --data /var/tmp/data
	said 'hides or replaces a directory'
	said 'each with its own data'
	on_both 'systemctl stop demo'

	step "a second command leaves the directories to the service's user, and a forking daemon can be killed"
	write_unit demo Type=forking 'ExecStart=/sbin/start-stop-daemon -S -b -n none -a /bin/sleep -- 1000' RuntimeDirectory=demo \
		ExecStopPost=/bin/true
	add demo --unit demo --user daemon --node n1
	add demo --unit demo --user daemon --node n1 | has unchanged
	assert_eq "$(on n1 stat -c %U /run/demo)" daemon
	on n1 netctl signal demo KILL
	wait_get n1 services '.[0] | "\(.state) \(.restarts)"' 'running 1'
	remove_service demo

	step "a server that cannot start in its own sandbox keeps it, and the command names the remedy"
	write_unit demo 'ExecStart=/bin/sh -c "touch /etc/written && exec demo"' ProtectSystem=full
	assert_fails 1 add demo --unit demo
	said 'use --omit SETTING or --no-sandbox'
	on_both 'test ! -e /etc/written'
	add demo --unit demo --no-sandbox
	on n1 netctl service show demo | has 'not applied: ProtectSystem='
}

machine()
{
	write_unit demo ExecStart=/usr/local/bin/demo 'ExecReload=/bin/kill -HUP $MAINPID' RuntimeDirectory=demo
	write_unit shop 'ExecStart=/bin/sleep 2000' '[Unit]' Requires=demo.service After=demo.service
	write_unit bound 'ExecStart=/bin/sleep 2000' '[Unit]' BindsTo=demo.service After=demo.service
	on_both 'mkdir -p /etc/logrotate.d; echo "/var/log/demo.log { postrotate kill -HUP \$(cat /run/demo.pid) }" >/etc/logrotate.d/demo'
	on n2 systemctl start demo shop bound
	shop=$(on n2 systemctl show -P MainPID shop)

	step "dependent units continue"
	add demo --unit demo --node n1
	said 'on n2, these units require it.*shop.service'
	said '/etc/logrotate.d/demo sends a signal'
	wait_for "the proxy" 10 is_proxy n2 demo
	wait_for "the bound unit" 10 on n2 systemctl -q is-active bound
	assert_eq "$(on n2 systemctl show -P MainPID shop)" "$shop"
	on n2 systemctl stop shop bound

	step "systemctl acts on the service from every node"
	: >"$events"
	on n1 systemctl try-reload-or-restart demo
	wait_for "the first reload" 5 has_events reloaded 1
	on n2 systemctl reload demo
	wait_for "the second reload" 5 has_events reloaded 2
	on n2 systemctl restart demo
	wait_for "the first restart" 5 has_events started 1
	on n1 systemctl stop demo
	on n1 test ! -d /run/demo
	on n1 systemctl start demo
	wait_for "the second restart" 5 has_events started 2

	step "a package upgrade restarts the service only from its own node"
	upgrade() { on "$1" python3 -c 'import fcntl, os; fcntl.lockf(lock := open("/var/lib/dpkg/lock", "w"), fcntl.LOCK_EX)
assert os.system("systemctl restart demo") == 0'; }
	upgrade n2
	has_events started 2
	upgrade n1
	wait_for "the third restart" 5 has_events started 3

	step "a later drop-in starts no second copy"
	on n2 sh -c 'printf "%s\n" [Service] ExecStart= ExecStart=/usr/local/bin/demo >/etc/systemd/system/demo.service.d/zzz.conf
		systemctl daemon-reload'
	assert_fails 1 on n2 systemctl restart demo
	has_events started 3
	on n2 sh -c 'rm /etc/systemd/system/demo.service.d/zzz.conf; systemctl daemon-reload'

	step "After= orders the services, whichever was taken over first"
	remove_service demo
	add shop --unit shop
	add demo --unit demo
	on n1 netctl service stop demo | has 'do not run until it is started again: shop'
	on n1 netctl service start demo
	wait_get n1 services 'map(.state) | join(" ")' 'running running'
	assert_fails 3 on n1 systemctl reload shop
	assert_fails 1 on n1 netctl service reload shop
	remove_service demo
	assert_eq "$(get n1 services '.[0].state')" running
	on n2 systemctl start demo
	assert_eq "$(on n2 systemctl show -P SubState demo)" running

	step "systemd may take longer for a reload than for a usual D-Bus call"
	printf '#!/bin/sh\nsleep 26\n' | on n2 install -D /dev/stdin /run/systemd/system-generators/slow
	on n2 ssi-run --block-units shop.service absent.service 2>"$TMP/err" || [ $? = 75 ] || fail "$(cat "$TMP/err")"
	lacks 'cannot block' <"$TMP/err"
	on n2 rm /run/systemd/system-generators/slow
}

for part in "${PARTS[@]}"; do
	"$part"
done
