#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the remedies in errors about --data directories work when an operator follows them.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

D=/srv/db
# start OPTION...: start a program on n1 that writes to a file below its working directory.
start()
{
	on n1 truncate -s 0 $D/sub/file
	on n1 ssi-run --detach --name db "$@" sh -c "cd $D; exec 3<>sub/file; echo 1 >&3; exec sleep 1000"
	wait_for "the file" 5 on n1 test -s $D/sub/file
}
stop()
{
	on n1 netctl signal db KILL
	wait_get n1 apps length 0
}

step "the remedy for a file below the working directory names the working directory"
on n1 mkdir -p $D/sub
start
assert_fails 1 on n1 netctl migrate db n2 --dry-run >"$TMP/out"
assert_match "$(cat "$TMP/out")" "$D/sub/file: .*ssi-run --data $D., or"
stop
start --data $D
on n1 netctl migrate db n2
