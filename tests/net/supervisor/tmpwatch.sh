#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that all applications of a node share one fanotify group, that each learns only of its own
# temporary files, and that the loss of ssi-tmpwatch prevents a migration.
# shellcheck disable=SC2016 # expanded on the node
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

watchers() { on n1 pgrep -cx ssi-tmpwatch || :; }
wakeups() { on n1 sh -c 'for p in $(pgrep -x ssi-run-init); do cat /proc/$p/status; done' | awk '/^voluntary/ { n += $2 } END { print n }'; }

step "applications that start together share one watcher"
on n1 sh -c 'for app in a b c; do
	ssi-run --detach --name $app sh -c "mkdir /tmp/$app /var/tmp/$app; touch /tmp/$app/file; exec sleep 1000" &
done; wait'
wait_for "the files" 10 on n1 ls /tmp/{a,b,c}/file
assert_eq "$(watchers)" 1

step "an application takes its own files along, although their creators have exited"
on n1 netctl migrate a n2
assert_eq "$(on n2 sh -c 'ls -d /tmp/?/file /var/tmp/? | xargs')" "/tmp/a/file /var/tmp/a"
no_third() { [ "$(on n1 pgrep -cx ssi-run-init)" = 2 ]; }
wait_for "the end of the first application" 10 no_third

step "another program's files wake no application"
before=$(wakeups)
on n1 sh -c 'for i in $(seq 200); do touch /tmp/other$i; done'
woken=$(($(wakeups) - before))
((woken < 20)) || fail "200 files caused $woken wakeups"

step "the loss of the watcher prevents a migration, and the next application starts another"
on n1 netctl migrate b n2 --dry-run
on n1 pkill -KILL -x ssi-tmpwatch
loses temporary-files b n2 'could be tracked'
on n1 ssi-run --detach --name d sleep 1000
on n1 netctl migrate d n2 --dry-run

step "the watcher exits after the last application, even while other programs create files"
for app in b c d; do
	on n1 netctl signal $app KILL
done
watcher_has_exited() { on n1 mktemp >/dev/null; [ "$(watchers)" = 0 ]; }
wait_for "the exit of the watcher" 15 watcher_has_exited
