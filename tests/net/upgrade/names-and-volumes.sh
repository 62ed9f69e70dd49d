#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A service of the previous release keeps its present host name, and no restart erases its image's volume unasked.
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
for name in db spare; do on n1 netctl service add $name --node n1 --image "$IMAGES:db" --init -- sleep 1d; done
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

step "a restart is refused, and a crash or a stop erases only the files outside the volume"
inside db sh -c 'echo row | tee /data/file >/other'
on n1 netctl migrate db n2
on n1 netctl migrate db n1
on n1 netctl signal db KILL
restarts_are db 1
assert_eq "$(inside db cat /data/file)" row
assert inside db test ! -e /other
on n1 netctl service stop db
on n1 netctl service start db
assert_command 1 "erases the image's volume /data" n1 netctl service restart db
assert_eq "$(inside db cat /data/file)" row
on n1 netctl service set db --no-data
wait_for "the restart" 30 inside db test ! -e /data/file

step "the saved volumes go with their service"
on n1 netctl migrate spare n2
on n1 netctl service stop spare
on n2 test -d /var/lib/netssi/layers/.last-spare
on n1 netctl service del spare
wait_for "the removal" 10 on n2 sh -c '! ls -A /var/lib/netssi/layers | grep spare'
