#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# `netctl restore --service` makes a checkpoint the instance of its service, and a refusal leaves the service stopped.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 2
cluster_vip 2
long_lease
rm -rf "$NETDIR/share/saved"
service_is() { wait_get n1 services '.[0] | "\(.state) \(.nodes[0]) \(.restarts)"' "$1" 20; }
is_refused()
{
	assert_fails 1 on n1 netctl restore /share/saved --service "${@:2}" 2>"$TMP/err"
	assert_match "$(<"$TMP/err")" "$1"
}

on n1 mkdir /srv/db /srv/more
on n1 netctl service add db --data /srv/db -- redis-server --protected-mode no --save '' --dir /srv/db
wait_for "an answer" 20 answers
cli SET key on-disk
cli SAVE
cli SET key in-memory
on n1 netctl checkpoint db /share/saved --leave-running
cli FLUSHALL
cli SAVE

step "the service must be stopped, and must fit the checkpoint"
is_refused 'service db is not stopped'
on n1 netctl service stop db
on n1 netctl service set db --data /srv/db --data /srv/more
is_refused 'differ in --data'
on n1 netctl service set db --unset data --data /srv/db --nodes n1
is_refused 'nodes' --node n2
on n1 netctl service add first --stopped -- sleep 1d
on n1 netctl service set db --unset nodes --after first
is_refused 'cannot run.*first'
on n1 netctl service set db --unset after

step "a change during the restore rolls it back"
gate_criu n2
wait_get n2 vips 'all(.state == "up")' true 20
on n2 touch /run/shut
is_refused 'changed by another command' --node n2 &
wait_for "the restore" 20 on n2 test -e /run/at-gate
on n1 netctl service set db --health tcp:6379
on n2 rm /run/shut
wait $!
wait_get n1 apps length 0
service_is 'stopped null 0'

step "the service continues on another node with its memory, and gets its new health check"
despite 'still running' on n1 netctl restore /share/saved --service --node n2
service_is 'running n2 0'
assert_eq "$(cli GET key)" in-memory
wait_get n1 apps '.[0].health' ok

step "the cluster restarts it with the checkpoint's files"
on n1 netctl signal db KILL
service_is 'running n2 1'
assert_eq "$(cli GET key) $(get n1 services '.[0].instances[0].last_exit.signal')" 'on-disk 9'
on n1 netctl service stop db

step "without the option, the application leaves its service"
despite 'still running' on n1 sh -c 'netctl restore /share/saved >/tmp/said'
on n1 grep -e --service /tmp/said
service_is 'stopped null 0'
on n1 netctl service del db
is_refused 'no such service'
