#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a data directory may be a mount point on either node, and that its old copy stays on that disk.
# data_model_test.cc interrupts the steps on such a directory.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
export DISKS=1
cluster_up 3
cluster_vip 3
long_lease
tmpdir

# n1 and n2 have a disk of their own for the directory, and n3 has none.
for node in n1 n2; do
	on $node sh -ec "mkdir $D; truncate -s 40M /var/tmp/disk; mkfs.ext4 -q /var/tmp/disk; mount -o loop /var/tmp/disk $D"
done
on n1 sh -c "cd $D; echo first >file; mkdir sub; head -c 3M /dev/urandom >sub/large; chown 7:8 .; chmod 2750 ."
state() { on "$1" sh -c "cd $D; stat -c '%a %u %g' .; ls -A; cat file; sha256sum sub/large"; }
has_state() { [ "$(state "$1" 2>/dev/null)" = "$was" ]; }
is_left() { on "$1" sh -c "test -L $D/.netssi/data && test ! -e $D/file"; }
is_guarded() { ! on n1 ls $D 2>/dev/null; }
backups_fail()
{
	assert_fails 23 on n1 timeout 20 rsync -a --delete $D/ /srv/backup/ 2>/dev/null
	assert on n1 test -s /srv/backup/file
	assert_fails 2 on n1 timeout 20 tar -C $D -cf /tmp/backup.tar . 2>/dev/null
}
was=$(state n1)

step "the content migrates from one disk to another, and the source keeps only its old copy"
on n1 rsync -a --delete $D/ /srv/backup/
on n1 ssi-run --detach --name db --data $D sh -c "cd $D; exec 3>>file; exec sleep 1000"
on n1 netctl migrate db n2
wait_for "the same content" 10 has_state n2
wait_copies "n1 old 1, n2 current 2"
wait_for "the source's disk" 10 is_left n1
assert_eq "$(get n3 data '.[] | select(.state == "old").path')" $D/.netssi/data.moved

step "a backup there fails and deletes nothing, also while netd is stopped, and after a reboot or a remount"
backups_fail
netd=$(on n1 pgrep -ox netd)
on n1 kill -STOP "$netd"
backups_fail
on n1 kill -CONT "$netd"
on n1 kill -KILL "$(on n1 pgrep -x ssi-absent)"
wait_for "the next guard" 20 is_guarded
cluster kill n1
cluster start n1
on n1 mount -o loop /var/tmp/disk $D
wait_for "the guard after the boot" 20 is_guarded
backups_fail
wait_get n2 'nodes' 'map(.state) | unique | join(" ")' up 60

step "a return sends only the differences"
on n1 netctl migrate db n1 -j | jq -e '.[0].bytes < 2000000'
wait_for "the same content" 10 has_state n1
wait_copies "n1 current 3, n2 old 2"
wait_for "a backup that works" 10 on n1 rsync -a --delete $D/ /srv/backup/
wait_for "the end of the guard" 10 on n1 sh -c "! pgrep -x ssi-absent"

step "it also migrates to a plain directory and back"
on n1 netctl migrate db n3
has_state n3
on n1 netctl migrate db n2
wait_for "the same content" 10 has_state n2
on n2 sh -c "echo second >$D/file"
stop db

step "a start on a node with an empty disk finds the content"
assert_eq "$(content n1 db)" "n2 second"

step "a disk that is not mounted is noticed"
on n2 umount $D
assert_command 125 'not the one that the cluster has recorded' n2 ssi-run --name db --data $D true
ended db n2
on n2 mount -o loop /var/tmp/disk $D

step "a revert returns to the old copy on the disk"
on n1 netctl data revert db n1
assert_eq "$(content n3 db)" "n1 first"
wait_for "the superseded copy" 10 is_left n2

step "a node's own data is kept, and neither a checkpoint nor a migration copies it"
on n1 netctl data prune db n2
wait_for "an empty disk" 10 on n2 sh -c "entries=\$(ls -A $D) && [ -z \"\$entries\" ]"
on n2 sh -c "echo own >$D/file"
start n1 db
on n1 netctl migrate db n2
wait_for "the node's own data" 10 on n2 grep own $D/.netssi/data.before/file
on n2 chown 7 $D/.netssi
assert_command 1 "not root's private directory" n1 netctl migrate db n3
on n2 chown root $D/.netssi
mkdir -m 700 "$NETDIR/share/saved"
on n2 netctl checkpoint db /share/saved --leave-running
on n1 netctl migrate db n3
has_state n3
assert_command 1 'n9: no such node' n1 netctl data prune db n9
despite 'foreign or migrating' on n1 netctl data prune db n2
wait_get n1 data 'map(select(.node == "n2").state) | unique | join(" ")' replaced
stop db
on n1 netctl restore /share/saved
assert_eq "$(on n1 cat $D/file)" first
assert_fails 1 on n1 grep -r own $D --include=file
stop db

step "a file system without extended attributes is refused"
on n1 sh -c 'mkdir /srv/ram; mount -t ramfs none /srv/ram'
assert_command 125 'mount point.*lacks extended attributes' n1 ssi-run --data /srv/ram true
on n2 mkdir /srv/ram
D=/srv/ram start n2 ram
assert_command 1 '/srv/ram: n1: .*mount point' n2 netctl migrate ram n1 --dry-run
