#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# After a reboot, a node does not choose the source ports of the TCP and UDP clients that have migrated off it.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
cluster_vip 3
redis n1 --name server --home shop
wait_for "an answer" 10 answers
# The node may lease any blocks after its reboot, so the clients have the first ports of all possible leases.
on n3 ssi-run --detach --name pool --home shop python3 -Sc 'import socket, time
pool = []
for port in range(32768, 61000, 512):
    for kind, offset in (socket.SOCK_STREAM, 0), (socket.SOCK_DGRAM, 1):
        pool.append(s := socket.socket(type=kind))
        s.bind(("127.0.0.1", port + offset))
        s.connect(("127.0.0.1", 6379))
open("/run/connected", "w").close()
time.sleep(1000)'
wait_for "the pool" 20 on n3 test -e /run/connected
on n1 netctl migrate pool n2
cluster kill n3
cluster start n3

are_reserved()
{
	on n3 python3 -Sc 'runs = [run.split("-") for run in open("/proc/sys/net/ipv4/ip_local_reserved_ports").read().split(",")]
free = set(range(32768, 61000)) - {port for run in runs for port in range(int(run[0]), int(run[-1]) + 1)}
assert min(port % 512 for port in free) == 2'
}
wait_for "the reservations" 20 are_reserved
assert_eq "$(on n3 ssi-run --home shop sh -c 'seq 300 | xargs -I{} redis-cli PING' | grep -c PONG)" 300
