#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# parts
# A shadow protects an application during and after migrations and drains, and a migration to its node uses it.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
if full; then parts onto rewriter busy settings programs third aged source-cut target-cut drain; else parts onto; fi
if [ ${#PARTS[@]} -gt 1 ]; then # each part needs a cluster of its own
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
LEASE_MS=5000
tmpdir
cluster_up
cluster_vip

DATA=/srv/cache
shadow_on() { wait_get "$1" 'apps cache' '.[0].shadow | "\(.state) \(.node) \(.rounds > 0)"' "usable $2 true" 30; }
events() { get "$1" 'history cache' "map(select(.event == \"$2\")) | length"; }
change() { head -c "$1" /dev/urandom | cli -x SET changed; }
result() { jq -c ".[0] | $1" "$TMP/result"; }
migrate() { on n3 netctl -j migrate cache "$@" >"$TMP/result"; }

# The interval is so long that only migrations make rounds. The application runs on n1, and its shadow is on n2.
start()
{
	on n1 mkdir -p $DATA
	on n1 netctl service add cache --node n1 --data $DATA -- redis-server --protected-mode no --save '' --dir $DATA
	wait_for "an answer" 20 answers
	head -c 30M /dev/urandom | cli -x SET large
	cli SET state old
	on n1 sh -c "echo old >$DATA/state"
	on n1 netctl drain n3
	on n1 netctl service set cache --shadow 1h
	shadow_on n1 n2
	on n1 netctl resume n3
	cli SET state new
	on n1 sh -c "echo new >$DATA/state"
}

# runs_on NODE STATE
runs_on()
{
	wait_get "$1" 'apps cache' '.[0] | "\(.node) \(.state)"' "$1 running" 30
	wait_for "an answer" 20 answers
	assert_eq "$(cli GET state) $(on "$1" cat $DATA/state) $(cli STRLEN large)" "$2 $2 $((30 << 20))"
}

# The first CRIU makes the last round, and the second one is that of the migration.
gate_dump() { gate_criu n1 "$IN_DUMP && [ -e /run/shut ] && ! mkdir /run/first 2>/dev/null"; }
migrate_until_dump()
{
	on n1 sh -c 'rm -rf /run/first /run/at-gate; touch /run/shut'
	migrate n2 &
	wait_for "the dump of the migration" 30 on n1 test -e /run/at-gate
}

# Prints the body of the next reply on the connection WEB.
page()
{
	local line
	printf 'GET / HTTP/1.1\r\nHost: web\r\n\r\n' >&"${WEB[1]}"
	while read -r -t 20 line <&"${WEB[0]}" && [[ $line != [0-9]* ]]; do :; done
	echo "$line"
}

# Sets `second` to the shadow's node, and starts a migration there that waits for the stopped inbox.
migrate_until_inbox()
{
	wait_get n1 'apps cache' '.[0].shadow.state' usable 30
	second=$(shadow_node n1 cache)
	on "$second" pkill -STOP -x ssi-inbox
	migrate "$second" &
	wait_get n1 moves length 1
}

part_onto()
{
	start
	count_begin
	step "a dry run and --max-pause leave the shadow alone"
	migrate n2 --dry-run
	assert_eq "$(result .uses_shadow)" true
	! migrate n2 --max-pause 1ms || fail "--max-pause was ignored"

	step "a cancelled migration shows its progress, and leaves the shadow usable"
	change 3M
	migrate n2 --bandwidth 200k &
	wait_get n1 moves '.[0].sent_bytes > 0' true
	on n1 netctl cancel cache
	! wait $! || fail "the migration was not cancelled"
	assert_eq "$(events n1 shadow-lost)" 0

	step "the migration sends only the changes, and keeps the connections"
	migrate n2
	assert_eq "$(result '[.uses_shadow, .bytes < 15e6, .sockets > 0]')" '[true,true,true]' "$(result .)"
	runs_on n2 new
	assert_empty on n2 sh -c "find /srv -maxdepth 1 -name '*shadow*'"

	step "a shadow that is lost during the migration is replaced by a full copy"
	migrate_until_inbox
	on "$second" pkill -KILL -x ssi-inbox
	wait $! || fail "$(cat "$TMP/result")"
	assert_eq "$(result '[.uses_shadow, .bytes > 30e6]')" '[null,true]'
	runs_on "$second" new

	step "so is a shadow whose restore fails after the switchover"
	wait_get n1 'apps cache' '.[0].shadow.state' usable 30
	second=$(shadow_node n1 cache)
	on "$second" sh -c 'mkdir /run/netssi/faults; touch /run/netssi/faults/completion'
	migrate "$second"
	assert_eq "$(result .uses_shadow) $(on "$second" ls /run/netssi/faults)" "null trace"
	runs_on "$second" new
	count_end
}

part_rewriter()
{
	step "a program that rewrites its memory gets an ordinary migration, whose freeze is shorter"
	cp "$TEST_TOP/tests/bench/migration/shadow_load.py" "$NETDIR/share"
	on n1 netctl service add cache --node n1 -- python3 /share/shadow_load.py rewrite 128
	wait_for "the first pass" 20 log_has n1 cache '[0-9]{4} [0-9]+\.'
	on n1 netctl service set cache --shadow 1h
	shadow_usable n1 cache
	migrate "$(shadow_node n1 cache)"
	assert_eq "$(result .uses_shadow)" null
}

retries() { grep -c 'retry 1 follows' "$NETDIR/log/n1/netd.log" || :; }
has_retried() { [ "$(retries)" -gt "$1" ]; }

part_busy()
{
	local before migration
	gate_criu n1 "$IN_DUMP"
	start
	step "a check that meets the tracker's tracer is repeated"
	before=$(retries)
	on n1 python3 -S -c 'import ctypes, os, sys, time
libc = ctypes.CDLL(None)
libc.prctl(15, b"ssi-inject")  # PR_SET_NAME
assert libc.ptrace(0x4206, int(sys.argv[1]), 0, 0) == 0  # PTRACE_SEIZE
open("/run/seized", "w")
while os.path.exists("/run/seized"): time.sleep(0.02)' "$(on n1 pgrep -x redis-server)" &
	wait_for "the tracer" 10 on n1 test -e /run/seized
	migrate n2 --dry-run &
	migration=$!
	wait_for "a retry" 5 has_retried "$before"
	on n1 rm /run/seized
	assert wait $migration

	step "a migration waits for the slow dump of a round"
	before=$(retries)
	on n1 touch /run/shut
	on n1 netctl set verify off
	wait_for "the dump of the round" 30 on n1 test -e /run/at-gate
	migrate n2 &
	migration=$!
	wait_for "a retry" 5 has_retried "$before"
	on n1 rm /run/shut
	assert wait $migration
	runs_on n2 new
}

# await_round_after COMMAND...: only a new epoch makes a round within the long interval.
await_round_after()
{
	local before
	before=$(get n1 'apps cache' '.[0].shadow.rounds')
	"$@"
	wait_get n1 'apps cache' ".[0].shadow | .state == \"usable\" and .rounds > $before" true 30
}

part_settings()
{
	local second
	start
	count_begin
	step "a running shadow follows the settings"
	await_round_after on n1 netctl set memory criu
	await_round_after on n1 netctl set memory auto
	await_round_after on n1 netctl set workers criu
	await_round_after on n1 netctl set verify off
	migrate n2
	assert_eq "$(result '[.uses_shadow, .verified]')" '[true,null]'

	step "a migration follows a setting that has not reached the shadow"
	migrate_until_inbox
	on n1 netctl set verify on
	on "$second" pkill -CONT -x ssi-inbox
	wait $! || fail "$(cat "$TMP/result")"
	assert_eq "$(result '[.uses_shadow, .verified]')" '[null,true]'
	runs_on "$second" new
	count_end
}

part_programs()
{
	local node
	step "worker processes keep their connections"
	on n1 netctl drain n3
	cat >"$NETDIR/share/nginx.conf" <<-'END'
		daemon off; user root; worker_processes 6; pid /run/nginx.pid; error_log stderr; events {}
		http { access_log off; keepalive_timeout 1h; server { listen 8081; return 200 "$pid $connection_requests\n"; } }
	END
	on n1 netctl service add web --node n1 --shadow 1h -- nginx -c /share/nginx.conf
	shadow_usable n1 web
	coproc WEB { on client socat - "tcp:$VIP:8081"; }
	worker=$(page)
	on n1 netctl -j migrate web n2 >"$TMP/result"
	assert_eq "$(result '[.uses_shadow, .workers.forked, .sockets]')" '[true,6,1]' "$(result .)"
	assert_eq "$(page)" "${worker% *} 2"

	step "an attached program keeps its input and output, also on the way back to its caller"
	mkfifo "$TMP/in"
	exec {input}<>"$TMP/in"
	on n1 setsid -w script -qec 'stty -echo; exec ssi-run --name lines --shadow 1h cat -n' /dev/null <"$TMP/in" >"$TMP/out" &
	for node in n2 n1; do
		shadow_usable n1 lines
		echo "before $node" >&"$input"
		assert_eq "$(get n1 "migrate lines $node" '.[0].uses_shadow')" true
		echo "after $node" >&"$input"
		wait_for "the output" 10 has "after $node" "$TMP/out"
	done
	assert_eq "$(tr -d '\r' <"$TMP/out" | grep -E '^ +[0-9]' | xargs)" "1 before n2 2 after n2 3 before n1 4 after n1"
}

part_third()
{
	start
	step "the last round survives a migration, and a power cut of the new node"
	cluster netd n2 stop # no further round can arrive
	migrate n3
	cluster kill n3
	cluster netd n2 start
	runs_on n2 old

	step "a round from the new node replaces the old one"
	cluster start n3
	wait_get n3 vips 'map(.state) | join(" ")' up 20
	wait_get n1 'apps cache' '.[0].shadow.state' usable 30
	second=$(shadow_node n1 cache) lost=$(events n1 shadow-lost)
	third=$([ "$second" = n1 ] && echo n3 || echo n1)
	cli SET state newer
	on n2 sh -c "echo newer >$DATA/state"
	migrate "$third"
	shadow_on n2 "$second"
	assert_eq "$(events n1 shadow-lost)" "$lost"
	cluster kill "$third"
	runs_on "$second" newer
}

part_aged()
{
	start
	step "status warns if a round from before a migration exceeds --shadow-max-age"
	on n1 netctl service set cache --shadow 2s --shadow-max-age 12s
	wait_get n1 'apps cache' '.[0].shadow | .rounds > 1 and .age_ms < 2000' true 30
	on n2 pkill -STOP -x ssi-inbox
	migrate n3
	wait_get n3 'apps cache' '.[0].shadow | .state == "unusable" and .age_ms > 12000' true 30
	is_reported() { { on n3 netctl status || :; } | has 'cache has no .* shadow: .*older than --shadow-max-age'; }
	wait_for "the warning" 15 is_reported
	on n2 pkill -CONT -x ssi-inbox
	shadow_on n3 n2
}

part_source-cut()
{
	gate_dump
	start
	step "a migration that is cancelled before its dump keeps the shadow"
	migrate_until_dump
	on n1 netctl cancel cache &
	wait_get n1 moves '.[0].step == "aborted" or length == 0' true
	on n1 rm /run/shut
	wait
	runs_on n1 new
	wait_get n1 'apps cache' '.[0].shadow.rounds >= 3' true 30
	assert_eq "$(events n1 shadow-lost)" 0

	step "a power cut of the source resumes the last round, without the changes that the migration has sent since"
	migrate_until_dump
	cli SET state newer
	on n1 sh -c "echo newer >$DATA/state"
	cluster kill n1
	runs_on n2 new
}

part_target-cut()
{
	gate_dump
	start
	count_begin
	step "the application stays after a power cut of the target, and gets another shadow"
	migrate_until_dump
	cluster kill n2
	on n1 rm /run/shut
	! wait $! || fail "the migration has succeeded"
	runs_on n1 new
	wait_get n1 'apps cache' '.[0].shadow | "\(.state) \(.node)"' "usable n3" 30
	count_end
}

part_drain()
{
	start
	count_begin
	step "a dry run leaves the shadow where it is"
	on n1 netctl drain n1 --dry-run | has 'cache would migrate to n2'
	assert_eq "$(get n1 'apps cache' '.[0].shadow.node')" n2

	step "a drain fills a second shadow, and then migrates to the node of the first"
	on n1 netctl drain n1 2>&1 | has 'waiting until cache has a second shadow'
	runs_on n2 new
	assert_eq "$(events n1 shadow-lost)" 0
	shadow_on n1 n3

	step "without a third node, the drain uses the shadow"
	on n1 netctl -j drain n2 >"$TMP/result"
	assert_eq "$(result '.moved[0].uses_shadow')" true
	runs_on n3 new
	count_end
}

"part_${PARTS[0]}"
