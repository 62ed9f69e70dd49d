#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# timeout: 900
# Kills the target's netd, its supervisor, the copy, or all three at each step of a migration with pre-copied
# connections. A capture on all of the target's interfaces must have no packet of the server, unless the server has
# resumed there. Then it kills the source before its sockets are in repair mode. POINTS and VICTIMS select cases.
. "${TEST_TOP:?}/tests/net/support/precopy.sh"
parts owned shared
if [ ${#PARTS[@]} -gt 1 ]; then # each part needs a cluster of its own
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
cluster_up
cluster_vip
tmpdir
if [ "${PARTS[0]}" = shared ]; then precopy_begin --share; else precopy_begin; fi

capture_begin()
{
	: >"$TMP/capture"
	on "$1" tcpdump -i any -lnt -s 128 -B 16384 --immediate-mode 'tcp src port 6379 or udp port 9' >>"$TMP/capture" 2>&1 &
	capture=$!
	wait_for "the capture" 20 grep -q 'listening on' "$TMP/capture"
}
# Writes the packets that the node has sent to $TMP/sent. The datagram shows that the capture has caught up. It avoids
# loopback, where ssi-streams may divert it. Only its address identifies it, because tcpdump decodes a datagram from port
# 49152 as another protocol.
capture_end()
{
	on "$1" bash -c 'echo >/dev/udp/10.77.0.250/9'
	wait_for "the end of the capture" 20 grep -qF '> 10.77.0.250.9:' "$TMP/capture"
	on "$1" pkill -x tcpdump
	wait $capture
	assert has '^0 packets dropped by kernel' "$TMP/capture"
	awk '($1 == "lo" || $2 == "Out") && /Flags/' "$TMP/capture" >"$TMP/sent"
}

# kill_on NODE VICTIM. The death of the copy's PID 1 ends all of its processes.
kill_on()
{
	case $2 in netd | all) cluster netd "$1" kill ;; esac
	case $2 in
	supervisor | all) on "$1" pkill -KILL -x ssi-run ;;
	copy) on "$1" pkill -KILL -o -x ssi-run-init ;;
	esac
	[ "$2" = netd ] || wait_for "the sockets are closed" 20 has_no "$1" established
}
has_no() { [ "$(sockets "$1" "$2")" = 0 ]; }
settled() { same_value n1 moves length 0 && same_value n2 moves length 0 && same_value n1 apps '.[0].state' running; }

try()
{
	local point=$1 victim=$2 waits=n2
	step "$point: kill $victim"
	[[ $point != sockets-* ]] || waits=n1
	capture_begin n2
	migrate_until n2 $waits "$point"
	assert [ "$(sockets n2 established)" -ge $((IDLE - 1)) ]
	kill_on n2 "$victim"
	case $victim in netd | all) cluster netd n2 start ;; esac
	proceed $waits
	wait $MOVE || :
	wait_for "the end of the migration" 60 settled
	wait_get n2 vips 'map(.state) | join(" ")' 'up up' 40
	if [ "$point $victim $(get n1 apps '.[0].node')" = 'switchover netd n2' ]; then
		capture_end n2
		lacks 'Flags \[[FR]' "$TMP/sent"
		migrate_losslessly n1
	else
		wait_for "no socket is left" 20 has_no n2 connected
		capture_end n2
		assert_empty head "$TMP/sent"
	fi
	check_clients
}

for point in ${POINTS:-sockets-copied sockets-dumped fast-path switchover}; do
	for victim in ${VICTIMS:-netd supervisor copy all}; do
		# The death of CRIU after the switchover loses the application; see docs/internals/migration.md.
		[ "$point $victim" = 'switchover copy' ] || try "$point" "$victim"
	done
done

step "the source's supervisor is killed while only the fence silences its sockets"
capture_begin n1
on n2 touch $FAULTS/processes.wait
migrate_until n2 n1 sockets-sent
kill_on n1 supervisor
proceed n2
wait $MOVE || :
wait_for "the end of the migration" 60 settled
wait_for "no socket is left" 20 has_no n1 connected
capture_end n1
lacks 'Flags \[[FR]' "$TMP/sent"
check_clients
