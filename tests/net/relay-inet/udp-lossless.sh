#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that no localhost datagram is lost when two nodes replace the link between them, or when a sender
# leaves the node that it shares with its receiver. A migration also keeps their order.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
share=$NETDIR/share

# The sender sends COUNT datagrams whenever /share/send contains that number. The receiver logs one line for each.
cat >"$share/sender" <<'END'
import os, socket, time
s = socket.socket(type=socket.SOCK_DGRAM); s.connect(("127.0.0.1", 5300))
while True:
    while not os.path.exists("/share/send"): time.sleep(0.02)
    for _ in range(int(open("/share/send").read())): s.send(b"x")
    os.remove("/share/send")
END
cat >"$share/receiver" <<'END'
import socket
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 5300))
with open("/share/received", "w", buffering=1) as log:
    while s.recv(9): print(file=log)
END
send()
{
	echo "$1" >"$share/send.new"
	mv "$share/send.new" "$share/send"
	wait_for "the datagrams are sent" 5 test ! -e "$share/send"
}
has_received() { [ "$(wc -l <"$share/received")" = "$1" ]; }
is_closed_by_peer() { on n2 ss -Htnp state established | lacks ssi-streams; }

on n1 ssi-run --detach --name receiver python3 /share/receiver
wait_for "the receiver" 5 test -e "$share/received"
on n1 ssi-run --detach --name sender python3 /share/sender
send 1
on n1 netctl migrate sender n2
send 1
wait_for "the first datagrams" 5 has_received 2

step "the sender's node finds the datagrams and the end of the link at the same time"
on n2 pkill -STOP -x ssi-streams
send 20
on n1 netctl key rotate --overlap 0
wait_for "n1 closes the link" 15 is_closed_by_peer
on n2 pkill -CONT -x ssi-streams
wait_for "all datagrams" 10 has_received 22

step "the sender leaves a node other than its home, where the receiver stays"
on n1 netctl migrate receiver n2
on n1 netctl migrate sender n3
send 1
wait_for "the datagram from n3" 5 has_received 23

step "a sender that gets no reply stops using its receiver's former node"
on n1 netctl migrate receiver n1
send 1
wait_for "the datagram after the migration" 5 has_received 24
on n2 pkill -STOP -x ssi-streams
send 1
wait_for "the datagram that avoids n2" 5 has_received 25
on n2 pkill -CONT -x ssi-streams

step "the datagrams of a sender on each node stay in order while their receiver migrates"
cat >"$share/counter" <<'END'
import itertools, socket, sys, time
s = socket.socket(type=socket.SOCK_DGRAM); s.connect(("127.0.0.1", 5301))
for number in itertools.count(): s.send(b"%d" % number); time.sleep(0.01)
END
on n1 ssi-run --detach --name checker python3 -S -uc 'import socket
s, last = socket.socket(type=socket.SOCK_DGRAM), {}; s.bind(("127.0.0.1", 5301)); print("bound")
while True:
    data, sender = s.recvfrom(9); s.sendto(b"", sender)
    if int(data) != last.get(sender, -1) + 1: print("wrong:", data, "after", last.get(sender))
    last[sender] = int(data)'
wait_for "the receiver" 5 log_has n1 checker bound
for node in n1 n2 n3; do
	on n1 ssi-run --detach --name counter-$node python3 -S /share/counter
	[ $node = n1 ] || on n1 netctl migrate counter-$node $node
done
for node in n2 n3 n1; do on n1 netctl migrate checker $node; done
sleep 0.5
assert_eq "$(on n1 netctl logs checker)" bound
