#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# Tests membership and recovery with TIPC and the shipped systemd unit: a crash of netd, a kernel panic, a node that is
# paused and later resumed, a simultaneous power loss on all nodes, and the removal of netd's kernel state.
CLUSTER=$TEST_TOP/tests/vm/cluster
BEARER=eth0
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
tmpdir

step "netd.service is active before a cluster exists"
for n in n1 n2 n3; do
	assert_eq "$(on $n systemctl is-active netd)" active "netd.service on $n"
	assert_fails 4 on $n netctl status 2>/dev/null
done

step "init and join over TIPC"
cluster_form
assert_eq "$(get n2 nodes '[.[].transport] | unique | join(" ")')" tipc
on n2 tipc link list

step "systemd restarts a crashed netd, and the node keeps its incarnation"
incarnation=$(get n1 nodes '.[] | select(.node == "n2").incarnation')
# netd holds the cluster key in memory, so it must not dump core under settings that make other processes do
# so.
assert_eq "$(on n2 systemctl show -P LimitCORESoft netd)" 0
on n2 sysctl -qw kernel.core_pattern=/run/core.%e
# Wait for the exec of sleep. Before that, the core file would be named after the shell.
on n2 sh -c 'ulimit -c unlimited; sleep 1000 & until grep -qx sleep /proc/$!/comm; do :; done; kill -ABRT $!; wait' || :
pid_of_netd() { on n2 systemctl show -P MainPID netd; }
before=$(pid_of_netd)
on n2 prlimit --pid "$before" --core=unlimited
on n2 systemctl kill -s ABRT netd
started_again() { local now; now=$(pid_of_netd) && [ "$now" != "$before" ] && [ "$now" != 0 ]; }
wait_for "systemd starts netd again" 20 started_again
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3 20
assert_eq "$(get n1 nodes '.[] | select(.node == "n2").incarnation')" "$incarnation"
assert_eq "$(on n2 sh -c 'echo /run/core.*')" /run/core.sleep "core files"

expose
NODES="n1 n2 n3"
share=$VMDIR/share
cp "$TEST_O/bin/count-client" "$share/"
at_exit "rm -f '$share/count-client' '$share/acknowledged'"
up_is() { wait_get "$1" nodes '[.[] | select(.state == "up")] | length' "$2" "${3:-90}"; }
state_is() { wait_get n1 nodes ".[] | select(.node == \"$1\").state" "$2" "${3:-30}"; }
run_at() { on "$1" ssi-run --detach --name redis-server redis-server --port 6379 --protected-mode no --save '' --maxclients "$2"; }
who() { on client timeout 10 redis-cli -h $VIP config get maxclients 2>/dev/null | tail -n 1; }
answers_as() { [ "$(who)" = "$1" ]; }
ended() { on n1 netctl signal redis-server KILL 2>/dev/null || :; wait_get n1 apps length 0 20; }
serve_on() { run_at "$1" "$2"; wait_get n1 "ports :6379" '.[0].node' "$1" 30; wait_for "$1 answers" 30 answers_as "$2"; }

step "n2 panics: TIPC reports it unreachable long before its lease expires"
serve_on n2 100
on n1 netctl set tolerance_ms 50
on n1 netctl set lease_ms 8000
wait_get n1 nodes '.[] | select(.node == "n2").lease_left_ms > 6000' true 20
on n2 sh -c 'sync; echo 1 >/proc/sys/kernel/sysrq; (sleep 0.2; echo c >/proc/sysrq-trigger) >/dev/null 2>&1 &' || :
at=$(now_ms)
wait_get n1 nodes '.[] | select(.node == "n2") | "\(.state) \(.suspect)"' 'up true' 6
echo "suspected after $(($(now_ms) - at)) ms"
assert_match "$(on n1 netctl status || :)" 'node n2 is unreachable'
assert_match "$(on n1 journalctl -u netd -o cat)" 'n2 is no longer reachable over TIPC'
state_is n2 dead
echo "dead after $(($(now_ms) - at)) ms"
crashed() { cluster log n2 | has -a 'sysrq triggered crash'; }
assert crashed
cluster check >/dev/null || : # the panic was intentional
on n1 netctl set tolerance_ms 500
wait_get n3 "ports :6379" length 0 5
on n1 netctl set suspend_ms 0
wait_for "a refusal" 20 refused 6379
cluster start n2
up_is n1 3
assert_empty on n2 systemctl --failed --plain --no-legend
assert_eq "$(get n1 apps length)" 0

