#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Runs Debian's nginx.service and redis-server.service under ssi-run, with stored drop-ins, on the stock
# kernel. nginx, whose processes have different UIDs, migrates during a download. For Redis, the test verifies start,
# freeze and thaw; that netssi-drain.service migrates it away; and that it survives a shutdown of its home node.
# systemctl on the home node must keep controlling both.
CLUSTER=$TEST_TOP/tests/vm/cluster
BEARER=eth0
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/drop-ins/lib.sh"
cluster_up
cluster_vip
tmpdir

page() { on client timeout 10 curl -s "http://$VIP/" | has 'Welcome to nginx'; }
workers() { on "$1" pgrep -c -u www-data -x nginx; }
nginx_is() { [ "$(on n1 systemctl is-active nginx || :)" = "$1" ]; }

for node in n1 n2 n3; do
	on $node sysctl -qw net.ipv4.tcp_wmem='4096 16384 262144'
	on $node sh -c 'mkdir -p /var/www/html && seq 400000 >/var/www/html/numbers && touch -d @1 /var/www/html/numbers'
done
want=$(seq 400000 | sha256sum)

step "start nginx"
add_drop_in n1 nginx
on n1 sh -c 'echo "send_timeout 1h;" >/etc/nginx/conf.d/test.conf
	systemctl daemon-reload && systemctl start nginx' || fail "$(on n1 journalctl -u nginx -n 20 --no-pager)"
wait_for "the page" 20 page
assert nginx_is active
many=$(workers n1)

for node in n2 n1; do
	step "migrate to $node during a download"
	# The reader pauses until the migration is over. The small buffers keep most of the file on the server.
	on client sh -c "rm -f /run/go; echo 4096 65536 65536 >/proc/sys/net/ipv4/tcp_rmem
		curl -s http://$VIP/numbers | { head -c 100000; until [ -e /run/go ]; do sleep 1; done; cat; }" >"$TMP/got" &
	download=$!
	some() { [ "$(stat -c %s "$TMP/got")" -ge 100000 ]; }
	wait_for "the download has started" 20 some
	on n1 netctl set verify "$([ $node = n2 ] && echo off || echo on)"
	on n3 netctl migrate nginx $node | tee "$TMP/out"
	has ' 1 socket' <"$TMP/out" || fail "the download was not migrated"
	on client touch /run/go
	wait_get n3 "ports :80" '.[0].node' $node
	assert page
	assert_eq "$(workers $node)" "$many" "workers on $node"
	wait $download
	assert_eq "$(sha256sum <"$TMP/got")" "$want" "checksum of the download"
	assert nginx_is active

	step "systemctl reload on n1 reaches the service on $node"
	was=$(on $node pgrep -u www-data -x nginx | sort)
	on n1 systemctl reload nginx
	others() { [ "$(on $node pgrep -u www-data -x nginx | sort)" != "$was" ]; }
	wait_for "new workers" 20 others
	wait_for "the page" 10 page
done

step "systemctl stop on n1 stops the service on n2"
on n3 netctl migrate nginx n2
on n1 systemctl stop nginx
assert nginx_is inactive
wait_get n2 apps length 0 20
assert_fails 7 on client curl -s --max-time 10 "http://$VIP/"

for node in n1 n2 n3; do
	# Copy the directory up, because overlayfs cannot rename a directory from a lower layer.
	on $node sh -c 'cd /var/lib && cp -a redis redis.new && rm -r redis && mv redis.new redis
		printf "%s\n" "bind 0.0.0.0" "protected-mode no" "save \"\"" >>/etc/redis/redis.conf'
done
active() { on n1 systemctl is-active "$1" | has '^active$'; }
add_drop_in n1 redis-server
on n1 sh -c 'printf "[Slice]\nTasksMax=40\n" >/etc/systemd/system/small.slice
	printf "[Service]\nMemoryMax=100M\nSlice=small.slice\n" >/etc/systemd/system/redis-server.service.d/limits.conf
	systemctl daemon-reload'
limits() { on "$1" sh -c 'cd /sys/fs/cgroup/ssi.slice/ssi-redis-server.scope && cat memory.max pids.max' | xargs; }
has_limits() { [ "$(limits "$1")" = "$((100 << 20)) 40" ]; }
step "start Redis"
on n1 systemctl start redis-server || fail "$(on n1 journalctl -u redis-server -n 20 --no-pager)"
wait_for "an answer" 20 answers
cli set kept one
assert active redis-server
assert_eq "$(on n1 stat -c %U /run/redis /run/redis/redis-server.pid | uniq)" redis "the owner of the runtime directory"
assert has_limits n1

step "freeze and thaw the service"
on n2 netctl freeze redis-server
wait_get n1 apps '.[0].state' frozen
on n2 netctl thaw redis-server
wait_for "an answer" 20 answers
on n1 sh -c 'systemctl show -p ControlGroup --value ssi-redis-server.scope' | has 'ssi.slice/ssi-redis-server.scope'

step "systemctl on the home node still controls the service after a migration"
on n3 netctl migrate redis-server n2
assert active redis-server
assert_eq "$(cli get kept)" one
wait_for "the limits of the unit and its slice on n2" 10 has_limits n2
on n1 systemctl restart redis-server
wait_for "an answer" 20 answers
assert_eq "$(get n3 apps '.[0].node')" n2 "the node with the data directory"
assert_empty cli get kept
on n1 systemctl stop redis-server
wait_get n3 apps length 0 20
assert refused 6379

step "stopping netssi-drain.service migrates the node's applications away"
on n1 systemctl start redis-server
wait_for "an answer" 20 answers
on n1 netctl set verify off # the remaining steps use the default
on n3 netctl migrate redis-server n1
on n1 systemctl stop netssi-drain
wait_get n2 apps '.[0].state' running
[ "$(get n2 apps '.[0].node')" != n1 ] || fail "the service is still on n1"
wait_for "an answer" 20 answers

step "halt the home node: migrated applications keep running, and local ones are migrated away first"
on n2 netctl signal redis-server TERM
wait_get n2 apps length 0 20
# ssi-run keeps relaying on the drained node, and starting a unit that is still active does nothing.
stopped() { [ "$(on n1 systemctl is-active redis-server || :)" = inactive ]; }
wait_for "the unit stops" 20 stopped
on n1 netctl resume
on n1 systemctl start redis-server
wait_for "an answer" 20 answers
on n3 netctl migrate redis-server n2
cli set kept three
on n1 ssi-run --detach --name second redis-server --port 6390 --protected-mode no --save ''
on n1 systemctl start netssi-drain
session 6390
wait_get n1 "ports :6390" '.[0].node' n1
id=$(in_session client id)
on n1 systemctl halt || :
wait_get n2 nodes '.[] | select(.node == "n1").state' dead 60
cluster kill n1 # the guest has halted, but QEMU is still running
wait_get n3 apps '.[] | select(.app == "redis-server") | "\(.node) \(.state)"' "n2 running"
assert_eq "$(cli get kept)" three
assert_eq "$(get n3 apps '.[] | select(.app == "second") | .state')" running
assert_eq "$(in_session client id)" "$id" "the connection"
wait_for "its log on n2" 20 on n2 netctl logs redis-server
