#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Release 0.5 copied the main routing table. An upgrade replaces the copy, and a return restores it, while a UDP server with a
# wildcard address keeps answering from the VIP.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release released
cluster_up
tmpdir
cp "$TEST_TOP/tests/net/support/clients/route_probe.py" "$NETDIR/share"
on n2 sh -ec 'ip route add default via 10.77.0.250; ip route add default via fd77::250'
cluster_vip
long_lease
on n1 netctl vip add $VIP6/64
on client python3 /share/route_probe.py serve client &
on n2 ssi-run --detach --name echo python3 -c 'import socket
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("", 5354))
while True: s.sendto(*s.recvfrom(99))'
wait_get n3 "ports :5354/udp" 'length > 0' true
on client count-udp -i 1 $VIP 5354 >"$TMP/replies" &
client=$!
wait_for "replies" 10 grep -q , "$TMP/replies"

copies() { on n2 sh -c 'ip route show table 7948; ip -6 route show table 7948' | grep -c ' via ' || :; }
has_copies() { [ "$(copies)" = "$1" ]; }
sources() { on n2 ssi-run --name probe python3 /share/route_probe.py ask 10.77.0.250 fd77::250 </dev/null | cut -d' ' -f5 | sort -u | xargs; }
for release in current released current; do
	step "n2 changes to the release $release"
	upgrade n2 $release
	wait_for "the routes of that release" 10 has_copies "$([ $release = current ] && echo 0 || echo 2)"
	assert_eq "$(sources)" "$VIP $VIP6"
done
on client pkill -TERM -x count-udp
wait $client || fail "$(tail -n 1 "$TMP/replies")"

step "the cleanup leaves no rule or route of either release"
on n2 netctl signal echo KILL
cluster netd n2 kill
on n2 netd --cleanup
on n2 sh -c 'for f in -4 -6; do ip $f rule; ip $f route show table all; done' | lacks 'proto 77'
