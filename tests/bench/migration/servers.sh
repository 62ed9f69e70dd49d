# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Starts two nodes for the suites that migrate large servers, and has their common steps. RUNS must be set.
# shellcheck disable=SC2016,SC2034
O=$TEST_O
layer postgresql openssl mariadb-server sysbench
nodes_form()
{
	cluster_vip 2
	on n1 netctl set lease_ms 30000
} >/dev/null 2>&1
cluster_up 2 >/dev/null 2>&1
nodes_form
tmpdir

# measure APP WAIT-BEGIN WAIT-END: migrate APP back and forth. WAIT-END prints the longest wait since WAIT-BEGIN.
# Sets the medians $waited, $frozen and $total, all in milliseconds.
measure()
{
	local i waits=() totals=() freezes=()
	for ((i = 1; i <= RUNS; i++)); do
		$2
		on n1 netctl migrate "$1" "n$((3 - $(get n1 apps '.[0].node[1:]')))" -j >"$TMP/moved" || die "cannot migrate $1: $(cat "$TMP/moved")"
		sleep 1 # the first requests on the target count too
		$3 >"$TMP/wait"
		waits+=("$(cat "$TMP/wait")") totals+=("$(jq '.[0].total_ms | round' "$TMP/moved")") freezes+=("$(jq '.[0].frozen_ms | round' "$TMP/moved")")
		echo "# $1: waited ${waits[-1]} ms; $(jq -c '.[0] | {frozen_ms, total_ms, rounds, throttle_percent, bytes, frozen_bytes, compared_bytes, data_compared_bytes, workers}' "$TMP/moved")"
	done
	waited=$(median "${waits[@]}") total=$(median "${totals[@]}") frozen=$(median "${freezes[@]}")
}

# stop APP PORT
stop()
{
	on n1 netctl signal "$1" KILL >/dev/null
	wait_get n1 apps length 0 10
	wait_get n1 "ports :$2" length 0 10
}

# disks_begin BYTES: each node gets an ext4 file system in /mnt/disk, because its root is in memory.
disks_begin()
{
	local node
	for node in n1 n2; do
		on $node sh -ec "mkdir -p /mnt/disk; truncate -s $1 /share/disk-$node
			mkfs.ext4 -qF /share/disk-$node; mount -o loop /share/disk-$node /mnt/disk; rm /share/disk-$node"
	done
}

# disks_end APP
disks_end()
{
	local node
	wait_for "the record is removed" 60 on n1 netctl data forget "$1" >/dev/null
	for node in n1 n2; do
		wait_for "the disk is free" 120 on $node umount /mnt/disk 2>/dev/null
	done
}

# Prints the sum of the peak sizes of the tracker and of the images, in kB, until the file $TMP/over exists.
watch_extra()
{
	local node peak=0 now
	until [ -e "$TMP/over" ]; do
		for node in n1 n2; do
			now=$(on $node sh -c '{ du -sk /run/netssi/images; ps -o rss= -C ssi-tracker; } 2>/dev/null | awk "{ n += \$1 } END { print n }"')
			((now <= peak)) || peak=$now
		done
		sleep 0.2
	done
	echo $peak
}

# ---- PostgreSQL with 200 transactions a second ----

PG=/usr/lib/postgresql/17/bin PG_DATA=/mnt/disk/postgres pg_host=$VIP
sql() { on client $PG/psql -X -h $pg_host -U postgres -Atq -c "$1" postgres; }
postgres_is_up() { sql 'select 1' >/dev/null 2>&1; }
pgbench() { on client $PG/pgbench -h $pg_host -U postgres "$@" postgres; }

# The measuring client stays connected, so that no process starts or exits for it. pgbench buffers its log, so the
# last line may be half written.
postgres_wait_begin() { since=$(on client sh -c 'cat /tmp/waits.* | wc -l'); }
postgres_wait_end()
{
	on client sh -c 'cat /tmp/waits.*' | sed '$d' | awk -v since="$since" 'NR > since && $3 - $7 > n { n = $3 - $7 } END { print n / 1000 }'
}

# postgres_create TABLES-MB
# It runs as root, because the baselines need CAP_SYS_RESOURCE for another user. A library hides that.
postgres_create()
{
	disks_begin $(((3 * $1 + 4096) << 20))
	cc -shared -fPIC -nostdlib -o "$NETDIR/share/user.so" -xc - <<<'int getuid(void) { return 65534; } int geteuid(void) { return 65534; }'
	echo 'select 1' >"$NETDIR/share/select.sql"
	on n1 sh -c "install -d -o 65534 -m 700 $PG_DATA && LD_PRELOAD=/share/user.so $PG/initdb -N -A trust -U postgres $PG_DATA &&
		echo host all all all trust >>$PG_DATA/pg_hba.conf" >/dev/null
}

# postgres_command BUFFERS-MB
postgres_command() { postgres=(env LD_PRELOAD=/share/user.so "$PG/postgres" -D "$PG_DATA" -h '*' -k '' -c "shared_buffers=$1MB" -c max_wal_size=256MB -N 600); }

# postgres_fill TABLES-MB
postgres_fill()
{
	wait_for "PostgreSQL" 60 postgres_is_up
	pgbench -i -q -I dtGvp -s $((($1 + 14) / 15)) 2>/dev/null
	sql "create extension if not exists pg_prewarm; select pg_prewarm('pgbench_accounts'), pg_prewarm('pgbench_accounts_pkey'); checkpoint" >/dev/null
}

# postgres_begin BUFFERS-MB TABLES-MB
postgres_begin()
{
	postgres_create "$2"
	postgres_command "$1"
	on n1 ssi-run --detach --name postgres --data $PG_DATA "${postgres[@]}" >/dev/null
	postgres_fill "$2"
}

has_transactions() { (($(sql 'select count(*) from pgbench_history') >= $1)); }

postgres_unload() { on client sh -c 'pkill -x pgbench; rm -f /tmp/waits.*'; }

# postgres_load CONNECTIONS: replaces the clients, and returns when nearly every backend has worked.
postgres_load()
{
	postgres_unload
	sql 'truncate pgbench_history'
	pgbench -n -c $(($1 - 1)) -R 200 -T 86400 >/dev/null 2>&1 &
	pgbench -n -c 1 -R 1000 -T 86400 -f /share/select.sql -l --log-prefix /tmp/waits >/dev/null 2>&1 &
	wait_for "the clients" 60 on client sh -c 'cat /tmp/waits.* 2>/dev/null | grep -q .'
	wait_for "their first transactions" 120 has_transactions $((4 * $1))
}

measure_postgres() { measure postgres postgres_wait_begin postgres_wait_end; }

postgres_end()
{
	stop postgres 5432
	disks_end postgres
}
