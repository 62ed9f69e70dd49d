#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 20000
# parts
# Real servers go through many rounds under load. No client sees an error, netssi's processes do not grow, and the last
# round can be resumed. ROUNDS sets their number.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
parts redis postgres java
: "${ROUNDS:=$(by_size 150 150 10000)}"
case ${PARTS[*]} in
redis) ;;
postgres) layer postgresql ;;
java) layer default-jre-headless ;;
*) layer postgresql default-jre-headless ;;
esac
tmpdir
cluster_up
cluster_vip
long_lease
. "$TEST_TOP/tests/net/support/programs.sh"
on n1 netctl set shadow_freeze_percent 100

add() { on n1 netctl service add "$1" --shadow 100ms "${@:2}"; }

# Prints the anonymous kB and the fds of netssi's processes. The least of several samples excludes the round under way.
# On overlayfs, the supervisor keeps the 256 files that were written last open, so those do not count.
usage()
{
	# shellcheck disable=SC2016
	on "$1" bash -c 'for pid in $(pgrep -x "netd|ssi-(run|tracker|data|outbox|inbox)"); do
		[ "$(</proc/$pid/comm)" = ssi-run ] && written="/srv/*" || written=none
		for i in {1..20}; do
			mapfile -t fds < <(find /proc/$pid/fd -mindepth 1 ! -lname "$written")
			[[ $(</proc/$pid/status) =~ RssAnon:[[:space:]]*([0-9]+) ]] && echo $pid ${BASH_REMATCH[1]} ${#fds[@]}
			sleep 0.17
		done 2>/dev/null &
	done; wait' | awk '!n[$1]++ { kb[$1] = $2; fds[$1] = $3 } $2 < kb[$1] { kb[$1] = $2 } $3 < fds[$1] { fds[$1] = $3 }
		END { for (pid in n) if (n[pid] == 20) { all_kb += kb[pid]; all_fds += fds[pid] }; print all_kb, all_fds }'
}

# The count would begin again with a new shadow, for example after a failed verification.
rounds_until()
{
	local status now=0 before changed=$SECONDS
	while ((now < $2)); do
		sleep "$(by_size 2 2 20)"
		status=$(get n1 "apps $1" '.[0].shadow | tojson')
		echo "$SECONDS s: $status"
		before=$now now=$(jq '.rounds // 0' <<<"$status")
		((now == before)) || changed=$SECONDS
		((now >= before && SECONDS - changed < 60)) ||
			fail "the rounds ended after $before: $(on n1 netctl history "$1")"
		load_lives
	done
}

soak()
{
	local node kb fds
	local -A early
	shadow_usable n1 "$1"
	FIRST=$(app_node n1 "$1") SECOND=$(shadow_node n1 "$1")
	rounds_until "$1" $((ROUNDS / 5))
	for node in $FIRST $SECOND; do
		early[$node]=$(usage "$node")
	done
	rounds_until "$1" "$ROUNDS"
	for node in $FIRST $SECOND; do
		read -r kb fds <<<"$(usage "$node")"
		echo "kB and fds on $node: ${early[$node]} early, $kb $fds at the end"
		assert [ "$kb" -le $((${early[$node]% *} + 4096)) ]
		assert [ "$fds" -le $((${early[$node]#* } + 12)) ]
	done
}

take_over()
{
	shadow_current n1 "$1"
	cluster kill "$FIRST"
	wait_get "$SECOND" "apps $1" '.[0] | "\(.state) \(.node)"' "running $SECOND" 20
	wait_for "port $2" 10 port_open "$2"
}

soak_redis()
{
	local digest
	add redis -- redis-server --protected-mode no --save '' --enable-debug-command yes
	wait_for "an answer" 20 answers
	cli DEBUG POPULATE 20000 key 500
	count_begin -c 8
	soak redis
	count_end
	digest=$(cli DEBUG DIGEST)
	take_over redis 6379
	assert_eq "$(cli DEBUG DIGEST)" "$digest"
}

PG=/usr/lib/postgresql/17/bin
sql() { on client $PG/psql -X -h $VIP -U postgres -At -c "$1" postgres; }
soak_postgres()
{
	local bench started
	# PostgreSQL refuses to run as root.
	cc -shared -fPIC -nostdlib -o "$NETDIR/share/user.so" -xc - <<<'int getuid(void) { return 65534; } int geteuid(void) { return 65534; }'
	on n1 sh -ec 'cp -a /var/lib/postgresql/17/main /srv/pg; cd /srv/pg; chown 65534 .
		echo "host all all all trust" >pg_hba.conf; touch pg_ident.conf postgresql.conf'
	add postgres --data /srv/pg -- env LD_PRELOAD=/share/user.so $PG/postgres -D /srv/pg -h '*' -k '' -c shared_buffers=16MB
	wait_for "PostgreSQL" 20 sql 'select 1'
	started=$(sql 'select pg_postmaster_start_time()')
	on client $PG/pgbench -h $VIP -U postgres -i -q -I dtGp postgres
	on client $PG/pgbench -h $VIP -U postgres -n -c 4 -R 20 -T 20000 postgres >"$TMP/bench" 2>&1 &
	bench=$!
	load connections sh -ec "until [ -e /run/over ]; do $PG/psql -X -h $VIP -U postgres -Atc 'select 1' postgres; sleep 0.5; done"
	soak postgres
	over
	on client pkill -ALRM -x pgbench # pgbench treats SIGALRM as the end of its run
	wait $bench || fail "pgbench: $(tail -n 5 "$TMP/bench")"
	take_over postgres 5432
	assert_eq "$(sql 'select pg_postmaster_start_time()')" "$started"
	assert_eq "$(sql 'select count(*) from pgbench_history')" "$(sed -n 's/.*actually processed: //p' "$TMP/bench")"
	assert_eq "$(sql 'select sum(abalance) - (select sum(delta) from pgbench_history) from pgbench_accounts')" 0
}

soak_java()
{
	files
	add java -- java -Xmx64m -m jdk.httpserver -b 0.0.0.0 -p 8082 -d /srv/www -o none
	wait_for "port 8082" 30 port_open 8082
	load downloads bash -o pipefail -c "$(downloads)" - "http://$VIP:8082" large --limit-rate 2M
	soak java
	over
	take_over java 8082
	wait_get "$SECOND" 'history java' 'any(.event == "failover" and (.detail | test("resumed")))' true
	on client curl -sS --fail "http://$VIP:8082/large" | cmp - "$TMP/www/large"
}

for part in "${PARTS[@]}"; do
	step "$part"
	"soak_$part"
	[ "$part" != "${PARTS[-1]}" ] || break
	cluster start "$FIRST"
	wait_get "$FIRST" status '.[0].state' up 20
	on n1 netctl service remove "$part"
done
