#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that --source VIP chooses the address of an application's outgoing connections throughout its life.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
tmpdir
. "$TEST_TOP/tests/net/support/sources.sh"
SECOND=10.77.0.101 VIP6=fd77::100 SECOND6=fd77::101
cluster_vip
long_lease
for address in $SECOND/24 $VIP6/64 $SECOND6/64; do
	on n1 netctl vip add "$address"
done
on client sh -c 'exec python3 /share/who.py 5000 5001' &
on n2 ssi-run --detach --name who python3 /share/who.py 6000 6001
wait_get n1 "ports :6001/udp" length 4
wait_for "the client's server listens" 10 on client sh -c "ss -uln | grep -q :5001"

# calls_from EXPECTED NODE SOURCE HOST PORT: every kind of socket must use the address EXPECTED.
calls_from()
{
	on "$2" ssi-run --name call --source "$3" python3 /share/call.py "$4" "$5" $(($5 + 1)) >"$TMP/calls"
	assert_eq "$(cut -d' ' -f2 "$TMP/calls" | xargs)" "$1 $1 $1 $1 $1" "--source $3 on $2 to $4"
}

step "an address that is no VIP is refused"
assert_command 125 '10.77.0.9 is not a VIP.*netctl vip add' n1 ssi-run --source 10.77.0.9 true
assert_command 125 'without a port or prefix' n1 ssi-run --source $SECOND/24 true
assert_command 1 '10.77.0.9 is not a VIP' n1 netctl service add bad --source 10.77.0.9 -- sleep 100

step "every kind of socket uses the chosen VIP, in both families"
calls_from $SECOND n1 $SECOND 10.77.0.250 5000
calls_from $VIP n1 $VIP 10.77.0.250 5000
calls_from $VIP n1 vip 10.77.0.250 5000
calls_from $SECOND6 n3 $SECOND6 fd77::250 5000
calls_from $SECOND n1 $SECOND ::ffff:10.77.0.250 5000

step "the same holds towards applications on another node and on the same one"
for node in n1 n2; do
	calls_from $SECOND $node $SECOND $VIP 6000
	calls_from $SECOND6 $node $SECOND6 $VIP6 6000
done

step "localhost and the other family are unaffected"
calls_from 127.0.0.1 n2 $SECOND 127.0.0.1 6000
calls_from $VIP6 n1 $SECOND fd77::250 5000

step "the choice holds with other programs' routing rules"
on n3 sh -ec 'ip route add 10.77.0.0/24 dev eth0 table 100; ip rule add pref 100 to 10.77.0.250 lookup 100'
wait_for "n3 has seen the rule" 5 on n3 sh -c 'ip route show table 7947 | grep -q encap'
calls_from $SECOND n3 $SECOND 10.77.0.250 5000
on n3 ip rule add pref 90 uidrange 4000-4000 lookup 100
wait_for "n3 has seen the second rule" 5 on n3 sh -c '! ip route show table 7947 | grep -q encap'
calls_from $SECOND n3 $SECOND 10.77.0.250 5000

# For each client, relay.py reports the source addresses of a new connection, and of a UDP socket that it keeps.
cat >"$NETDIR/share/relay.py" <<'EOF'
import socket, sys
server = socket.create_server(('', 7000))
kept = None
while True:
    client, _ = server.accept()
    with client, socket.create_connection(('10.77.0.250', 5000), 5) as new:
        if len(sys.argv) > 1 and not kept:
            kept = socket.socket(type=socket.SOCK_DGRAM)
            kept.connect(('10.77.0.250', 5001))
        seen = set()
        for s in filter(None, (new, kept)):
            s.send(b'?')
            seen.add(s.recv(100).split()[0])
        client.send(b' '.join(seen))
EOF
relays_from() { [ "$(on client timeout 3 nc -d $VIP 7000)" = "$1" ]; }

step "a service keeps the choice through a migration, a restart of netd and its own restart"
on n1 netctl service add relay --node n1 --source $SECOND -- python3 /share/relay.py keep
wait_for "the service's source" 10 relays_from $SECOND
on n1 netctl migrate relay n2
assert relays_from $SECOND
restart_netd n2
assert relays_from $SECOND
on n1 netctl service restart relay
wait_for "the source after a restart" 10 relays_from $SECOND

step "service set changes the choice"
assert_command 1 'is not a VIP' n1 netctl service set relay --source 10.77.0.9
on n1 netctl service set relay --source $VIP -- python3 /share/relay.py
wait_for "the first VIP" 10 relays_from $VIP
on n1 netctl service set relay --source $SECOND
wait_for "the second VIP" 10 relays_from $SECOND

step "without the VIP, the service uses the default, and status warns"
on n1 netctl vip del $SECOND
assert relays_from $VIP
assert status_matches n1 "service relay cannot connect from $SECOND, which is no longer a VIP"
on n3 ip route show table all | lacks "^default .*table 7946[0-9].* src $VIP "
on n1 netctl vip add $SECOND/24
wait_for "the returned VIP" 10 relays_from $SECOND
on n1 netctl service del relay

step "a checkpoint keeps the choice"
wait_get n1 "ports :7000" length 0
on n1 ssi-run --detach --name plain --source $SECOND python3 /share/relay.py
wait_for "the application's source" 10 relays_from $SECOND
wait_get n1 "ports :7000" length 2
on n1 netctl checkpoint plain /share/saved
wait_for "the application has ended" 10 app_is_gone plain
on n3 netctl restore /share/saved
wait_for "the source after the restore" 10 relays_from $SECOND
