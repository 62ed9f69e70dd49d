#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Test libdrmaa with Grid Engine's example programs, compiled against Grid Engine's header.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
cluster_up
cluster_form
on n1 netctl set lease_ms 10000
jobs_begin
tmpdir

step "build the examples"
# The tree does not install documentation, so unpack the package.
(cd "$TMP" && apt-get -qq update && apt-get -qq download gridengine-drmaa-dev && dpkg -x ./*.deb .) ||
	fail "apt-get could not download gridengine-drmaa-dev; check the network"
for name in example howto3 howto4; do
	zcat -f "$TMP/usr/share/doc/gridengine-drmaa-dev/examples/$name".c* |
		gcc -w -fpermissive -x c - -I"$TMP/usr/lib/gridengine-drmaa/include" -o "$SHARE/$name" \
			-L"$TEST_O/stage/usr/local/lib/netssi-drmaa/lib" -ldrmaa -Wl,-rpath,/usr/local/lib/netssi-drmaa/lib
done
sleeper() { printf '#!/bin/sh\n%s\n' "$1" >"$SHARE/sleeper.sh" && chmod +x "$SHARE/sleeper.sh"; }
client() { on n1 env -C /share HOME=/share sh -c 'PATH=$PATH:/share; exec "$@"' sh "$@" </dev/null; }

step "exit status and signal"
sleeper 'exit $1'
assert_match "$(client howto3)" 'finished regularly with exit status 5'
sleeper 'kill -USR1 $$'
assert_match "$(client howto3)" 'finished due to signal SIGUSR1'

step "terminate"
sleeper 'exec sleep 1000'
assert_match "$(client howto4)" 'Your job has been deleted'
wait_get n1 jobs length 0

step "24 bulk jobs and 8 single ones, with output files"
sleeper 'echo "task ${SSI_TASK_ID-none}"'
assert_eq "$(client example /share/sleeper.sh | grep -c 'finished regularly with exit status 0')" 32 "finished jobs"
assert_eq "$(xargs <"$SHARE/DRMAA_JOB.7")" "task 7 task 7 task 7"
assert_eq "$(grep -c none "$SHARE/DRMAA_JOB")" 8 "lines of the single jobs"
