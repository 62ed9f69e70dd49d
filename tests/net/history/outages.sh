#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# parts
# runs in: check, check-full
# The history has the outages that change no table, and announces no loss before the loss is decided.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
if full; then parts switch stall alone routine shutdown recover undecided result link delivery voters; else parts switch; fi

events() { echo "map(select(.event == \"$1\"))"; }
wait_events() { wait_get n1 history "$(events "$1") | $2" "$3" "${4:-20}"; }
alarms() { get n1 history 'map(select(.important).event) | join(",")'; }
wait_state() { wait_get "$1" status '.[0].state' "$2" 30; }
install_notifier()
{
	for node in n1 n2 n3; do
		on $node sh -c 'mkdir -p ${0%/*}; printf "#!/bin/sh\n%s\n" "$1" >$0; chmod +x $0' /etc/netssi/notify.d/log \
			'[ ! -e /run/offline ] && echo "$(hostname) $NETSSI_EVENT $NETSSI_OBJECT" >>/share/log'
	done
}

switch()
{
	local began seconds
	step "each node records an outage of the switch, also after a restart of netd, and the operator is notified"
	install_notifier
	began=$(now_ms)
	for node in n1 n2 n3; do cluster cut $node; done
	for node in n1 n2 n3; do wait_state $node fenced; done
	wait_for "the provisional event" 5 on n2 test -s /var/lib/netssi/unwritten-events
	cluster netd n2 kill
	cluster netd n2 start
	cluster segment sh -c 'for port in v1 v2 v3; do bridge link set dev $port state forwarding; done'
	wait_events fenced 'map(.node) | sort | join(" ")' 'n1 n2 n3' 30
	seconds=$((($(now_ms) - began) / 1000 + 1))
	wait_events fenced "all(.detail | capture(\"for (?<s>[0-9.]+) s\").s | tonumber | . > 0 and . < $seconds)" true
	wait_events fenced 'all(.cause | test("no contact with a quorum"))' true
	wait_for "the notification" 10 grep -qs ' fenced n' "$NETDIR/share/log"
	wait_for "the end of the file" 5 on n2 test ! -e /var/lib/netssi/unwritten-events
}

stall()
{
	step "a stall during planned work is recorded without an alarm, and so is the end of that work"
	on n1 netctl set failover off
	cluster stop n3
	wait_get n1 status '.[0].problems | any(.problem | test("n3 is unreachable"))' true
	sleep 6 # the outage, which outlasts the lease
	cluster cont n3
	wait_events fenced 'map(select(.node == "n3").cause) | join(",")' 'netd was not running, or was stalled, when the lease expired'
	on n1 netctl set failover_off_ms 1000
	wait_events expired 'map(.object) | join(",")' failover
	assert_empty alarms
}

alone()
{
	step "the only node records the time in which its VIP was silent, but not a restart of netd"
	on n1 netctl vip add $VIP/24
	cluster netd n1 stop
	cluster netd n1 start
	wait_state n1 up
	cluster netd n1 kill
	sleep 16 # the outage, which outlasts even the lease for a restart
	cluster netd n1 start
	wait_events fenced 'map(.cause) | join(",")' 'netd was not running, or was stalled, when the lease expired'
	wait_events fenced 'all(.important and (.detail | test("frozen") | not))' true
}

routine()
{
	step "a new VIP, restarts of netd, a drain and a departure raise no alarm"
	on n1 netctl vip add $VIP/24
	on n1 netctl service add db --node n3 -- sleep 1d
	for node in n1 n2 n3; do
		cluster netd $node stop
		cluster netd $node start
		wait_state $node up
	done
	on n3 sh -ec 'netctl drain; netctl leave'
	wait_events left length 1
	assert_empty get n1 history "$(events fenced)[].cause"
	assert_empty alarms
}

shutdown()
{
	step "the last node of a cluster that was shut down has no outage"
	on n1 netctl shutdown
	cluster kill n2
	cluster kill n3
	wait_state n1 fenced
	cluster start n2
	cluster start n3
	for node in n1 n2 n3; do wait_state $node up; done # a node that is missing after the cancellation is an alarm
	on n1 netctl shutdown --cancel # follows the events that waited for the quorum
	assert_empty get n1 history "$(events fenced)[].cause"
	assert_empty alarms
}

recover()
{
	step "a recovery names its actor, although netd restarts before it can write"
	cluster kill n2
	cluster kill n3
	wait_state n1 fenced
	despite 'still has a quorum' on n1 env SUDO_USER=operator netctl recover --force
	wait_state n1 up
	wait_events recover 'map(.actor) | join(",")' operator
	wait_events fenced 'map(.cause) | join(",")' 'the node had no contact with a quorum of the voters'
}

