#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# nodes: 2
# layer: postgresql
# Migrates Debian's PostgreSQL service, which a drop-in runs under ssi-run, together with its data directory while
# pgbench runs. No connection may break, and no acknowledged transaction may be lost or duplicated. Before
# each of the first nine migrations, packages are upgraded under the running server. MOVES sets the number
# of migrations (default 3, or 21 in soak).
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/drop-ins/lib.sh"
: "${MOVES:=$(by_size 3 3 21)}"
. "$TEST_TOP/tests/net/support/programs.sh"
unit=postgresql@17-main app=postgresql-17-main
conf=/etc/postgresql/17/main data=/var/lib/postgresql/17/main bin=/usr/lib/postgresql/17/bin
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease
tmpdir

for node in n1 n2; do
	# Copy the directory up, because overlayfs cannot rename a directory from a lower layer.
	on $node sh -c "systemctl disable --now --quiet postgresql $unit; cp -a $data $data.new; rm -r $data; mv $data.new $data
		printf '%s\n' \"listen_addresses = '*'\" 'shared_buffers = 32MB' 'max_wal_size = 64MB' 'min_wal_size = 32MB' >$conf/conf.d/test.conf
		echo 'host all all 10.77.0.0/24 trust' >>$conf/pg_hba.conf"
done
add_drop_in n1 $unit
on n1 systemctl daemon-reload

sql() { on client $bin/psql -X -h $VIP -U postgres -At -c "$1" postgres; }
up() { sql 'select 1' >/dev/null 2>&1; }
# Opens a session with state that is private to its backend process.
begin()
{
	coproc SESSION { on client $bin/psql -X -h $VIP -U postgres -At postgres 2>&1; }
	said "create temp table known (n int); insert into known values (1); prepare next as update known set n = n + 1 returning n;
		select pg_advisory_lock(7); select 'begun';" begun
}
said()
{
	local line=''
	echo "$1" >&"${SESSION[1]}"
	until [ "$line" = "$2" ]; do
		read -r -t 120 line <&"${SESSION[0]}" || fail "expected '$2' in reply to '$1', got '$line'"
	done
}

step "start PostgreSQL and pgbench"
on n1 systemctl start $unit || fail "$(on n1 journalctl -u $unit -n 20 --no-pager)"
wait_for "an answer" 30 up
on client $bin/pgbench -h $VIP -U postgres -i -q -s 1 postgres 2>&1 | tail -n 1
begin
on client $bin/pgbench -h $VIP -U postgres -n -c 4 -T 3600 -P 5 postgres >"$TMP/bench" 2>&1 &
bench=$!
done_so_far() { sql 'select count(*) from pgbench_history'; }
transactions_exceed() { [ "$(done_so_far)" -gt "$1" ]; }
wait_for "transactions" 20 transactions_exceed 20

at=1
for ((i = 1; i <= MOVES; i++)); do
	at=$((3 - at))
	step "migration $i, to n$at"
	[ $i -gt 9 ] || upgrade n$((3 - at)) $app # upgrade packages under the running server
	migrate_alternating $i $app n$at 2>"$TMP/err" >"$TMP/move" || fail "$(cat "$TMP/err")"
	jq -r '.[0] | "freeze \(.frozen_ms | floor) ms, \(.sockets) connections by \(.connections_by) \(.connections_why), \(.bytes / 1024 | floor) KiB, \(.frozen_bytes / 1024 | floor) KiB while frozen"' "$TMP/move"
	wait_for "more transactions" 20 transactions_exceed "$(done_so_far)"
	said 'execute next;' $((i + 1))
	kill -0 $bench 2>/dev/null || fail "pgbench exited: $(tail -n 5 "$TMP/bench")"
	# A parallel query exercises dynamically created shared memory.
	assert_eq "$(sql "set debug_parallel_query = on; set parallel_setup_cost = 0; set min_parallel_table_scan_size = 0;
		select sum(abalance) = (select sum(bbalance) from pgbench_branches) from pgbench_accounts" | tail -n 1)" t "the sums"
done
said "select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid();" 1

step "every client transaction is stored exactly once"
on client pkill -ALRM -x pgbench # pgbench treats SIGALRM as the end of its run
wait $bench || fail "pgbench: $(tail -n 5 "$TMP/bench")"
grep -e processed -e failed "$TMP/bench" | tail -n 2
assert_match "$(cat "$TMP/bench")" 'failed transactions: 0 '
assert_eq "$(done_so_far)" "$(sed -n 's/.*actually processed: //p' "$TMP/bench")" "transactions in the database"
assert_eq "$(sql 'select (select sum(abalance) from pgbench_accounts) - sum(delta), (select sum(bbalance) from pgbench_branches) - sum(delta),
	(select sum(tbalance) from pgbench_tellers) - sum(delta) from pgbench_history')" '0|0|0' "differences of the sums"

step "systemctl on n1 controls the service on any node, and the data is consistent"
on n1 systemctl is-active $unit | has '^active$'
on n1 systemctl reload $unit
reloaded() { on n1 journalctl -u $unit -o cat | has 'received SIGHUP'; }
wait_for "the reload" 10 reloaded
on client env PGHOST=$VIP PGUSER=postgres $bin/pg_amcheck --install-missing postgres
many=$(done_so_far)
on n1 systemctl stop $unit
on n1 journalctl -u $unit -o cat | has 'database system is shut down'
if [ $at = 2 ]; then
	on n1 systemctl start $unit
	wait_for "an answer" 60 up
	assert_eq "$(get n1 apps '.[0].node')" n2 "the node with the data directory"
	assert_eq "$(done_so_far)" "$many" "transactions after a restart"
	on n1 systemctl stop $unit
fi
on n$at ssi-run --detach --name $app --user postgres --data $data -- $bin/postgres -D $data -c config_file=$conf/postgresql.conf
wait_for "an answer" 30 up
assert_eq "$(done_so_far)" "$many" "transactions after a restart"
on n$at netctl logs $app | has 'database system was shut down at'
