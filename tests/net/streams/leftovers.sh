#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Verifies that the remains of an earlier server or client do not affect its successor.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts listener renamed relative late_syn reservation fin_wait
cluster_up
cluster_vip

# succeed DIR PATH: the new server binds PATH from DIR, and renames it to DIR/sock, on which its predecessor listens.
succeed()
{
	local program='import contextlib, os, socket, sys
with contextlib.suppress(FileNotFoundError): os.unlink(sys.argv[3])
if not os.path.isabs(sys.argv[2]): os.chdir(os.path.dirname(sys.argv[3]))
s = socket.socket(socket.AF_UNIX); s.bind(sys.argv[2]); s.listen(); os.rename(sys.argv[2], sys.argv[3])
while True: s.accept()[0].send(sys.argv[1].encode())'
	sock=$1/sock
	on n1 mkdir -p "$1"
	on n1 python3 -S -c "$program" old "$sock" "$sock" &
	wait_for "the old server" 10 socket_says old
	on n1 ssi-run --detach --name successor python3 -S -c "$program" new "$2" "$sock"
	wait_for "the new server" 10 socket_says new
	for node in n2 n3 n1; do
		on n1 netctl migrate successor $node
		assert socket_says new
	done
}
socket_says() { [ "$(on n1 socat -u "unix-connect:$sock" -)" = "$1" ]; }

listener()
{
	step "a server migrates although its predecessor still listens on the replaced socket file"
	succeed /run/app /run/app/sock
}

renamed()
{
	step "a server migrates although it has renamed its socket over that of its predecessor"
	succeed /srv /srv/new
}

relative()
{
	step "a server migrates although it has replaced its predecessor's socket file by a relative path"
	succeed /srv sock
}

late_syn()
{
	local ports
	step "the answer to a SYN that reaches the server's former node late does not redirect the connection"
	on n1 ssi-run --detach --name traveller redis-server --port 6380 --save ''
	wait_get n1 'ports :6380' length 1
	on n1 netctl migrate traveller n2
	assert_eq "$(on n1 redis-cli -p 6380 ping)" PONG
	ports=$(links_to_n2 | awk '{ sub(/.*:/, "", $3); sub(/.*:/, "", $4); print $3 " . " $4 }' | paste -sd,)
	on n2 nft "table inet late { chain in { type filter hook input priority 0; ip saddr 10.77.0.1 tcp sport . tcp dport { $ports } drop; }; }"
	on n1 python3 -S -c 'import os, socket, time
s = socket.create_connection(("127.0.0.1", 6380))
def ping(): s.send(b"ping\n"); assert s.recv(9) == b"+PONG\r\n"
ping(); open("/share/connected", "w")
while not os.path.exists("/share/delivered"): time.sleep(0.02)
ping()' &
	wait_for "the SYN" 10 link_has_data
	on n1 netctl migrate traveller n3
	wait_for "the repeated SYN" 20 test -e "$NETDIR/share/connected"
	on n2 nft delete table inet late
	wait_for "the late SYN" 30 eval '! link_has_data'
	touch "$NETDIR/share/delivered"
	assert wait $!
}
links_to_n2() { on n1 ss -Htnp state established dst 10.77.0.2 | grep ssi-streams; }
link_has_data() { links_to_n2 | awk '$2 { found = 1 } END { exit !found }'; }

reservation()
{
	local program='import socket, sys, time
s = socket.create_connection(("127.0.0.1", 6379), source_address=("127.0.0.1", 40000))
for _ in range(int(sys.argv[1])): s.send(b"ping\n"); s.recv(9); time.sleep(0.05)'
	step "a client can use the port of one that was lost with its node"
	redis n2 --name server
	wait_for "the server" 10 answers
	on n2 ssi-run --detach --name lost python3 -S -c "$program" 100000
	wait_for "the connection" 10 clients_are 2
	on n2 netctl migrate lost n3
	on n2 netctl migrate server n1
	cluster kill n3
	wait_for "the reset" 20 clients_are 1
	on n2 netctl migrate server n2
	on n1 ssi-run --home n2 python3 -S -c "$program" 1
}
clients_are() { [ "$(cli client list | grep -c addr=)" = "$1" ]; }

fin_wait()
{
	local program='import socket, time
s = socket.create_connection(("127.0.0.1", 6379), source_address=("127.0.0.1", 40001))
while True: s.send(b"incr pings\n"); assert s.recv(99); time.sleep(0.05)'
	step "a client migrates to a node on which a closed connection with the same ports still waits for a FIN"
	on n2 python3 -S -c 'import socket, time
listener = socket.create_server(("127.0.0.1", 6379))
client = socket.create_connection(("127.0.0.1", 6379), source_address=("127.0.0.1", 40001))
server = listener.accept()[0]
server.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
client.close(); server.recv(1)
while ":9C41 0100007F:18EB 05" not in open("/proc/net/tcp").read(): time.sleep(0.01)
server.setsockopt(socket.IPPROTO_TCP, 19, 1)  # with TCP_REPAIR, the socket closes silently'
	redis n1 --name server
	wait_for "the server" 10 answers
	on n1 ssi-run --detach --name client python3 -S -c "$program"
	wait_for "the connection" 10 clients_are 2
	on n2 ss -Htno state fin-wait-2 sport 40001 | has timewait
	on n1 netctl migrate client n2
	cli del pings
	wait_for "a request from n2" 10 eval 'cli exists pings | has 1'
}

for part in "${PARTS[@]}"; do
	"$part"
done
