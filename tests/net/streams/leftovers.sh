#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Verifies that the remains of an earlier server or client do not affect its successor.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts listener reservation
cluster_up
cluster_vip

listener()
{
	local program='import contextlib, os, socket, sys
with contextlib.suppress(FileNotFoundError): os.unlink("/run/app/sock")
s = socket.socket(socket.AF_UNIX); s.bind("/run/app/sock"); s.listen()
while True: s.accept()[0].send(sys.argv[1].encode())'
	step "a server migrates although its predecessor still listens on the replaced socket file"
	on n1 mkdir /run/app
	on n1 python3 -S -c "$program" old &
	wait_for "the old server" 10 socket_says old
	on n1 ssi-run --detach --name successor python3 -S -c "$program" new
	wait_for "the new server" 10 socket_says new
	for node in n2 n3 n1; do
		on n1 netctl migrate successor $node
		assert socket_says new
	done
}
socket_says() { [ "$(on n1 socat -u unix-connect:/run/app/sock -)" = "$1" ]; }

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

for part in "${PARTS[@]}"; do
	"$part"
done