step "n2 is paused, n3 takes over its port, then n2 resumes"
serve_on n2 100
on client /share/count-client -w -t 300 -i 20 $VIP >"$TMP/count" 2>"$TMP/err" </dev/null &
counter=$!
counting() { grep -q '^[0-9]' "$TMP/count"; }
wait_for "the client counts" 20 counting
cluster stop n2
state_is n2 dead
wait_get n1 "ports :6379" length 0 5
serve_on n3 200
cluster cont n2
for i in 1 2 3 4 5 6 7 8 9 10; do assert_eq "$(who)" 200 "the server that responds while n2 resumes"; done
up_is n1 3
wait_get n2 "ports :6379" '.[0].node' n3 30
wait_get n2 apps '[.[] | select(.node == "n2")] | length' 0
wait_get n2 status '.[0].state' up 30 # The other nodes see the new incarnation before n2 does.
assert_empty on n2 ss -Htan "src $VIP"
assert_eq "$(who)" 200
on client pkill -TERM -x count-client
wait $counter || :
tail -n 1 "$TMP/count"
assert_match "$(tail -n 1 "$TMP/count")" ' wrong=0 '
ended

step "all nodes lose power at the same time and reboot"
serve_on n1 100
on n3 sh -c 'i=8000; while netctl set lease_ms $i >/dev/null; do echo $i >>/share/acknowledged; i=$((i + 1)); done' 2>/dev/null &
writer=$!
touch "$share/acknowledged"
some() { [ "$(wc -l <"$share/acknowledged")" -gt 5 ]; }
wait_for "some changes are acknowledged" 60 some
pids=()
for n in $NODES; do cluster kill $n & pids+=($!); done
wait "${pids[@]}"
wait $writer || :
last=$(tail -n 1 "$share/acknowledged")
pids=()
for n in $NODES; do cluster start $n & pids+=($!); done
wait "${pids[@]}"
for n in $NODES; do
	up_is $n 3
	wait_get $n vips '.[0] | "\(.addr) \(.state)"' "$VIP up" 60
	assert_eq "$(get $n ports '[.[] | select(.state != "leased")] | length')" 0 "port claims from before the power loss"
	now=$(on $n netctl set -j | jq '.[] | select(.key == "lease_ms").value')
	[ "$now" -ge "$last" ] && [ "$now" -le $((last + 1)) ] || fail "lease_ms is $now on $n, $last was acknowledged"
	assert_empty on $n systemctl --failed --plain --no-legend
done
assert refused 6379
serve_on n2 100
ended

step "after netd is stopped, --cleanup removes all of its kernel state"
kernel()
{
	on n3 sh -c 'ip rule; ip -N route show table all | sort; ip neigh show nud permanent; bridge fdb show dev eth0 | sort
		ls /sys/fs/bpf; find /sys/fs/cgroup -name "ssi-*"; nft list tables; tipc bearer list; lsmod | grep -c "^ssi_core"
		cat /proc/sys/net/ipv4/conf/eth0/accept_local; ip -o link | grep -c ssi-hold || :'
}
on n3 ssi-run --detach --name nap sleep 1000
wait_get n3 vips '[.[0].nodes[] | .state] | unique | join(" ")' up
assert_match "$(kernel)" 'lookup 7946'
assert_fails 1 on n3 netd --cleanup 2>/dev/null
on n3 netctl signal nap KILL
wait_get n3 apps length 0
on n3 systemctl stop netd
on n3 netd --cleanup
helpers_gone() { prints_nothing on n3 find /sys/fs/cgroup -name 'ssi-keeper-*'; }
wait_for "systemd removes the scopes of the helpers" 10 helpers_gone
kernel | tee -a /dev/stderr | lacks -E '7946|netssi|ssi-|proto 77|eth:eth0' || fail "netd --cleanup left the state shown above"
assert_eq "$(on n3 sh -c 'lsmod | grep -c "^ssi_core" || :')" 0 "modules"
on n3 ip -o link show | lacks ssi-hold || fail "the hold device is left"
assert_eq "$(on n3 cat /proc/sys/net/ipv4/conf/eth0/accept_local)" 0 accept_local
