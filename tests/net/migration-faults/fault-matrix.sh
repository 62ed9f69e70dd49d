#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Injects every kind of fault at each step of a migration from n1 to n3. CRIU on either node waits on a gate
# file, so the migration is at a known step when the fault occurs. Whether the migration completes or
# aborts, exactly one copy of the server must run, its clients must keep their connections, and nothing may
# be left behind. Set CASES="prepared kill-netd n1" (one case per line) to select cases, and CROWD
# to add that many busy connections. BY=ssi_core expects the module to migrate them. MEGABYTES gives the server
# that much data, which a client keeps changing. WORKERS adds a server with worker processes.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/workers.sh"
cluster_up
gate_criu n1 "$IN_MIGRATION"
gate_criu n3 "$IN_MIGRATION"
cluster_vip
# Use a long lease so that a transient fault does not count as a node failure.
on n1 netctl set lease_ms 20000
# The memory stream needs the target's CRIU before the freeze; hold_restore covers that case.
[ -n "${MEGABYTES-}" ] || on n1 netctl set memory criu
tmpdir

# Each case names the migration step, the fault and the fault's argument.
table="
prepared       kill-netd n1
prepared       kill-netd n3
prepared       kill-criu n1
prepared       stop-netd n1
prepared       stop-netd n3
prepared       cut n1
prepared       cut n3
prepared       delay n1
prepared       delay n3
prepared       full n1
prepared       full n3
prepared       new-leader
image-complete kill-netd n1
image-complete kill-netd n3
image-complete kill-criu n1
image-complete kill-criu n3
image-complete stop-netd n1
image-complete stop-netd n3
image-complete cut n1
image-complete cut n3
image-complete delay n1
image-complete delay n3
image-complete full n3
image-complete new-leader
image-complete leader-dies 0
image-complete leader-dies 0.02
image-complete leader-dies 0.04
image-complete leader-dies 0.06
image-complete leader-dies 0.1
"
# Without ssi_core, the restore worker builds the sockets of the fast path.
[ -z "${CROWD-}" ] || [ -n "${BY-}" ] || table+="
image-complete kill-builder unconnected
image-complete kill-builder connected
"

# ---- Fault injection and recovery. ----
leader() { get n2 nodes '.[] | select(.leader) | .node'; }
other_leader() { local l; l=$(leader 2>/dev/null) && [ -n "$l" ] && [ "$l" != "$was" ]; }
# Simulate delay with short outages: late packets are usually retransmissions.
stutter() { local i; for i in 1 2 3 4 5 6; do cluster cut "$1"; on client sleep 0.2; cluster heal "$1"; on client sleep 0.1; done; }
find_builder()
{
	# shellcheck disable=SC2016
	builder=$(on n3 sh -c 'for p in $(pgrep ^ssi-); do [ $(stat -c %s /proc/$p/fd) -lt $0 ] || echo $p; done' $((CROWD / 2)))
	[ -n "$builder" ]
}
restored() { [ "$(on n3 ss -Htn state established 'sport = :6379' | wc -l)" -ge "$CROWD" ] && on n3 pgrep -x redis-server >/dev/null; }
# kill_builder WHEN: kill it with its sockets still unconnected, or when the restored processes have them.
kill_builder()
{
	local builder
	wait_for "the sockets exist before the restore" 20 find_builder
	if [ "$1" = connected ]; then
		on n3 pkill -STOP -x netd
		on n3 rm /run/shut
		wait_for "the restore" 15 restored
	fi
	on n3 kill -KILL "$builder"
	on n3 pkill -CONT -x netd
}
fault()
{
	case $1 in
	kill-netd) cluster netd "$2" kill ;;
	kill-criu) on "$2" pkill -KILL -f 'criu.*( swrk|--rpc)' ;;
	kill-builder) kill_builder "$2" ;;
	stop-netd) on "$2" pkill -STOP -x netd ;;
	cut) cluster cut "$2" ;;
	delay) stutter "$2" & stutter=$! ;;
	full) # shellcheck disable=SC2016 # expanded on the node
		on "$2" sh -c 'mount -o remount,size=$(($(df --output=used -k /run/netssi/images | tail -n 1) + 4))k /run/netssi/images' ;;
	leader-dies) was=$(leader) ;; # killed $2 s after the gate opens: before, during or after the switchover
	new-leader)
		was=$(leader)
		on "$was" pkill -STOP -x netd
		[ "$was" = n2 ] || wait_for "another leader" 30 other_leader
		;;
	esac
}
repair()
{
	case $1 in
	kill-netd) cluster netd "$2" start ;;
	stop-netd) on "$2" pkill -CONT -x netd ;;
	cut) cluster heal "$2" ;;
	delay) wait $stutter ;;
	full) on "$2" mount -o remount,size=75% /run/netssi/images ;;
	new-leader) on "$was" pkill -CONT -x netd ;;
	leader-dies) cluster netd "$was" start ;;
	esac
}

