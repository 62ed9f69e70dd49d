#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A node that reboots within its lease leaves half-open localhost connections. Verify that a new client can use their ports.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
on n1 netctl set lease_ms 60000
SERVER=tcp4:127.0.0.1:7001,sourceport=7002,reuseaddr

on n1 ssi-run --detach --name server redis-server --bind 127.0.0.1 --port 7001 --save ''
on n1 ssi-run --detach --name client socat -u $SERVER,retry=100,interval=0.1 /dev/null
is_connected() { on n1 ss -Htn state established dport 7001 | has 7002; }
wait_for "the connection" 10 is_connected
on n1 netctl migrate server n2
on n1 netctl migrate client n3

step "the client's node reboots, and another client connects from the same port"
cluster cut n3
cluster kill n3
cluster start n3
wait_get n1 apps length 1 20
# Each refusal causes a probe, and the first one may only reveal that the link to the rebooted node is broken.
on n1 sh -c "echo PING | socat -t 5 - $SERVER,retry=5,interval=1" | has PONG
