#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a node with release 0.1, which would ignore the image, never gets such an application.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
export STAGE=$TEST_O/release-0.1/build/stage
[ -x "$STAGE/usr/local/sbin/netd" ] || skip "the git history, for the source of release 0.1"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox
root=/proc/$(cat "$NETDIR/holder")/root
(cd "$TEST_TOP" && scripts/install install "$TEST_O/manifest" "$root/proc/$(cat "$root/mnt/n1/init")/root")
restart_netd n1
on n1 ssi-run --detach --name app --image $IMAGES:busybox sleep 1d
runs_on app n1

step "a migration is refused before the freeze"
assert_fails 1 on n1 netctl migrate app n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "n2: the release on this node cannot run container images.*upgrade that node"
runs_on app n1

step "the released node rejects the checkpoint, and the current one restores it"
on n1 netctl checkpoint app /share/checkpoint
wait_for "the exit" 10 is_gone app
assert_fails 1 on n2 netctl restart /share/checkpoint
on n1 netctl restart /share/checkpoint
runs_on app n1
