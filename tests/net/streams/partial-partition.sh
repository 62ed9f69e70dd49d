#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# If two live nodes lose the path between them, the status names the applications whose relayed connections wait.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
cluster_vip 3
long_lease
redis n2 --name server
wait_for "an answer" 10 answers
on n2 setsid -f socat UNIX-LISTEN:/run/redis.sock,fork TCP:127.0.0.1:6379 </dev/null >/dev/null 2>&1
wait_for "the socket" 5 on n2 test -S /run/redis.sock
on n1 ssi-run --detach --name unrelated sleep 1d
CUTS='[.[0].problems[].problem | select(test("cannot relay"))]'
counts_past() { [ "$(on n2 redis-cli INCRBY count 0)" -gt "$1" ]; }

for address in '-p 6379' '-s /run/redis.sock'; do
	step "a client with $address"
	# shellcheck disable=SC2086
	on n2 ssi-run --detach --name client redis-cli $address -r -1 -i 0.2 INCR count
	wait_for "the client" 10 counts_past "$(on n2 redis-cli INCRBY count 0)"
	on n1 netctl migrate client n3
	wait_for "the relay" 10 counts_past "$(on n2 redis-cli INCRBY count 0)"
	cluster cut n2 n3
	began=$SECONDS
	wait_get n1 status "$CUTS | any(test(\"n[23] .* to n[23], .*client\") and (test(\"unrelated\") | not))" true 30
	echo "reported after $((SECONDS - began)) s"
	cluster heal n2 n3
	wait_get n1 status "$CUTS | length" 0 30
	wait_for "the same connection" 60 counts_past "$(on n2 redis-cli INCRBY count 0)"
	on n1 netctl signal client KILL
	wait_get n1 apps length 2
done
