#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that no start, prune, revert or restore deletes what may be the last good copy of a data directory.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up
cluster_vip
long_lease
tmpdir

step "a directory that has taken the place of the current copy is not used, and the old copies are kept"
on n1 sh -c "mkdir $D; echo first >$D/file"
start n1 db
on n1 netctl migrate db n2
stop db
wait_copies "n1 old 1, n2 current 2"
on n2 sh -c "rm -r $D; mkdir $D; echo backup >$D/file"
for node in n1 n2 n3; do
	says 125 'not the one that the cluster has recorded.*netctl data accept' $node ssi-run --name db --data $D true
	ended db $node
done
wait_copies "n1 old 1, n2 foreign 2"
says 1 'old copies of /srv/db are kept' n1 netctl data prune db

step "... until it is accepted"
says 0 "$D on n2 is now the current copy" n3 netctl data accept db
assert_eq "$(on n3 netctl data accept db)" unchanged
wait_copies "n1 old 1, n2 current 3"
assert_eq "$(content n1 db), $(content n2 db)" "n2 backup, n2 backup"

step "... or given up by a revert"
on n2 rm -r $D
says 1 'n2 is down, or has no directory' n1 netctl data accept db
on n2 mkdir $D
says 125 'netctl data revert' n2 ssi-run --name db --data $D true
ended db n2
on n1 netctl data revert db
assert_eq "$(content n2 db)" "n1 first"
wait_copies "n1 current 4"
