#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 200
# runs in: check, check-full
# An application that nobody has replaced continues when its node returns, and no other one does.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip

n3_is() { wait_get n1 nodes '.[] | select(.node == "n3").state' "$1" 30; }
cut_off() { cluster cut n3 && n3_is dead; }
rejoined() { wait_for "the new incarnation" 30 on n3 netctl set nodes_min 0; }
rejoin() { cluster heal n3 && n3_is up && rejoined; }
pid() { get n1 "apps $1" '.[0] | "\(.node):\(.pid)"'; }
suspended() { wait_get n1 status '[.[0].problems[].problem | capture("(?<app>.*) is suspended").app] | join(" ")' "$1"; }
ended() { wait_for "the end of $1" 10 on n3 sh -c "! pgrep -fx '$1'"; }
# job NAME: starts an attached job that exits with 7 once /share/NAME exists.
job()
{
	on n1 ssi-run --job --name "$1" --node n3 sh -c 'echo begun; until [ -e /share/$0 ]; do sleep 0.2; done; echo done; exit 7' "$1" \
		</dev/null >"$TMP/$1" 2>&1 &
	wait_for "the job" 10 grep -q begun "$TMP/$1"
}
exits_with() { local status=0; wait "$2" || status=$?; assert_eq $status "$1"; }

step "a job and a service with data continue with their connections, while another service fails over"
on n3 mkdir /srv/db
on n3 netctl service add db --data /srv/db --health tcp:6379 -- redis-server --protected-mode no --save ''
on n1 netctl service add free --node n3 -- sleep 1d
on client socat tcp-l:7100 system:'while sleep 0.1; do echo $SOCAT_PEERADDR; done' &
on n3 ssi-run --detach --name caller socat -u tcp:10.77.0.250:7100,retry=10 open:/share/called,creat,append
on n3 ssi-run --detach --name twice sleep 2d
job sim
SIM=$!
session
assert_eq "$(in_session INCR n)" 1
wait_for "the outgoing connection" 10 grep -qx "$VIP" "$NETDIR/share/called"
cut_off
wait_get n1 'service show free' '.[0] | .state == "running" and .nodes != ["n3"]' true
on n2 ssi-run --name twice true
suspended 'caller db sim'
assert_eq "$(get n1 jobs '.[0].state')" frozen
on n1 netctl service show db | has 'db is suspended'
echo 'INCR n' >&"${SESSION[1]}"
assert_fails 124 on client timeout 1 redis-cli -h $VIP PING
: >"$NETDIR/share/called"
rejoin
read -r -t 30 reply <&"${SESSION[0]}"
assert_eq "$reply $(get n1 'service show db' '.[0] | "\(.state) \(.restarts)"')" '2 running 0'
wait_for "the outgoing connection" 30 awk 'END { exit NR < 30 }' "$NETDIR/share/called"
ended 'sleep [12]d'
touch "$NETDIR/share/sim"
exits_with 7 $SIM
assert has -x 'done' "$TMP/sim"
full || exit 0

step "the service can still migrate, and a server keeps its socket on its home node"
on n1 netctl migrate db n2
on n1 netctl migrate db n3
on n1 ssi-run --detach --name away redis-server --port 6380 --bind 127.0.0.1 --unixsocket /run/away.sock --save ''
wait_for "the server" 10 on n1 redis-cli -s /run/away.sock SET key kept
on n1 netctl migrate away n3
on n1 redis-cli -s /run/away.sock PING

step "a stop, a deletion, a signal, the port's new owner and a forgotten directory end a suspension"
on n3 mkdir /srv/lost
for name in stopped deleted changed; do on n1 netctl service add $name --nodes n3 -- sleep 3d; done
on n3 ssi-run --detach --name killed sleep 3d
on n3 ssi-run --detach --name lost --data /srv/lost sleep 3d
on n3 ssi-run --detach --name port count-server 7001
on n1 netctl service add web --share --instances 3 -- count-server 7002
backend=$(pid web@n3)
job interrupted
INTERRUPTED=$!
cut_off
on n1 netctl service stop stopped
on n1 netctl service del deleted
on n1 netctl service add deleted --nodes n3 --no-wait -- sleep 4d
on n1 netctl service add changed --nodes n3 --no-wait -- sleep 4d
on n1 netctl signal killed KILL
on n1 netctl data forget lost
on n1 ssi-run --detach --name other count-server 7001
on n1 pkill -TERM -f '^ssi-run --job --name interrupted'
exits_with 125 $INTERRUPTED
suspended 'away caller changed db web@n3'
assert_fails 1 on n1 timeout 20 env --ignore-signal=PIPE redis-cli -s /run/away.sock PING
rejoin
ended 'sleep 3d|count-server 7001'
wait_get n1 apps 'map(select(.cmd == "sleep 4d").app) | join(" ")' 'changed deleted'
wait_get n1 'ports :7002' 'any(.node == "n3")' true
assert_eq "$(pid web@n3) $(in_session INCR n)" "$backend 3"
assert_eq "$(on n1 redis-cli -s /run/away.sock GET key) $(on n1 redis-cli -p 6380 GET key)" 'kept kept'

step "the applications also outlast a dead netd"
cluster netd n3 kill
n3_is dead
cluster netd n3 start
rejoined
assert_eq "$(in_session INCR n)" 4

step "nothing is replaced while failover is off, until that expires"
on n1 netctl migrate free n3
before=$(pid free)
on n1 netctl set failover off
get n2 status '.[0].problems[].problem' | has 'failover is off for another 3[56]'
on n1 netctl export | lacks failover
cluster cut n3
wait_get n3 status '.[0].state' fenced 20
sleep 5 # more than another lease
rejoin
assert_eq "$(pid free) $(in_session INCR n)" "$before 5"
job late
LATE=$!
on n1 netctl set failover_off_ms 1000
wait_get n1 set '.[] | select(.key == "failover").value' on

step "the end of suspend_ms frees the ports, and a job's caller learns of the loss"
cut_off
on n1 netctl set suspend_ms 1000
exits_with 125 $LATE
wait_for "a refusal" 10 refused 6379
on n1 netctl set suspend_ms 600000
rejoin
wait_for "the new instance" 20 answers
assert_eq "$(cli INCR n)" 1

step "a node that has rebooted starts its services at once"
cluster kill n3
n3_is dead
cluster start n3
wait_get n1 'service show changed' '.[0].state' running 30
suspended ''
