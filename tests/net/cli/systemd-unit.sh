#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that systemd accepts the drop-in files that `netctl unit` generates, and that the commands in them
# work.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir

# printed NAME [OPTION...]: generate and install the drop-in, then check the unit with systemd-analyze.
printed()
{
	local name=$1
	on n1 netctl unit "$@" >"$TMP/$name"
	on n1 sh -c 'mkdir -p /etc/systemd/system/$1.service.d; cat >/etc/systemd/system/$1.service.d/netssi.conf' sh "$name" <"$TMP/$name"
	on n1 systemd-analyze verify --man=no "$name.service" >"$TMP/verify" 2>&1 || fail "$name: $(cat "$TMP/verify")"
	! grep "$name" "$TMP/verify" || fail "$name: $(cat "$TMP/verify")"
}

step "redis-server: the drop-in lifts the sandboxing restrictions of Debian's unit"
printed redis-server
for line in Type=notify RestrictNamespaces=no PrivateTmp=no "CapabilityBoundingSet=~" ProtectSystem=no NoExecPaths= ExecPaths= PIDFile=; do
	grep -qx -- "$line" "$TMP/redis-server" || fail "no $line: $(cat "$TMP/redis-server")"
done
assert_eq "$(grep -c ^ExecStart= "$TMP/redis-server")" 2 "lines ExecStart="
grep -q '^ExecStart=!.*--user redis --data /var/lib/redis -- ' "$TMP/redis-server"
printed redis-server --standby
! grep -e --data "$TMP/redis-server" || fail "the standby unit uses --data"
grep -q "^ExecStart=.*redis.conf .*--save '' --dbfilename none.rdb --appendonly no$" "$TMP/redis-server" || fail "the standby would load its node's stale data"
on n1 ln -s /usr/lib/systemd/system/redis-server.service /etc/systemd/system/redis.service # `systemctl enable` creates this alias.
on n1 netctl unit redis >"$TMP/alias"
grep -q 'ssi-run --name redis-server .*--data /var/lib/redis' "$TMP/alias" || fail "by an alias: $(cat "$TMP/alias")"
for line in Type=exec Restart=always; do
	grep -qx -- "$line" "$TMP/redis-server" || fail "no $line: $(cat "$TMP/redis-server")"
done

step "the generated ExecStart command works"
command=$(sed -n 's/^ExecStart=!//p' "$TMP/redis-server" | sed 's/--user redis //; s#/etc/redis/redis.conf.*#--port 6379 --protected-mode no --save ""#')
on n1 sh -c "$command" >"$TMP/out" 2>&1 &
wait_for "an answer" 10 answers
wait_get n2 apps '.[0] | "\(.app) \(.flags | join(" "))"' "redis-server standby"
on n2 netctl signal redis-server TERM
wait $! || :

step "nginx and PostgreSQL run in the foreground"
printed nginx
grep -q "^ExecStart=.*/ssi-run --name nginx -- /usr/sbin/nginx -g 'daemon off" "$TMP/nginx"
grep -qx KillSignal=SIGQUIT "$TMP/nginx"
grep -q '^ExecReload=.*/netctl signal nginx HUP' "$TMP/nginx"
on n1 sh -c 'printf "%s\n" "[Service]" Type=forking "ExecStart=-/usr/bin/pg_ctlcluster --skip-systemctl-redirect %i start" "ExecStop=/bin/false" >"/usr/lib/systemd/system/postgresql@.service"'
on n1 netctl unit postgresql@17-main >"$TMP/pg"
grep -q '^ExecStart=.*/ssi-run --name postgresql-17-main --user postgres --data /var/lib/postgresql/17/main -- /usr/lib/postgresql/17/bin/postgres -D' "$TMP/pg"
on n1 netctl unit redis-server -j | jq -e '.[0] | .unit == "redis-server" and (.text | contains("ssi-run"))' >/dev/null

step "multi-line ExecStart and different forms of ExecReload"
on n1 sh -c 'printf "%s\n" "[Service]" "ExecStart=/bin/sh -c \"exec \\" "  sleep 1000\"" "ExecReload=/bin/true -c" "ExecReload=/bin/kill -USR2 \$MAINPID" >/etc/systemd/system/lines.service
	printf "%s\n" "[Service]" "ExecStart=/bin/sleep 1000" "ExecReload=/bin/sleep 0" >/etc/systemd/system/reloads.service
	printf "%s\n" "[Service]" "User=daemon" "ExecStart=/bin/sleep 1000" "AmbientCapabilities=CAP_NET_BIND_SERVICE" >/etc/systemd/system/low.service'
