#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A lock or lease on a file that only an unread UNIX message holds blocks a migration and a checkpoint, and stays intact.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/state/passed_locks.py" "$NETDIR/share/"


# start KIND PLACE
start()
{
	step "$1, in a $2 message"
	app=$1-$2
	on n1 ssi-run --detach --calls all --name "$app" python3 /share/passed_locks.py "$@"
	wait_for "the message" 20 log_has n1 "$app" ready
}

refused()
{
	! on n1 netctl -j "$@" >"$TMP/out" 2>&1 || fail "netctl has succeeded"
	assert_match "$(<"$TMP/out")" 'would lose its lock.*"transient": ?true'
}

receives()
{
	on n1 netctl signal "$app" USR1
	wait_for "the file has $1 locks" 20 log_has n1 "$app" "locks: $1"
}

start flock first
refused migrate "$app" n2 --dry-run
receives 1
on n1 netctl migrate "$app" n2

start lease first
refused migrate "$app" n2
receives 1

start ofd later
refused migrate "$app" n2
refused checkpoint "$app" /var/tmp/saved
receives 1
on n1 netctl migrate "$app" n2

start flock nested
refused migrate "$app" n2
receives 1

start posix first # close() has already released this lock
on n1 netctl migrate "$app" n2
receives 0
