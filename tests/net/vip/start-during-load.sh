#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Tests applications that start or arrive on a node before its data path has loaded.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts earlier arrived started
cluster_up
cluster_form

echo_server='import _socket as socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("", 7002))
while True: s.sendto(*s.recvfrom(9))'
# A connected socket accepts replies only from the VIP.
replies() { [ "$(echo x | on client socat -t 0.5 - "udp:$VIP:7002")" = x ]; }

started()
{
	step "a UDP server that starts during the load answers from the VIP"
	expose
	cluster kill n3
	cluster start n3
	despite 'no quorum|no lease' on n3 ssi-run --detach --name early python3 -S -c "$echo_server"
	wait_for "a reply from the VIP" 5 replies
}

arrived()
{
	step "an application without ports arrives only after the load"
	expose
	on n1 ssi-run --detach --name early sleep infinity
	cluster kill n3
	cluster start n3
	despite 'n3 is (dead|down)|not up|cannot be reached' on n1 netctl migrate early n3
	wait_for "the load" 20 loaded_twice
	assert_eq "$(cluster log n3 | grep -o 'data path loaded\|early was migrated' | tail -n 1)" 'early was migrated'
}
loaded_twice() { [ "$(cluster log n3 | grep -c 'data path loaded')" -ge 2 ]; }

earlier()
{
	step "a listener that is older than the first VIP does not reclaim its port after it has migrated and exited"
	on n1 ssi-run --detach --name early count-server 6379
	wait_for "the listener" 10 on n1 nc -z 127.0.0.1 6379
	on n1 netctl vip add $VIP/24 --publish early
	wait_get n1 'ports :6379' length 1
	on n1 netctl migrate early n2
	on n1 netctl signal early KILL
	wait_get n1 apps length 0
	on n3 ssi-run --detach --name early count-server 6379
	wait_get n1 'ports :6379' '.[0].node' n3
}

for part in "${PARTS[@]}"; do
	"$part"
	on n1 netctl signal early KILL
	wait_get n1 apps length 0
done
