#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A node reboots within its lease. Verify that its local connections end, and that a new client can use their ports.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 60000
SERVER=tcp4:127.0.0.1:7001,sourceport=7002,reuseaddr

on n1 ssi-run --detach --name server redis-server --bind 127.0.0.1 --port 7001 --unixsocket /run/redis.sock --save ''
# The query is one of the clients.
has_clients() { on n1 redis-cli -p 7001 INFO clients | has "connected_clients:$(($1 + 1))"; }
ping_from() { on n1 sh -c "echo PING | socat -t 5 - ${SERVER/7002/$1},connect-timeout=60 2>&1 || :"; }
wait_for "the server" 10 has_clients 0
on n1 ssi-run --detach --name client socat $SERVER unix:/run/redis.sock
wait_for "the connections" 10 has_clients 2
on n1 netctl migrate server n2
on n1 netctl migrate client n3
assert has_clients 2

step "the client's node reboots, and another client connects from the same port"
cluster cut n3
cluster kill n3
cluster start n3
wait_get n1 apps length 1 20
# The periodic probes would need at least 29 s.
SLACK=1 wait_for "the end of the connections" 20 has_clients 0
ping_from 7002 | has PONG

# client_on_n3 NAME PORT SECONDS-BETWEEN-REQUESTS
client_on_n3()
{
	on n1 ssi-run --detach --name "$1" python3 -S -c 'import socket, sys, time
s = socket.create_connection(("127.0.0.1", 7001), source_address=("127.0.0.1", int(sys.argv[1])))
while True: s.send(b"ping\n"); assert s.recv(99); time.sleep(float(sys.argv[2]))' "$2" "$3"
	wait_for "the connection" 10 has_clients 1
	on n1 netctl migrate "$1" n3
}

step "a new client with the port of an unreachable client waits for the reboot"
client_on_n3 lost 7003 1000
cluster cut n3
cluster kill n3
ping_from 7003 >"$NETDIR/reply" &
wait_for "a retransmitted SYN" 5 eval 'on n1 ss -Htni state syn-sent sport 7003 | has retrans:'
cluster start n3
wait_for "the reply" 12 has PONG "$NETDIR/reply"
wait_get n1 apps length 1 20

step "the port of a connected client is refused"
client_on_n3 idle 7004 1000
ping_from 7004 | has 'Connection refused'
on n2 ssi-run --home n1 sh -c "socat -u /dev/null ${SERVER/7002/7004} 2>&1 || :" | has 'Connection refused'
assert has_clients 1
on n1 netctl signal idle KILL
wait_for "the end of the connection" 10 has_clients 0

step "a closed socket needs its node until it has delivered its data"
on n1 ssi-run --detach --name reader python3 -S -uc 'import os, socket, time
refused = socket.socket(); refused.bind(("127.0.0.1", 7007)); refused.connect_ex(("127.0.0.1", 1)) # it is no connection
s = socket.create_server(("127.0.0.1", 7006)).accept()[0]
while not os.path.exists("/share/read"): time.sleep(0.1)
print(len(s.makefile("rb").read()), "bytes"); time.sleep(600)'
on n1 netctl migrate reader n2
on n3 ssi-run --home n1 socat -u /dev/zero,readbytes=500000 tcp4:127.0.0.1:7006,sndbuf=1000000,retry=9
assert_command 1 'has read the rest' n3 netctl leave
touch "$NETDIR/share/read"
wait_for "the data" 10 log_has n2 reader '500000 bytes'
wait_get n2 'drain n3 --dry-run' '.[0].hanging' '[]'
on n1 netctl signal reader KILL

step "the server's node reboots while the client sends requests"
client_on_n3 busy 7005 0.05
cluster cut n2
cluster kill n2
cluster start n2
wait_get n1 apps length 0 20
on n3 cat /run/netssi/log/busy.log | has ConnectionResetError
