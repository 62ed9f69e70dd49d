#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# layer: mosquitto postgresql
# Patches and reboots three nodes in turn, and then their switch, under PostgreSQL on a volume, a job, Redis with --data
# and three MQTT backends. The job and the databases never restart, their clients keep their connections, and the
# placement ends as it began.
# A guest loses its root file system at a reboot and starts the packaged servers again. The services therefore use other
# ports, and have their configuration on the volume and in /share.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
SHARE=$VMDIR/share LEASE_S=20 MQTT_CLIENTS=12
PLACEMENT='job:n3 mqtt:n1 mqtt:n2 mqtt:n3 postgres:n1 redis:n2'

start_postgres()
{
	local data=/var/lib/postgresql/17/main
	on n1 systemctl stop postgresql@17-main
	on n1 sh -ec 'cd $0; umask 022; touch postgresql.conf pg_ident.conf; echo "host all all all trust" >pg_hba.conf' $data
	on n1 netctl volume create postgres --size 128M --nodes n1,n2 --from $data
	on n1 netctl service add postgres --user postgres --stop-signal INT --volume postgres:/srv/pg -- \
		/usr/lib/postgresql/17/bin/postgres -D /srv/pg -i -p 5433 -c unix_socket_directories= -c shared_buffers=4MB -c autovacuum=off \
		-c max_connections=20 -c min_wal_size=32MB -c max_wal_size=32MB
	PERIOD=2 client_begin postgres postgres 5433
	wait_healthy postgres
}

# Redis saves nothing and socat does not reconnect, so the counter proves both the memory and the connection.
start_redis()
{
	on n2 mkdir -p /srv/redis
	on n2 netctl service add redis --data /srv/redis -- redis-server --dir /srv/redis --protected-mode no --save '' --hz 1
	wait_for "Redis" 20 patiently answers
	coproc SESSION { on client socat - tcp:$VIP:6379; }
	count=0
}

start_mqtt()
{
	printf '%s\n' 'listener 1884 0.0.0.0' 'allow_anonymous true' >"$SHARE/mqtt.conf"
	install "$TEST_TOP/tests/vm/volumes/idle_mqtt.py" "$SHARE/"
	on n1 netctl service add mqtt --share --instances 3 -- /usr/sbin/mosquitto -c /share/mqtt.conf
	wait_for "three backends" 20 patiently same_value n1 'ports :1884' length 3
	on client python3 -S /share/idle_mqtt.py $VIP 1884 $MQTT_CLIENTS >"$TMP/mqtt" </dev/null &
}

patiently() { "$@" || { sleep 2; false; }; }
mqtt_is_connected() { [ "$(tail -n 1 "$TMP/mqtt")" = $MQTT_CLIENTS ]; }
is_placed()
{
	get n3 apps 'map(select(.state == "running") | (.app | split("@")[0]) + ":" + .node) | sort | join(" ")' >"$TMP/placement" &&
		[ "$(<"$TMP/placement")" = "$PLACEMENT" ]
}
is_healthy() { on n3 netctl status --check >"$TMP/status" 2>&1; }

nothing_is_lost()
{
	wait_for "the placement $PLACEMENT" 48 patiently is_placed
	client_undisturbed postgres
	count=$((count + 1))
	assert_eq "$(in_session INCR count)" ":$count"$'\r' "the counter of Redis"
	assert_eq "$(wc -l <"$SHARE/job-starts")" 1 "starts of the job"
	wait_for "the MQTT clients" 30 patiently mqtt_is_connected
}

# QEMU exits when its guest reboots.
went_down()
{
	lacks -E 'stopped at|netctl: exec|nothing was changed|after [0-9]+ s|not return|another target' "$TMP/rolling" || fail "the rolling operation has failed"
	cluster status | has "^$1 off"
}

step "the applications start"
NETD_VERIFY=0 volumes_up $((LEASE_S * 1000))
start_postgres
start_redis
start_mqtt
on n3 ssi-run --job --detach --name job --node n3 sh -c 'echo >>/share/job-starts; exec sleep 100000'
wait_for "the job" 20 test -s "$SHARE/job-starts"
nothing_is_lost
wait_for "a healthy cluster" 20 patiently is_healthy

step "the nodes are patched and rebooted"
: >"$TMP/rolling"
at_exit 'cat "$TMP/rolling"'
on n1 netctl exec all --rolling --reboot --drain-timeout 2s -- sh -c 'hostname >>/share/patched' </dev/null >"$TMP/rolling" 2>&1 &
for node in n2 n3 n1; do
	wait_for "$node reboots" 100 patiently went_down $node
	step "$node boots"
	power_on $node
	on $node modprobe aesni_intel
done
assert_eq "$(xargs <"$SHARE/patched")" "n2 n3 n1"
nothing_is_lost
wait_for "a healthy cluster" 30 patiently is_healthy

step "the switch reboots"
on n1 netctl set failover off
for node in n1 n2 n3; do
	cluster cut $node
done
sleep $((LEASE_S + 5)) # the outage outlasts every lease
for node in n3 n2 n1; do
	sleep 5
	cluster heal $node
done
all_up n3
nothing_is_lost
on n1 netctl set failover on
wait_for "a healthy cluster" 30 patiently is_healthy
nothing_is_lost
clients_end
