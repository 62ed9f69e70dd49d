#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# layer: dovecot-imapd postgresql
# Random faults under a writing PostgreSQL and SQLite, mostly at a step of a migration. No acknowledged commit may be
# lost, a fault that stops writes must be reported within two leases, and the cluster must recover without help.
# SEED selects the order, and FAULTS the number.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
RANDOM=${SEED:-1}
faults=(power-cut partition pause netd-killed disk-error disk-full disk-hangs damage snapshot interrupted-move
	interrupted-grow owner-after-migration)
moments=(idle prepared dumping split mounted released resynchronizing)

# reach MOMENT: starts a migration of $app, and returns at that step, or when the migration has missed it.
reach()
{
	local port
	[ "$1" != idle ] || return 0
	port=$(volume "$app" .port)
	on n3 netctl migrate "$app" "$target" >"$TMP/migration" 2>&1 &
	case $1 in
	prepared) await_file "$target" "/sys/fs/cgroup/ssi.slice/ssi-$app.scope" ;;
	dumping) await_file "$source" "/run/netssi/images/$app/files.img" ;;
	split) await_file "$target" /proc/drbd "$port: cs:StandAlone" ;;
	mounted) await_file "$target" "/sys/fs/ext4/drbd$port" ;;
	released) await_file "$source" /proc/drbd "$port: cs:[A-Za-z]* ro:Secondary" ;;
	resynchronizing) await_file "$target" /proc/drbd "$port: cs:(WFBitMapS|SyncSource|Connected ro:Primary)" ;;
	esac || { missed=$((missed + 1)); cat "$TMP/migration"; }
}

declared_dead()
{
	reported_within $((2 * lease_ms))
	wait_for "the failure of $1" 30 slowly same_value n3 nodes ".[] | select(.node == \"$1\").state" dead
}
cut_power() { cluster kill "$1"; declared_dead "$1"; power_on "$1"; }

# The copies return to n1 and n2, because n3 answers the queries.
interrupt_move()
{
	on n3 netctl volume move "$app" "$target" n3 >/dev/null 2>&1 &
	wait_volume "$app" '.copies[1].node' n3
	cut_power "$1"
	recover
	read -r source target < <(volume "$app" '[.copies[].node] | join(" ")')
	[ "$source" != n3 ] || { on n3 netctl migrate "$app" "$target"; wait_healthy "$app"; }
	on n3 netctl volume move "$app" n3 "$(third "$app")"
}

interrupt_growth()
{
	local bytes=$(($(volume "$app" .bytes) + (8 << 20)))
	on n3 netctl volume grow "$app" --size $((bytes >> 20))M >/dev/null 2>&1 &
	wait_volume "$app" .bytes $bytes
	cut_power "$1"
}

is_rebuilt() { [ "$(on "$1" stat -c %s "$(image "$app")")" = "$(volume "$app" .bytes)" ]; }

inject()
{
	case $1 in
	power-cut) cut_power "$2" ;;
	partition) cluster cut "$2"; declared_dead "$2"; cluster heal "$2" ;;
	pause) cluster stop "$2"; declared_dead "$2"; cluster cont "$2" ;;
	disk-hangs)
		hang_disk "$2"
		reported_within $((2 * lease_ms))
		wait_for "a failed copy" 30 slowly same_value n3 volumes 'any(.[].copies[]; .state == "failed" or .state == "down")' true
		thaw_disk "$2"
		;;
	damage) on "$2" truncate -s $((RANDOM % 2 * 8))M "$(image "$app")"; wait_for "the new image" 30 slowly is_rebuilt "$2" ;;
	snapshot) cluster kill "$2"; restore_disk "$2"; declared_dead "$2"; power_on "$2" ;;
	interrupted-move) interrupt_move "$2" ;;
	interrupted-grow) interrupt_growth "$2" ;;
	owner-after-migration) on n3 netctl migrate "$app" "$target" >/dev/null 2>&1; cut_power "$target" ;;
	netd-killed) cluster netd "$2" kill; wait_for netd 20 slowly same_value "$2" vips '.[0].state' up ;;
	disk-error)
		break_disk "$2"
		wait_for "a failed copy" 30 slowly same_value n3 volumes 'any(.[].copies[]; .state == "failed")' true
		repair_disk "$2"
		;;
	disk-full)
		on "$2" sh -c 'fallocate -l 2G $0; cat /dev/zero >>$0' /var/lib/netssi-volumes/fill 2>/dev/null || :
		sleep $((lease_ms / 1000 + 1)) # the fault outlasts a lease
		client_continues "$([ "$app" = pg ] && echo lite || echo pg)"
		on "$2" rm /var/lib/netssi-volumes/fill
		;;
	esac
}

recover()
{
	all_up n3
	wait_for "the end of the migration" 40 slowly same_value n3 moves length 0
	client_continues lite
	client_continues pg
	wait_for "healthy volumes" 40 slowly same_value n3 volumes 'all(.state == "healthy" and .app)' true
	# A recent snapshot differs from the other copy. The report of that would satisfy reported_within.
	get n3 volumes '.[] | select(.saved_bytes > 0) | "netctl volume resolve \(.volume) \(.owner)"' | on n3 sh -e
	on n3 sh -ec 'netctl volume retry pg; netctl volume retry lite' >/dev/null # the next fault has another cause
}

on n1 systemctl stop postgresql@17-main
lease_ms=6000
volumes_up $lease_ms
ASK=n3 missed=0
on n1 sh -ec 'cd /var/lib/postgresql/17/main; echo "host all all all trust" >pg_hba.conf; touch pg_ident.conf
	printf "%s\n" "listen_addresses = '\''*'\''" "unix_socket_directories = '\'\''" "port = 5433" "shared_buffers = 4MB" \
		"max_connections = 20" "max_wal_size = 32MB" "min_wal_size = 32MB" "recovery_init_sync_method = syncfs" "autovacuum = off" >postgresql.conf'
on n1 netctl volume create pg --size 128M --nodes n1,n2 --from /var/lib/postgresql/17/main
on n1 netctl volume create lite --size 32M --nodes n2,n1
on n1 netctl service add pg --user postgres --stop-signal INT --volume pg:/srv/pg -- /usr/lib/postgresql/17/bin/postgres -D /srv/pg
add_sqlite lite
client_begin lite sqlite 7100 5
client_begin pg postgres 5433 5

# The two lists have coprime lengths, so 84 rounds have every combination.
first=$RANDOM rounds=${FAULTS:-$(by_size 2 12 50)}
for ((i = 0; i < rounds; i++)); do
	fault=${faults[(first + i) % 12]} moment=${moments[(first + i) % 7]} node=n$((RANDOM % 2 + 1)) app=lite
	((RANDOM % 3)) || app=pg
	read -r source target < <(volume $app '[.copies[].node] | join(" ")')
	case $fault in
	interrupted-* | owner-after-migration) moment=idle ;;
	damage | snapshot) [ "$moment" = idle ] || node=$source ;; # the target can have the only current copy
	esac
	[ "$fault" != snapshot ] || { snapshot_disk "$node"; client_continues lite; client_continues pg; }
	step "$((i + 1)) at $SECONDS s: $fault of $node; $app from $source to $target: $moment"
	reach "$moment"
	inject "$fault" "$node"
	recover
done
echo "$rounds faults, of which $missed missed their step; $(commits lite) and $(commits pg) commits"
assert [ $((missed * 4)) -le "$rounds" ]
assert_eq "$(sqlite 'pragma integrity_check')" ok
clients_end
verify_copies lite
verify_copies pg
