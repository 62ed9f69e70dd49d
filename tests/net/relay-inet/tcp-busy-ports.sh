#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# While a client migrates, other clients of the same localhost server do not get its source ports.
. "${TEST_TOP:?}/tests/net/lib.sh"
python3 -Sc 'import socket; socket.socket().getsockopt(0, 51)' || skip "IP_LOCAL_PORT_RANGE of Linux 6.3"
cluster_up 2
cluster_vip 2
long_lease
redis n1 --name server
wait_for "an answer" 10 answers
first=$(on n1 python3 -Sc 'import socket; print(socket.create_connection(("127.0.0.1", 6379)).getsockname()[1] & ~63 ^ 64)')
on n1 ssi-run --detach --name pool python3 -Sc 'import socket, sys, time
pool = [socket.create_connection(("127.0.0.1", 6379), source_address=("127.0.0.1", int(sys.argv[1]) + i)) for i in range(24)]
while not time.sleep(0.1):
    for s in pool:
        s.send(b"PING\r\n")
        assert s.recv(99)
    s.send(b"INCR rounds\r\n")
    s.recv(99)' "$first"
counts_past() { [ "$(cli INCRBY rounds 0)" -gt "$1" ]; }
wait_for "the pool" 10 counts_past 0
# Real clients meet on the first ports of the node's blocks. IP_LOCAL_PORT_RANGE makes that certain.
on n1 ssi-run --detach --name prober python3 -Sc 'import socket, struct, sys, time
recent, first = [], int(sys.argv[1])
while not time.sleep(0.001):
    recent = recent[-20:] + [s := socket.socket()]
    s.setsockopt(socket.IPPROTO_IP, 51, struct.pack("HH", first, first + 63))
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    s.connect(("127.0.0.1", 6379))' "$first"

for node in n2 n1 n2 n1; do
	step "the pool migrates to $node"
	on n1 netctl migrate pool $node
	wait_for "all its connections" 10 counts_past $(($(cli INCRBY rounds 0) + 1))
done

step "the ports stay reserved when the server leaves their node and returns"
for move in "pool n2" "server n2" "server n1"; do on n1 netctl migrate "${move% *}" "${move#* }"; done
assert_eq "$(on n1 ss -Htnp "sport >= $first and sport < $((first + 24))" | grep -c ssi-streams)" 24 "reservations"
wait_for "all connections of the pool" 10 counts_past $(($(cli INCRBY rounds 0) + 1))
assert_eq "$(get n1 apps length)" 3 "running applications"
