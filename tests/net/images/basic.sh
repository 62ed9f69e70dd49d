#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that a server from a container image migrates with its connections, its writable layer and its volume.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin redis

step "the first start imports the image"
on n1 mkdir /srv/redis
on n1 ssi-run --detach --image $IMAGES:redis --data /srv/redis:/data "${AS_SERVER[@]}"
wait_for "an answer" 20 answers
cli save
inside redis sh -c 'echo kept >/etc/note; rm /bin/ls'

step "the target gets the image once, and needs no access to its source"
rm -r "$SHARE/layout"
count_begin -i 10 -c 5
image_is_sent() { get n1 "migrate redis $1 --dry-run" '.[0].program.bytes > 1000000'; }
assert_eq "$(image_is_sent n2)" true "the image must be sent to n2"
migrate redis n2
runs_on redis n2
assert on n2 test -s /srv/redis/dump.rdb
assert_eq "$(inside redis sh -c 'cat /etc/note; test -e /bin/ls || echo removed; test -S /run/redis.sock && echo socket' | xargs)" \
	"kept removed socket"
assert_eq "$(get n2 images '.[0] | "\(.reference) \(.apps[0])"')" "$IMAGES:redis redis"
wait_for "n1 deletes its layer" 20 nothing_left n1
migrate redis n1
runs_on redis n1
assert_eq "$(image_is_sent n2)" false "the image must be sent to n2 again"
count_end

step "the layer is deleted at the exit, and the image on request"
stop redis
wait_for "nothing is left" 20 nothing_left n1 n2
on n1 netctl image del $IMAGES:redis
assert_eq "$(get n1 images length)" 0
