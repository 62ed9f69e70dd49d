#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify the image's configuration, the options that replace it, the store, and netctl enter.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox
umoci config --image "$SHARE/layout:busybox" --tag full --config.user server --config.workingdir /made/here \
	--config.entrypoint echo --config.entrypoint entry --config.cmd default --config.volume /data --config.stopsignal SIGUSR1
run() { on n1 ssi-run "$@" </dev/null; }
fails_with()
{
	assert_fails "$1" "${@:3}" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$2"
}

step "the image's configuration applies, and options replace it"
assert_eq "$(run --image $IMAGES:full 2>"$TMP/err")" "entry default"
assert_match "$(cat "$TMP/err")" "declares the volume /data"
assert_eq "$(run --image $IMAGES:full -- -x other)" "entry -x other"
assert_eq "$(run --image $IMAGES:full --entrypoint '["sh","-c"]' 'echo $(id -u) $(id -G) $HOME $PWD')" "999 999 998 /data /made/here"
assert_eq "$(run --image $IMAGES:full --user 5:extra --workdir /etc --entrypoint sh -- -c 'echo $(id -u) $(id -G) $PWD')" "5 998 /etc"
printf '%s\r\n' $'\xef\xbb\xbfA=from file' '# a comment' '' PASSED B=overridden >"$SHARE/env"
assert_eq "$(on n1 env PASSED=1 SECRET=1 ssi-run --image $IMAGES:busybox --env B=2 --env-file /share/env --env FROM_IMAGE=no \
	sh -c 'echo $A,$B,$PASSED,$SECRET,$FROM_IMAGE' </dev/null)" "from file,2,1,,no"
assert_eq "$(run --node n2 --image $IMAGES:busybox --env B=2 sh -c 'echo $(hostname) $B')" "n2 2"
assert_eq "$(run --job --image $IMAGES:busybox cat /www/index.html)" hello
mv "$SHARE/layout" "$SHARE/gone"
fails_with 125 'cannot import .*--pull never takes the stored copy' run --image $IMAGES:busybox true
run --image $IMAGES:busybox --pull never true
mv "$SHARE/gone" "$SHARE/layout"

step "a job runs the image that its tag named at the submission"
umoci config --image "$SHARE/layout:busybox" --tag job --config.env BUILD=1
run --node n2 --image $IMAGES:job true
on n1 netctl drain n2
run --job --detach --name pinned --node n2 --image $IMAGES:job sh -c 'echo build $BUILD'
umoci config --image "$SHARE/layout:job" --config.env BUILD=2
on n1 netctl resume n2
wait_for "the job's output" 20 logged pinned 'build 1'

step "bad input gets an error with a remedy"
fails_with 125 "no user or group 'nobody'; use --user" run --image $IMAGES:busybox --user nobody
fails_with 125 "--pull requires --image" run --pull never true
fails_with 125 "not an image reference" run --image 'two words'
fails_with 125 "cannot import $IMAGES:absent" run --image $IMAGES:absent
assert_fails 1 grep -F '\"' "$TMP/err"
fails_with 125 "use --data DIR:PLACE" run --image $IMAGES:busybox -v /srv:/data
fails_with 125 "omit --pull never" run --image $IMAGES:absent --pull never
fails_with 125 "cannot mount anything at /proc/sys" run --image $IMAGES:busybox --mount /etc:/proc/sys
fails_with 125 "cannot mount /absent: it does not exist on this node" run --image $IMAGES:busybox --mount /absent:/mnt
fails_with 125 "one is a file and the other a directory" run --image $IMAGES:busybox --mount /share/env:/www
fails_with 125 "no options may follow" run --image $IMAGES:busybox --data /srv:/data:Z
fails_with 125 "create it" run --image $IMAGES:busybox --data /absent:/data
fails_with 125 "requires --image" run --data /srv:/data true
fails_with 125 "appear on the VIP" run --image $IMAGES:busybox -p 80:80
fails_with 125 "unknown option -it; .*netctl enter" run --image $IMAGES:busybox -it
fails_with 125 "uses the node's network" run --network=host --image $IMAGES:busybox
fails_with 127 "as a separate argument" run --image $IMAGES:busybox --entrypoint 'sh -c' true
printf '#!/bin/sh\r\n' | install /dev/stdin "$SHARE/crlf"
fails_with 127 "must not end in CRLF" run --image $IMAGES:busybox --mount /share/crlf:/crlf /crlf
fails_with 2 "did you mean 'image del'" on n1 netctl image rm busybox
fails_with 127 "cannot run 'absent'" run --image $IMAGES:busybox absent
fails_with 127 'use `ssi-run --image IMAGE`' run /absent/podman run redis
fails_with 127 'use `ssi-run --image IMAGE`' run /absent/docker run redis

