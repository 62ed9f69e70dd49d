#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A service of the previous release keeps its present host name, and the status warns that a new start erases its image's volume.
# Such a node does not get a job whose output it would cut.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox
umoci config --image "$SHARE/layout:busybox" --tag db --config.volume /data
restarts_are() { wait_get n1 "service show $1" '.[0] | "\(.state) \(.restarts)"' "running $2" 20; }

on n1 netctl service add queue --node n1 -- sleep 1d
on n1 netctl migrate queue n2
on n1 netctl service add db --node n1 --image "$IMAGES:db" --init -- sleep 1d
upgrade n1

step "a detached job migrates to the previous release only if its output may be lost"
on n1 ssi-run --job --detach --name count --node n1 sleep 1d
wait_get n1 'apps count' '.[0].state' running
assert_command 1 "only the end of the job's output.*--accept stdio" n1 netctl migrate count n2
on n1 netctl migrate count n2 --accept stdio
on n1 netctl signal count KILL
upgrade n2

step "the host name stays"
wait_get n1 'service show queue' '.[0].resolved.hostname' n2 20
on n1 netctl migrate queue n1
assert_eq "$(inside queue hostname)" n2
on n1 netctl service restart queue
assert_eq "$(inside queue hostname)" n2

step "a restart is refused, and the status names the service until its definition changes"
is_named() { status_matches n1 "$1"; }
inside db sh -c 'echo row >/data/file'
on n1 netctl migrate db n2
on n1 netctl migrate db n1
assert is_named 'release 0.6 has started service db'
on n1 netctl signal db KILL
restarts_are db 1
wait_for "the advice" 10 is_named "service db erases its image's volume /data.*service set db --data DIR:/data"
inside db sh -c 'echo old >/data/file'
assert_command 1 "erases the image's volume /data" n1 netctl service restart db
assert_eq "$(inside db cat /data/file)" old

step "no outdated files return on an earlier node"
on n1 netctl service stop db
on n1 netctl drain n1
on n1 netctl service start db
inside db sh -c 'echo new >/data/file'
on n1 netctl service stop db
on n1 netctl resume n1
on n1 netctl drain n2
on n1 netctl service start db
assert inside db test ! -e /data/file
on n1 netctl service set db --no-data
! is_named "service db erases" || fail "the advice has stayed"