# ---- Invariants after each case. ----
count() { sed -n 's/^\([0-9]*\),.*/\1/p' "$TMP/count" | tail -n 1; }
counts_past() { [ "$(count)" -gt "$1" ]; }
check_progress()
{
	kill -0 "$COUNTER" 2>/dev/null || fail "connections broke: $(cat "$TMP/count.err") $(tail -n 1 "$TMP/count")"
	wait_for "the client makes progress" 40 counts_past "$(($(count) + 1))"
	[ -z "${CROWD-}" ] || crowd_says '^[0-9]'
	[ -z "${WORKERS-}" ] || client check
}
crowd_says() { local line=; read -r -t 130 line <&"${MANY[0]}" || :; assert_match "$line" "$1"; }
settled() { for n in n1 n2 n3; do same_value $n moves length 0 && same_value $n apps '.[0].state' running || return 1; done; }
copies() { local n sum=0; for n in n1 n2 n3; do sum=$((sum + $(on $n pgrep -c -x redis-server || :))); done; echo $sum; }
pythons() { local n; for n in n1 n2 n3; do on $n pgrep -c -f '^python3 /share/workers.py' || :; done | sort -n | xargs; }
one_copy() { [ "$(copies)" = 1 ] && { [ -z "${WORKERS-}" ] || [ "$(pythons)" = '0 0 8' ]; }; }
at() { get n2 apps '.[0].node'; }
all_up() { same_value n2 nodes '[.[] | select(.state == "up")] | length' 3; }
clean()
{
	local n at
	at=$(at)
	[ "$(on "$at" pgrep -c -x redis-server || :)" = 1 ] || return 1
	for n in n1 n2 n3; do
		prints_nothing on $n sh -c 'ls /run/netssi/images 2>/dev/null; nft list tables | grep CRIU; pgrep -f "[c]riu.*( swrk|--rpc)"; :' || return 1
		[ "$n" = "$at" ] || prints_nothing on $n ls /run/netssi/apps || return 1
		same_value $n "ports :6379" '.[0] | "\(.node) \(.state)"' "$at owned" || return 1
	done
}
step_is() { same_value n2 moves '.[0].step' "$1"; }

gated()
{
	kill -0 "$move" 2>/dev/null || fail "the migration has ended early: $(cat "$TMP/move")"
	on "$gate" pgrep -f 'criu.*( swrk|--rpc)' >/dev/null
}

# The target's CRIU receives the memory stream, so it cannot wait at its gate. The restore worker is stopped instead.
hold_restore()
{
	worker=$(on n3 pgrep -n -x ssi-run-init)
	on n3 kill -STOP "$worker"
	on n1 rm /run/shut
}

try()
{
	local step=$1 gate=n1 move worker=
	shift
	step "$step: $*"
	[ "$step" = prepared ] || [ -n "${MEGABYTES-}" ] || gate=n3
	on $gate touch /run/shut
	on n2 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
	move=$!
	if [ -n "${MEGABYTES-}" ]; then
		wait_for "the end of pre-copy" 300 gated
		[ "$step" = prepared ] || hold_restore
	fi
	wait_for "the step" 20 step_is "$step"
	wait_for "CRIU at its gate" 20 gated
	fault "$@"
	on $gate rm -f /run/shut
	[ -z "$worker" ] || on n3 kill -CONT "$worker" || : # the fault may have ended it
	case $1 in
	stop-netd | cut | new-leader) hold_fault ;;
	leader-dies)
		on client sleep "$2"
		cluster netd "$was" kill
		;;
	esac
	[ "$1" = full ] || repair "$@"
	wait $move || :
	[ "$1" != full ] || repair "$@"
	wait_for "all nodes" 40 all_up
	wait_get n2 vips '[.[0].nodes[].state] | join(" ")' 'up up up' 40
	wait_for "the migration ends" 40 settled
	wait_for "one copy" 20 one_copy
	[ -z "${CROWD-}" ] || echo >&"${MANY[1]}"
	[ "$step $1" != "prepared full" ] || assert_eq "$(at)" n1 "the application's node after a full file system"
	wait_for "nothing is left" 20 clean
	check_progress
	echo "it is on $(at): $(tail -n 1 "$TMP/move")"
	[ "$(at)" = n1 ] || on n1 netctl migrate redis-server n1 >"$TMP/back" 2>&1 || fail "migrating back failed: $(cat "$TMP/back")"
	wait_for "the migration ends" 20 settled
}
# Keep the fault active long enough for the migration to proceed, if it can.
hold_fault() { on client sleep 1; }

if [ -n "${WORKERS-}" ]; then
	workers_install
	on n1 ssi-run --detach --name redis-server sh -c "python3 /share/workers.py 7000 & exec redis-server --protected-mode no --save ''"
	workers_connect
	client open writer files events signals receiver sender memory
else
	redis n1
fi
wait_for "an answer" 5 answers
if [ -n "${MEGABYTES-}" ]; then
	cp "$TEST_TOP/tests/bench/migration/redis_load.py" "$NETDIR/share/"
	on client python3 /share/redis_load.py $VIP 6379 fill "$MEGABYTES"
	on client python3 /share/redis_load.py $VIP 6379 write "$MEGABYTES" 2>/dev/null &
	for n in n3 n1; do
		on n1 netctl migrate redis-server $n -j | jq -e ".[0].memory_stream_bytes > $((MEGABYTES << 19)) and .[0].workers.forked >= ${WORKERS:-0}"
	done
fi
count_begin -i "${INTERVAL_MS:-5}" -c 3 -s "${SILENCE_MS:-30000}"
if [ -n "${CROWD-}" ]; then
	cp "$TEST_O/bin/crowd" "$NETDIR/share/"
	coproc MANY { on client /share/crowd $VIP 6379 "$CROWD" "${CROWD_RATE:-$CROWD}" redis 2>&1; }
	crowd_says ready
	for n in n3 n1; do
		on n1 netctl migrate redis-server $n -j | jq -e ".[0] | .fast_sockets >= $CROWD / 2 and .connections_by == \"${BY:-criu}\""
	done
fi
while read -r line; do
	[ -n "$line" ] || continue
	# shellcheck disable=SC2086
	try $line </dev/null # a command in a guest would read the other cases
done <<<"${CASES:-$table}"
step "the clients saw only pauses"
count_end
