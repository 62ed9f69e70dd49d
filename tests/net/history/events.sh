#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 200
# runs in: check, check-full
# The history names the actor and the cause of each event, and notify.d gets the important ones despite failures.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip

story() { wait_get n2 "history $1" 'map(.event) | join(",")' "$2" 20; }
last() { get n2 "history $1" "map(select(.event == \"$2\"))[-1] | $3"; }
# program NODE NAME CODE
program() { on "$1" sh -c 'mkdir -p ${0%/*}; printf "#!/bin/sh\n%s\n" "$1" >$0; chmod +x $0' "/etc/netssi/notify.d/$2" "$3"; }
# as_user LOGIN_UID NODE COMMAND...
as_user() { on "$2" sh -c '[ ! -e /proc/self/loginuid ] || echo $0 >/proc/self/loginuid; SUDO_UID=$0 SUDO_USER=operator exec "$@"' "$1" "${@:3}"; }

step "commands have an actor and no secret, and those without an effect have no event"
on n3 netctl -j history -f cache >"$TMP/followed" &
as_user 4711 n2 netctl service add cache --node n3 --env PASSWORD=hunter2 -- sh -c 'exec sleep 1d' hunter2
as_user 4711 n2 netctl service set cache --stop-timeout 7s
assert_eq "$(last cache 'service set' '"\(.actor) \(.detail)"')" 'operator changed --stop-timeout from none to 7s'
for value in 50 50 500; do on n1 netctl set balance_high $value || [ $value = 500 ]; done
story balance_high set
on n1 netctl token >"$TMP/token"
on n2 netctl migrate cache n1 --dry-run
as_user 4711 n2 netctl migrate cache n1
wait_get n2 'history cache' '.[-1] | "\(.event) \(.actor) \(.cause) \(.downtime_ms > 0)"' 'migrated operator netctl migrate true'
on n2 netctl -j history | lacks -F -e hunter2 -e "$(head -n1 "$TMP/token")"
cluster log n2 | has 'service-add cache, by operator'

step "the actor follows a command to another node"
as_user 4711 n2 ssi-run --detach --name remote --node n3 true
as_user 4711 n2 netctl exec n3 -- netctl set balance_memory_high 50
wait_get n2 'history remote' '.[0].actor' operator
wait_get n2 'history balance_memory_high' '.[0].actor' operator

step "a job has a result"
assert_fails 3 on n2 ssi-run --job --name sum sh -c 'exit 3' </dev/null
story sum submitted,started,failed
assert_eq "$(last sum failed .cause)" 'exit status 3'

step "the node that delivers an event fails, while another program hangs"
on n1 netctl set suspend_ms 0
# After a split vote, the default lease would expire on the other nodes, which would add events.
on n1 netctl set lease_ms 5000
on n1 ssi-run --detach --job --name long --node n1 sleep 1d
story long submitted,started
program n1 log 'touch /share/begun; exec sleep 1d'
on n1 netctl notify test &
wait_for "the delivery" 10 test -e "$NETDIR/share/begun"
for node in n2 n3; do
	program $node hang 'exec sleep 1d'
	program $node log 'echo "$NETSSI_EVENT $(jq -r .object)" >>/share/log'
done
cluster kill n1
story cache 'service add,starting,running,service set,updated,migrated,failover,running'
wait_for "the notifications" 20 grep -q failover "$NETDIR/share/log"
assert_eq "$(paste -sd, "$NETDIR/share/log")" 'notify test null,dead n1,lost long,failover cache'
for node in n2 n3; do on $node rm /etc/netssi/notify.d/hang; done

step "all nodes and commands tell the same"
cluster start n1
wait_get n2 'history n1' '.[-1].event' up 30
wait_get n2 status '.[0] | "\(.healthy) \(.recent_events | map(.event) | join(" "))"' 'true failover lost' 30
on n2 netctl service show cache | has 'failover .*node n1 .*memory and connections were lost'
ALL=$(get n2 history tojson)
for node in n1 n3; do wait_get $node history tojson "$ALL"; done
assert_eq "$(jq -sr 'map(.id) | tojson' "$TMP/followed")" "$(get n2 'history cache' 'map(.id) | tojson')"
assert_eq "$(get n2 'history --since now' length)" 0
on n2 netctl history
full || exit 0

step "the history outlasts a power cut of all nodes"
on n1 rm /etc/netssi/notify.d/log
for node in n1 n2 n3; do cluster kill $node; done
for node in n1 n2 n3; do cluster start $node; done
wait_get n3 history ".[:$(jq length <<<"$ALL")] | tojson" "$ALL" 30
wait_get n2 status '.[0].healthy' true 30

step "a failing program is reported, and gets the event again"
program n2 flaky 'test -e /share/repaired && echo $NETSSI_EVENT >>/share/flaky'
assert_fails 1 on n2 netctl notify test
wait_get n3 status '.[0].problems | any(.problem | test("notify.d/flaky on n2"))' true
touch "$NETDIR/share/repaired"
wait_for "the second attempt" 20 grep -q 'notify test' "$NETDIR/share/flaky"
on n2 netctl notify test

step "frequent events displace neither other classes nor other objects"
on n2 sh -c 'for i in $(seq $0); do netctl set queue_max $i; done >/dev/null' "${EVENTS:-1150}"
wait_get n3 'history queue_max' 'length < 1100' true
story balance_high set
story sum submitted,started,failed
assert_eq "$(last queue_max set '.detail | split(" ")[-1]')" "${EVENTS:-1150}"

step "commands for many different jobs displace no other commands"
on n2 netctl drain n3
on n2 sh -c 'seq $0 | xargs -P 4 -I{} sh -c "ssi-run --job --detach --nodes n3 --name batch{} true && netctl signal batch{} TERM" >/dev/null' "${EVENTS:-1150}"
wait_get n3 history 'map(select(.event == "signal")) | length < 1100' true
story balance_high set
assert_eq "$(get n2 'history cache' '.[0].event')" 'service add'
