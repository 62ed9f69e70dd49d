#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that an application's outgoing connections migrate with it, both to an external server and to other
# applications.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

source_ports() { get "$1" ports "[.[] | select(.state == \"leased\")] | length"; }
have_source_ports() { [ "$(source_ports n1)" = 3 ]; }
wait_for "all have source ports" 10 have_source_ports
uses_them() { [ -n "$(on "$1" sysctl -n net.ipv4.ip_local_reserved_ports)" ]; }
for n in n1 n2 n3; do
	wait_for "$n uses its leased ports" 10 uses_them $n
done

counted() { on "$1" netctl logs "$2" --lines 1 | cut -d, -f1; }
# counts_on APP NODE: wait until the counter of APP advances on NODE.
counts_on()
{
	local was
	was=$(counted "$2" "$1")
	wait_for "$1 makes progress on $2" 10 counts_beyond "$1" "$2" "$was"
}
counts_beyond() { local now; now=$(counted "$2" "$1"); [[ $now =~ ^[0-9]+$ ]] && [ "$now" -gt $(($3 + 3)) ]; }
moved_connections() { get n2 "ports --app $1" '[.[] | select(.state == "connection")] | length'; }
calls_from() { [ "$(on client ss -Htn state established sport = :6379 | grep -c "$VIP:")" = 1 ]; }

step "a client of an external server migrates away and back"
on client redis-server --port 6379 --protected-mode no --save '' --daemonize yes >/dev/null
wait_for "the server outside answers" 5 on client redis-cli ping
on n1 ssi-run --detach --name out count-client -i 5 -t 600 10.77.0.250
wait_for "the client makes progress" 5 counts_beyond out n1 0
wait_for "a connection from the VIP" 5 calls_from
for node in n3 n2 n1; do
	on n2 netctl migrate out $node
	counts_on out $node
done
assert_eq "$(moved_connections out)" 1 "claims of connections"
assert_eq "$(on client redis-cli info stats | tr -d '\r' | sed -n 's/^total_connections_received://p')" 3 "connections to the server (two of redis-cli)"

on n1 netctl ports --app out
on n2 netctl signal out TERM
logged() { on n1 sh -c "cat /run/netssi/log/out.log" | has '^summary .*resets=0 reconnects=0 wrong=0'; }
wait_for "the client reports no errors" 5 logged

full || exit 0
step "a program that opens connections continuously migrates"
# Three of the four threads let the server close first, because closing on the client side keeps the port in
# TIME_WAIT for a minute.
cat >"$NETDIR/share/calls" <<'X'
import socket, threading, time
n = [0] * 4
def call(i):
    while True:
        s = socket.create_connection(("10.77.0.250", 6379), 60)
        s.settimeout(60)
        text = b"%d" % n[i]
        answer = b"$%d\r\n%s\r\n" % (len(text), text)
        s.sendall(b"ECHO %s\r\n" % text)
        if i:
            s.sendall(b"QUIT\r\n")
            answer += b"+OK\r\n"
        f = s.makefile("rb")
        got = f.read(len(answer))
        if got != answer:
            print("wrong answer", got, flush=True)
        if i:
            f.read()
        else:
            time.sleep(0.005)
        f.close()
        s.close()
        n[i] += 1
for i in range(4):
    threading.Thread(target=call, args=(i,)).start()
while True:
    time.sleep(0.1)
    print(sum(n), flush=True)
X
on n1 ssi-run --detach --name calls python3 /share/calls
wait_for "the program connects" 10 counts_beyond calls n1 100
for node in n3 n2 n1 n3 n2 n1; do
	on n2 netctl migrate calls $node
	counts_on calls $node
done
assert_fails 1 on n1 grep -e wrong -e Error /run/netssi/log/calls.log
on n1 netctl signal calls KILL
wait_get n1 apps '[.[] | select(.app == "calls")] | length' 0
on n1 ssi-run --detach --name calls sleep 1000
assert_eq "$(on n1 netctl migrate calls n3 -j | jq '.[0].held_packets')" 0 "packets held for a program without sockets"

step "a Redis replica and its master both migrate"
redis n2
wait_get n1 "ports :6379" '.[0].node' n2
on n1 ssi-run --detach --name replica redis-server --port 6390 --protected-mode no --save '' --repl-timeout 3600 \
	--replicaof $VIP 6379
linked() { on client redis-cli -h $VIP -p 6390 info replication | has master_link_status:up; }
wait_for "the replica is linked" 20 linked
received() { on client redis-cli -h $VIP info stats | tr -d '\r' | sed -n 's/^sync_full://p'; }
assert_eq "$(received)" 1
copied() { [ "$(on client redis-cli -h $VIP -p 6390 get "$1")" = "$2" ]; }
for node in n3 n2; do
	on n1 netctl migrate replica $node
	on client redis-cli -h $VIP set at $node >/dev/null
	wait_for "the replica follows on $node" 10 copied at $node
done
on n1 netctl migrate redis-server n3
on client redis-cli -h $VIP set at master-on-n3 >/dev/null
wait_for "the replica follows the migrated master" 10 copied at master-on-n3
assert_eq "$(on client redis-cli -h $VIP info stats | tr -d '\r' | sed -n 's/^sync_full://p;s/^sync_partial_ok://p' | paste -sd' ')" "1 0" "synchronisations"

step "the port claim of a connection is released when the connection closes"
assert_eq "$(moved_connections replica)" 1
on n1 netctl signal redis-server KILL
wait_get n2 "ports --app replica" '[.[] | select(.state == "connection")] | length' 0 20

step "the port claim of a connected UDP socket is also released"
on n1 ssi-run --detach --name sends python3 -c 'import socket, time
s = socket.socket(type=socket.SOCK_DGRAM)
s.connect(("10.77.0.250", 9))
time.sleep(1000)'
sends() { [ -n "$(on n1 ss -Hun dst 10.77.0.250)" ]; }
wait_for "the UDP socket is connected" 5 sends
on n1 netctl migrate sends n2
assert_eq "$(moved_connections sends)" 1
on n1 netctl signal sends KILL
wait_get n2 ports '[.[] | select(.app == "sends")] | length' 0
