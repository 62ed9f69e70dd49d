#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test the limits of the job queue, and that a waiting job causes no work.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
cluster_up 1
cluster_form 1
long_lease
jobs_begin

step "a full queue refuses jobs, also those that arrive together"
on n1 netctl set balance off
on n1 netctl set queue_max 5
hold n1 first running
on n1 sh -c 'seq 20 | xargs -P 0 -I {} ssi-run --job --detach sh -c "echo >>/share/ran" || :' >/dev/null 2>&1
wait_get n1 jobs '[.[] | select(.state == "waiting")] | length' 5
fails 125 'queue is full: its limit is 5 jobs; .*queue_max' on n1 ssi-run --job true

step "netd keeps some file descriptors for its other work"
on n1 netctl set queue_max 1000
on n1 sh -c 'prlimit --nofile=712: --pid $(pgrep -x netd)'
on n1 sh -c 'seq 150 | xargs -I {} ssi-run --job --detach sh -c "echo >>/share/ran" || :' >/dev/null 2>&1
fails 125 'permits 150 jobs from this node' on n1 ssi-run --job true

step "netd does not measure the load for an idle queue"
on n1 sh -c 'mkdir /etc/netssi/probe.d; printf "#!/bin/sh\necho >>/share/probed\n" | install /dev/stdin /etc/netssi/probe.d/count'
unprobed() { : >"$SHARE/probed" && sleep 3 && [ ! -s "$SHARE/probed" ]; }
wait_for "three seconds without a measurement" 4 unprobed

step "the jobs survive a restart of netd, and each runs once"
restart_netd n1
finish first
wait_get n1 jobs length 0 60
assert_eq "$(wc -l <"$SHARE/ran")" 150 runs