undecided()
{
	local losses='map(select(.event == "lost" or .event == "failover") | "\(.event) \(.object)") | sort | join(",")'
	step "instances that continue are not lost, even if they were starting or already assigned to another node"
	on n1 netctl service add slow --no-wait --nodes n3 --health false --start-timeout 1h -- sleep 1d
	on n3 cp /bin/sleep /var/tmp/only-here
	on n2 cp /bin/sleep /var/tmp/only-here
	on n1 netctl service add moved --node n3 --nodes n2,n3 -- /var/tmp/only-here 1d
	on n2 rm /var/tmp/only-here
	wait_get n1 'apps slow' '.[0].health' failing
	status_matches n1 'slow on n3 is starting, and has not yet passed'
	cluster cut n3
	wait_get n1 'history moved' 'any(.event == "failed" or .event == "waiting")' true 30
	cluster heal n3
	wait_events resumed 'map(.object) | sort | join(" ")' 'moved slow' 30
	assert_empty get n1 history "$losses"
	wait_events fenced 'map("\(.node) \(.important)") | join(",")' 'n3 false'

	step "the losses are recorded once they are decided"
	on n1 netctl service add plain --node n3 -- sleep 1d
	cluster kill n3
	wait_get n1 'history plain' 'map(.event)[-2:] | join(",")' failover,running 30
	on n1 netctl set suspend_ms 0
	wait_get n1 history "$losses" 'failover plain,lost moved,lost slow' 20
}

result()
{
	local supervisor
	step "a job that ends during an outage keeps its exit status, while another application awaits its signal"
	on n1 ssi-run --detach --name signalled --node n3 sleep 1d
	supervisor=$(on n3 pgrep -x ssi-run)
	on n1 ssi-run --job --name brief --node n3 sh -c \
		'touch /share/began; until [ -e /share/cut ]; do sleep 0.05; done; echo done; exit 7' </dev/null &
	wait_for "the job" 10 test -e "$NETDIR/share/began"
	cluster cut n3
	touch "$NETDIR/share/cut"
	wait_events suspended 'map(.object) | sort | join(" ")' 'brief signalled' 30
	on n1 netctl apps | has 'no running applications.*--suspended'
	on n1 netctl signal signalled WINCH
	# The job's supervisor exits after its name has returned, and before the other supervisor takes the signal.
	on n3 pkill -STOP -x ssi-run
	cluster heal n3
	wait_events resumed 'map(.object) | join(" ")' brief 30
	on n3 sh -c 'kill -CONT $(pgrep -x ssi-run | grep -vxF "$0")' "$supervisor"
	assert_fails 7 wait $!
	wait_get n1 'history brief' '.[-1] | "\(.event): \(.cause)"' 'failed: exit status 7'
	on n3 pkill -CONT -x ssi-run
}

link()
{
	step "a director that cannot serve its VIP is recorded with its successor"
	on n1 netctl vip add $VIP/24 --mode front
	wait_get n1 vips '.[0].front != null' true
	node=$(get n1 vips '.[0].front')
	cluster segment nft -f - <<-EOF
		table bridge filter {
			chain forward {
				type filter hook forward priority 0;
				oifname v${node#n} ip daddr $VIP drop
			}
		}
	EOF
	wait_events unreachable 'map("\(.object) \(.node) \(.important)") | join(",")' "$VIP $node true" 60
	wait_events director '.[-1].detail' "replaces $node"
	cluster segment nft delete table bridge filter
	wait_events reachable 'map(.node) | join(",")' "$node" 60
}

delivery()
{
	step "another node delivers an event if the program fails on the first one"
	install_notifier
	on n1 netctl service add db -- sleep 1d
	on n1 netctl notify test
	read -r first _ <"$NETDIR/share/log"
	on "$first" touch /run/offline
	on n1 netctl signal db KILL
	wait_for "the notification" 20 grep -q 'failed db' "$NETDIR/share/log"
	wait_events notify-failed 'map(.node) | join(",")' "$first"
	assert_eq "$(grep -c 'failed db' "$NETDIR/share/log")" 1
}

voters()
{
	step "seven nodes are advised to have five voters, and are healthy without them"
	wait_get n1 status '.[0] | "\(.healthy) \(.advice | length)"' 'true 1' 30
	status_matches n1 'note .*netctl set voters 5'
	on n1 netctl set voters 5
	wait_get n1 status '.[0] | "\(.voters) \(.advice | length)"' '5 0' 30
}

[ ${#PARTS[@]} = 1 ] || fail "choose one part with PART="
[ "${PARTS[0]}" != voters ] || NODES=7
[ "${PARTS[0]}" != alone ] || NODES=1
cluster_up
cluster_form
[ "${PARTS[0]}" != voters ] || long_lease
"${PARTS[0]}"