printed lines
grep -q '^ExecStart=.* -- /bin/sh -c "exec    sleep 1000"$' "$TMP/lines" || fail "$(cat "$TMP/lines")"
grep -q '^ExecReload=.*/netctl signal lines USR2$' "$TMP/lines" || fail "$(cat "$TMP/lines")"
printed reloads
assert_eq "$(grep ^ExecReload "$TMP/reloads")" "ExecReload="
printed low
grep -q '^ExecStart=.* --user daemon --capabilities CAP_NET_BIND_SERVICE -- ' "$TMP/low" || fail "$(cat "$TMP/low")"

step "a service keeps its user and groups under ssi-run"
# service NAME LINE...: create a service that sleeps, with the given extra lines in its unit file.
service()
{
	on n1 sh -c 'printf "%s\n" "[Service]" "ExecStart=/bin/sleep 1000" "$@" >/etc/systemd/system/$0.service' "$@"
}
# refuses NAME PATTERN LINE...: create a service and expect `netctl unit` to reject it with an error that
# matches PATTERN.
refuses()
{
	local name=$1 pattern=$2
	shift 2
	service "$name" "$@"
	assert_fails 1 on n1 netctl unit "$name" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$pattern"
	assert_eq "$(wc -l <"$TMP/err")" 1 "lines: $(cat "$TMP/err")"
}
refuses dynamic 'User=' DynamicUser=yes StateDirectory=dynamic
on n1 useradd -r dynamic
# Add an override, as `systemctl edit` would.
on n1 sh -c 'cd /etc/systemd/system; mkdir dynamic.service.d; printf "%s\n" "[Service]" " User = dynamic" >dynamic.service.d/override.conf'
printed dynamic
grep -q '^ExecStart=!.*--user dynamic -- /bin/sleep' "$TMP/dynamic" || fail "$(cat "$TMP/dynamic")"
grep -q '^# .*/var/lib/dynamic stays.* --data /var/lib/dynamic' "$TMP/dynamic" || fail "$(cat "$TMP/dynamic")"
service forks User=daemon Group=adm SupplementaryGroups=mail Type=forking PIDFile=/tmp/forks.pid ExecStart= \
	'ExecStart=/sbin/start-stop-daemon -S -b -m -p /tmp/forks.pid -a /bin/sleep -- 1000'
printed forks
on n1 sh -c "$(sed -n 's/^ExecStart=!//p' "$TMP/forks" | sed 's/--name/--detach &/')"
assert_eq "$(on n1 sh -c 'ps -o user=,group=,supgrp= -C sleep' | xargs)" "daemon adm adm,mail"
service own User=daemon Group=daemon ExecStart= 'ExecStart=+:/bin/sleep $HOME'
printed own
grep -q '^ExecStart=!:.*--name own -- /bin/sleep' "$TMP/own" || fail "$(cat "$TMP/own")"

step "unsupported units are rejected"
refuses named 'overrides argv' ExecStart= 'ExecStart=@/bin/sleep sleeper 1000'
refuses bus 'must stay on its node' Type=dbus
refuses netd 'must stay on its node'
refuses systemd-any 'must stay on its node'
refuses many@ 'specify an instance'
on n1 sh -c 'cd /etc/systemd/system; mkdir -p sockets.target.wants; touch sockets.target.wants/listened.socket'
refuses listened '[.]socket'
assert_fails 1 on n1 netctl unit postgresql@17-main --standby 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'replication'
for name in nothing systemd-tmpfiles-setup ../etc; do
	assert_fails 1 on n1 netctl unit $name 2>"$TMP/err"
	assert_eq "$(wc -l <"$TMP/err")" 1 "lines: $(cat "$TMP/err")"
done

step "the units of the RHEL family get their data directories"
for unit in redis:/var/lib/redis valkey:/var/lib/valkey mariadb:/srv/maria postgresql:/srv/pgsql postgresql-17:/srv/pgsql; do
	on n2 sh -c 'mkdir -p /etc/my.cnf.d; echo datadir=/srv/maria >/etc/my.cnf.d/mariadb-server.cnf
		printf "%s\n" [Service] Environment=PGDATA=/srv/pgsql ExecStart=/bin/true >"/usr/lib/systemd/system/$0.service"' "${unit%:*}"
	assert_match "$(on n2 netctl unit "${unit%:*}")" " --data ${unit#*:} -- "
done
