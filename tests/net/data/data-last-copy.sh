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
	assert_command 125 'not the one that the cluster has recorded.*netctl data accept' $node ssi-run --name db --data $D true
	ended db $node
done
wait_copies "n1 old 1, n2 foreign 2"
assert_command 1 'old copies of /srv/db are kept' n1 netctl data prune db

step "... until it is accepted"
assert_command 0 "$D on n2 is now the current copy" n3 netctl data accept db
assert_eq "$(on n3 netctl data accept db)" unchanged
wait_copies "n1 old 1, n2 current 3"
assert_eq "$(content n1 db), $(content n2 db)" "n2 backup, n2 backup"

step "... or given up by a revert"
on n2 rm -r $D
assert_command 1 'n2 is down, or has no directory' n1 netctl data accept db
on n2 mkdir $D
assert_command 125 'netctl data revert' n2 ssi-run --name db --data $D true
ended db n2
on n1 netctl data revert db
assert_eq "$(content n2 db)" "n1 first"
wait_copies "n1 current 4"

step "a revert succeeds although DIR.before exists and DIR was created again"
start n1 db
on n1 netctl migrate db n2
stop db
wait_for "the placeholder" 10 has_left n1 $D
on n1 sh -c "rmdir $D; mkdir $D $D.before; echo package >$D/file; echo own >$D.before/file"
revert db
assert_eq "$(content n1 db)" "n1 first"
assert_eq "$(on n1 cat $D.before/file $D.before-2/file | xargs)" "own package"

step "a migration keeps the copy that a revert has given up"
start n1 db
on n1 netctl migrate db n3
on n3 sh -c "echo given-up >$D/file"
stop db
revert db n1
wait_for "the old copy" 10 has_left n3 $D
start n1 db
on n1 netctl migrate db n3
wait_for "the given-up copy" 10 on n3 grep -qx given-up $D.before/file
on n1 netctl migrate db n1
stop db

step "repeated restores keep all that they replace"
start n1 db
mkdir -m 700 "$NETDIR/share/saved"
on n1 netctl checkpoint db /share/saved
on n1 sh -c "echo real >$D/file"
for _ in 1 2; do
	on n1 netctl restore /share/saved
	stop db
done
# kept TEXT: `netctl data` must list a replaced directory on n1 with this content.
kept()
{
	local paths
	mapfile -t paths < <(get n1 data '.[] | select(.node == "n1" and .state == "replaced").path + "/file"')
	on n1 cat /dev/null "${paths[@]}" | has -x "$1"
}
wait_for "the directory that the first restore has replaced" 10 kept real

step "a restore keeps the old copy of its node, which is newer than the checkpoint"
start n1 db
on n1 sh -c "echo newest >$D/file"
on n1 netctl migrate db n2
wait_get n1 moves length 0
on n1 netctl set lease_ms 2000
cluster kill n2
ended db n3
on n1 netctl restore /share/saved
stop db
assert_eq "$(content n1 db)" "n1 first"
wait_for "the old copy" 10 kept newest

step "a restore that fails after the switchover says which copy is current"
on n1 sh -c 'cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu; echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' <<'X'
#!/bin/sh
[ "$2" != swrk ] || until [ -e /run/gate ]; do touch /run/waits; sleep 0.05; done
exec /opt/criu-testing/criu "$@"
X
on n1 netctl set lease_ms 20000
restart_netd n1
on n1 sh -c "echo latest >$D/file"
on n1 netctl restore /share/saved >"$TMP/out" 2>&1 &
restore=$!
wait_for "CRIU" 10 on n1 test -e /run/waits
on n3 pkill -STOP -x netd # the switchover waits for the quorum
on n1 touch /run/gate
wait_for "the restored process" 10 on n1 pgrep -fx 'sleep 1000'
on n1 sh -c 'sleep 0.5; pkill -KILL -x sleep; sleep 0.5'
on n3 pkill -CONT -x netd
assert_fails 1 wait $restore
assert_match "$(cat "$TMP/out")" "checkpoint's data is now the current copy"
wait_for "the replaced directory" 10 kept latest
