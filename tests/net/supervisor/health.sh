#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that ssi-run --health kills a hung server and restarts it.
# Migrating and frozen applications are not checked.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease

server() { on "$1" ssi-run --detach "${@:3}" --health-interval 200ms --health-timeout 2s --health-failures 2 redis-server --port "$2" --protected-mode no --save ''; }
pid_of() { get n1 "apps $1" '.[0].pid'; }

step "healthy servers pass command, TCP and HTTP checks"
server n1 6379 --name one --health 'test ! -e /tmp/ill && test "$(redis-cli ping)" = PONG'
server n1 6380 --name two --health tcp:6380 --calls all
on n1 sh -c 'mkdir /tmp/www; echo hello >/tmp/www/index.html; cd /tmp/www
	exec ssi-run --detach --name web --health http:8080/index.html --health-interval 200ms --health-failures 100 \
		python3 -m http.server 8080'
for app in one two web; do wait_get n2 "apps $app" '.[0].health' ok; done

step "health checks continue on the target node after a migration"
on n1 netctl migrate one n2
on n1 netctl migrate two n2
wait_get n3 "apps two" '.[0] | "\(.node) \(.health)"' 'n2 ok'

step "a hung server is restarted on the same node with the same options"
on n3 sh -c 'netctl watch -j app >/tmp/watch.json & echo $! >/tmp/watch.pid'
old=$(pid_of two)
on n2 pkill -STOP -f 'redis-server .*:6380' # The kernel still accepts connections for the stopped server.
restarted() { [ "$(get n1 'apps two' '.[0] | select(.state == "running" and .health == "ok") | .pid')" != "" ] && [ "$(pid_of two)" != "$old" ]; }
wait_for "a new healthy process" 20 restarted
assert_eq "$(get n1 'apps two' '.[0].node')" n2
on n2 redis-cli -p 6380 ping | has PONG
assert_eq "$(get n1 'apps two' '.[0].home')" n1 "home node"
on n2 pgrep -af 'ssi-run --again' | has -e '--calls all'
on n1 netctl logs two | has 'two is unhealthy: no response within 2 s, 2 times in a row'
on n3 jq -se 'any(.[]; .app == "two" and .health == "failing")' /tmp/watch.json >/dev/null || fail "watch did not report the failed check"

step "a missing page fails the HTTP check"
on n1 rm /tmp/www/index.html
wait_get n2 'apps web' '.[0].health' failing
on n1 netctl signal web TERM

full || exit 0
step "a frozen application is not checked"
on n1 netctl freeze one
old=$(pid_of one)
sleep 5 # This is long enough for a hung server to be killed.
on n1 netctl thaw one
assert_eq "$(pid_of one)" "$old"

step "an application terminated by a signal is not restarted"
on n1 netctl signal one TERM
on n1 netctl signal two TERM
wait_get n1 apps length 0

step "in the foreground, ssi-run reports a failed check through its exit status"
on n1 ssi-run --name three --health 'test ! -e /tmp/ill || exit 75' --health-interval 100ms --health-failures 1 sleep 1000 2>/tmp/three.$$ &
at_exit "rm -f /tmp/three.$$"
wait_get n1 'apps three' '.[0].health' ok
on n1 touch /tmp/ill
assert_fails 125 wait $!
has 'three is unhealthy: the health check exited with status 75, 1 times in a row' </tmp/three.$$

step "invalid health checks are rejected"
for what in tcp:0 tcp:x http:70000/ 'http:80/a b' ''; do
	assert_fails 125 on n1 ssi-run --health "$what" true 2>/dev/null
done
