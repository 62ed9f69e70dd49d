#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a supervisor that cannot start is reported as the cause of the failure, and leaves no lock file or socket.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up 2
cluster_vip 2
tmpdir

leaves_nothing() { assert_empty on "$1" find /run/netssi/lock /run/netssi/apps -name "*$2" ! -type d; }

on n1 mkdir -p /srv/store
on n1 ssi-run --detach --name store --data /srv/store sleep 1d

step "a migration to a node with a full /run"
on n2 sh -c 'mount -o remount,size=$(($(df --output=used -k /run | tail -n 1) + 64))k /run; ! cat /dev/zero >/run/fill'
assert_command 1 'still running on the source node.*cannot start a supervisor' n1 netctl migrate store n2
leaves_nothing n2 store
on n2 sh -c 'rm /run/fill; mount -o remount,size=50% /run'
wait_get n1 moves length 0

step "a supervisor that has waited for the name keeps a lock file, although its predecessor removes the old one"
on n2 flock /run/netssi/lock/store sh -c 'touch /run/locked
	until [ "$(pgrep -cx ssi-run)" = 2 ] && grep -q nanosleep "/proc/$(pgrep -nx ssi-run)/wchan"; do sleep 0.01; done
	rm /run/netssi/lock/store' &
wait_for "the lock" 10 on n2 test -e /run/locked
on n1 netctl migrate store n2
wait $!
assert_fails 1 on n2 flock -n /run/netssi/lock/store true

step "a supervisor of an earlier attempt fails after the next attempt has started its own"
on n1 ssi-run --detach --name again sleep 1d
on n2 flock /run/netssi/lock/again sh -c 'touch /run/taken; while [ -e /run/taken ]; do sleep 0.05; done' &
wait_for "the lock" 10 on n2 test -e /run/taken
# stop_waiter: stops the new supervisor that waits for the name, and sets `waiter` to its PID.
stop_waiter()
{
	waiter=$(on n2 sh -c 'for p in $(pgrep -x ssi-run); do ! grep -q nanosleep /proc/$p/wchan || ! kill -STOP $p || echo $p; done')
	[ -n "$waiter" ]
}
on n1 netctl migrate again n2 &
wait_for "the first supervisor" 10 stop_waiter
first=$waiter
on n1 netctl cancel again
assert_fails 1 wait $!
wait_get n1 moves length 0
on n1 netctl migrate again n2 &
wait_for "the second supervisor" 10 stop_waiter
on n2 kill -KILL "$first"
wait_for "netd notices the failure" 10 grep -q 'the new supervisor of again' "$NETDIR/log/n2/netd.log"
on n2 sh -c "rm /run/taken; kill -CONT $waiter"
wait $!
on n1 netctl signal again KILL

step "a restore whose supervisor cannot create its socket"
on n1 ssi-run --detach --name idle sleep 1d
on n1 netctl checkpoint idle /var/tmp/saved
wait_for "the supervisor's exit" 20 on n1 test ! -e /run/netssi/lock/idle
wait_get n1 apps 'map(.app) | join(" ")' store
on n1 mkdir /run/netssi/apps/idle
assert_command 1 'cannot start a supervisor' n1 netctl restore /var/tmp/saved
leaves_nothing n1 idle
on n1 rmdir /run/netssi/apps/idle
on n1 netctl restore /var/tmp/saved
