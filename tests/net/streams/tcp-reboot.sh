#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A node reboots within its lease. Verify that its idle local connections end, and that a new client can use their ports.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
on n1 netctl set lease_ms 60000
SERVER=tcp4:127.0.0.1:7001,sourceport=7002,reuseaddr

on n1 ssi-run --detach --name server redis-server --bind 127.0.0.1 --port 7001 --unixsocket /run/redis.sock --save ''
# The query is one of the clients.
has_clients() { on n1 redis-cli -p 7001 INFO clients | has "connected_clients:$(($1 + 1))"; }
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
on n1 sh -c "echo PING | socat -t 5 - $SERVER" | has PONG
