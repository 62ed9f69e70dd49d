#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# No restart erases a volume that an image declares.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox
umoci config --image "$SHARE/layout:busybox" --tag db --config.volume /var/db --config.volume /var/db/index --config.volume /keys
server=(--image "$IMAGES:db" --init -- sleep 1d)
saved() { inside db cat /var/db/index/file /keys/file | xargs; }
# refused STATUS REMEDY CMD...
refused()
{
	assert_fails "$1" on n1 "${@:3}" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "erases the image's volume /[a-z/]+; add $2"
}

step "a new service gets a data directory for each volume"
on n1 netctl service add db "${server[@]}" 2>"$TMP/err"
assert_eq "$(grep -c 'gets --data' "$TMP/err")" 2
inside db sh -c 'echo row >/var/db/index/file; echo key >/keys/file'
migrate db n2
on n1 netctl service restart db
assert_eq "$(saved)" "row key"
assert_eq "$(on n2 stat -c %a /var/lib/netssi-data)" 700

step "it keeps them through a repetition of its command and other changes"
on n1 netctl service add db "${server[@]}" | has '^unchanged'
on n1 netctl service add db --env A=1 "${server[@]}"
assert_eq "$(saved)" "row key"

step "an image with a further volume does not replace the running one, and the remedy works"
umoci config --image "$SHARE/layout:db" --config.volume /new
refused 1 '--data /var/lib/netssi-data/db/new:/new' netctl service restart db --pull
assert_eq "$(saved)" "row key"
on n1 netctl service set db --data /var/lib/netssi-data/db/new:/new
assert_eq "$(saved)" "row key"
inside db grep -q ' /new ' /proc/mounts

step "a server that cannot get a directory is refused, unless its volumes are disposable"
refused 125 --data ssi-run --detach --name plain "${server[@]}"
on n1 ssi-run --detach --name plain --no-data "${server[@]}"
refused 1 --mount netctl service add pool --share "${server[@]}"
on n1 netctl service set pool --no-data
on n1 netctl service add cache --no-data "${server[@]}"
assert_eq "$(get n1 'service show cache' '.[0].definition.data | length')" 0

step "a stopped service that has lost the option does not start"
on n1 netctl service stop cache
on n1 netctl service add cache --stopped --env A=1 "${server[@]}"
refused 1 --data netctl service start cache
