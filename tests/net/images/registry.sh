#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify logins, pinned references and concurrent imports, with a registry on the node's loopback interface.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
layer docker-registry
cluster_up 1
cluster_vip 1
long_lease
tmpdir
images_begin busybox
registry_begin
on n1 skopeo copy -q --dest-creds user:secret $IMAGES:busybox "docker://$REGISTRY/app:1"
run() { on n1 ssi-run "$@" true </dev/null; }

step "a login counts for all starts, with and without a login session"
session=(env XDG_RUNTIME_DIR=/run/user/0)
on n1 mkdir -p /run/user/0
on n1 skopeo login -u user -p secret "$REGISTRY"
on n1 "${session[@]}" ssi-run --image "$REGISTRY/app:1" true </dev/null
on n1 skopeo logout "$REGISTRY"
assert_fails 125 run --pull always --image "$REGISTRY/app:1"
on n1 "${session[@]}" skopeo login -u user -p secret "$REGISTRY"
run --pull always --image "$REGISTRY/app:1"

step "a digest overrides the tag, and concurrent starts import the image once"
digest=$(get n1 images '.[0].digest')
starts=()
for i in 1 2 3; do
	run --name "app$i" --image "$REGISTRY/app:absent@$digest" 2>"$TMP/start$i" &
	starts+=($!)
done
for pid in "${starts[@]}"; do
	assert wait "$pid"
done
assert_eq "$(cat "$TMP"/start? | grep -c importing)" 1 "the number of imports"