step "a changed image is imported again, and an archive works too"
umoci config --image "$SHARE/layout:full" --config.cmd changed
assert_eq "$(run --image $IMAGES:full --pull missing)" "entry default"
assert_eq "$(run --image $IMAGES:full)" "entry changed"
for kind in oci-archive docker-archive; do
	skopeo copy -q "oci:$SHARE/layout:full" "$kind:$SHARE/$kind.tar"
	assert_eq "$(run --image $kind:/share/$kind.tar)" "entry changed"
done
on n1 sh -ec 'mkdir -p /etc/containers
	printf "[storage]\ndriver = \"vfs\"\ngraphroot = \"/run/graph\"\nrunroot = \"/run/graph.run\"\n" >/etc/containers/storage.conf'
on n1 skopeo copy -q $IMAGES:full containers-storage:localhost/full:1
assert_eq "$(run --image containers-storage:localhost/full:1)" "entry changed"
skopeo copy -q --dest-compress-format zstd "oci:$SHARE/layout:full" "oci:$SHARE/zstd:full"
assert_eq "$(run --image oci:/share/zstd:full)" "entry changed"

file=$(get n1 images '.[] | select(.reference == "oci:/share/zstd:full") | .file')
on n1 truncate -s 4096 "$file"
assert_eq "$(run --image oci:/share/zstd)" "entry changed" "the output after an import over a damaged file"

step "netctl enter works from any node, with pipes and with a terminal"
run --detach --no-data --name app --image $IMAGES:full --user 0 --entrypoint sh -- -c 'trap "echo stopped >&2; exit" USR1; sleep 1d & echo ready; wait'
wait_for "the start" 10 logged app ready
head -c 3000000 /dev/urandom >"$TMP/random"
for node in n1 n2; do
	on $node netctl enter app cat <"$TMP/random" | cmp - "$TMP/random"
	fails_with 7 "^yes /made/here$" on $node netctl enter app sh -c 'echo $FROM_IMAGE $PWD >&2; exit 7' </dev/null
done
assert_match "$(on n2 script -qec 'netctl enter app sh -c "tty; true </dev/tty && echo controls"' /dev/null </dev/null)" "/dev/pts/.*controls"
assert inside app sh -c 'test -S $NETSSI_NOTICE'
fails_with 1 "no such application" inside absent true
inside app sh -c 'setsid sleep 2d >/dev/null 2>&1 &'
assert_eq "$(on n1 pgrep -cf '^sleep 2d' || :)" 0 "processes left by a session"

on n1 sh -c 'echo "exec = no" >>/etc/netssi/netd.conf'
restart_netd n1
fails_with 125 "exec = no" on n2 netctl enter app true </dev/null

step "a migration ends a session, and a dry run does not"
inside app sh -c 'echo in; exec sleep 3d' >"$TMP/session" 2>&1 &
wait_for "the session" 10 grep -q '^in' "$TMP/session"
on n1 netctl migrate app n2 --dry-run
assert on n1 pgrep -f '^sleep 3d'
migrate app n2
assert_fails 137 wait $!
assert grep -q 'ended for a migration' "$TMP/session"
migrate app n1

step "an image that is in use is not removed, and SIGTERM becomes the stop signal"
on n1 netctl images -j | same images
on n1 netctl images
fails_with 1 "in use by app" on n1 netctl image del $IMAGES:full
stop app
assert on n1 grep -q stopped /run/netssi/log/app.log
wait_for "nothing is left" 20 nothing_left n1 n2
assert_match "$(on n1 netctl image del oci-archive:/share/oci-archive.tar)" "has other names"
on n1 netctl image del "$(get n1 images '.[0].digest')"
for id in $(get n1 images '.[].id' | sort -u); do
	on n1 netctl image del "$id"
done
assert_empty on n1 find /var/lib/netssi-files -name netssi-image -o -path '*/images/*'
