#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# The commands of volumes, their refusals, and what volumes need from and do to a node.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
. "$TEST_TOP/tests/net/support/images/build.sh"

nodes_of() { volume "$1" '[.copies[].node] | join(" ")'; }
no_files() { prints_nothing on "$1" find /var/lib/netssi-volumes -name "$2.*"; }

for i in 1 2; do
	on n$i sh -c "ip addr add 10.78.0.$i/24 dev eth0; printf 'bulk_address = 10.78.0.$i\nmetrics = 127.0.0.1:9466\n' >>/etc/netssi/netd.conf; systemctl restart netd"
done
on n1 sh -c 'printf "#!/bin/sh\necho \$* >>/run/helper.log; exit 4\n" >/usr/local/sbin/helper; chmod +x /usr/local/sbin/helper
	modprobe drbd; printf /usr/local/sbin/helper >/sys/module/drbd/parameters/usermode_helper'
on n3 sh -c 'echo blacklist drbd >/etc/modprobe.d/test.conf; modprobe -r drbd'
volumes_up 20000

step "bad requests leave nothing behind"
refuses 'size is missing' n1 netctl volume create db
refuses 'out of range' n1 netctl volume create db --size 1M
refuses 'too few nodes' n1 netctl volume create db --size 1T
refuses 'n3: the kernel has no DRBD module' n1 netctl volume create db --size 16M --nodes n1,n3
refuses 'do not fit; use a larger --size' n1 netctl volume create db --size 16M --copies 1 --from /usr/bin
refuses "there is no node 'n9'" n1 netctl volume create db --size 16M --nodes n1,n9
refuses 'there is no volume db' n1 netctl service add db --volume db:/srv/db -- true
assert no_files n1 db
assert_match "$(on n3 netctl check -j || :)" 'no DRBD module'

step "create a volume from a directory, without the node that lacks DRBD"
describe='cd $0; stat -c "%n %U %a %h %y" . file link; cat file'
on n1 sh -c 'install -d -o nobody -m 750 /srv/old; cd /srv/old; echo text >file; ln file hard; ln -s file link'
on n1 netctl volume create db --size 32M --from /srv/old
assert_eq "$(nodes_of db)" "n1 n2"
assert_eq "$(on n2 netctl export | grep volume | on n2 netctl -f - | grep -c unchanged)" 1
refuses 'would now start on the empty volume v' n1 netctl -f - \
	<<<$'volume create v --size 32M\nservice add v --volume v:/srv/v --resolved home=n1 -- true'
assert_eq "$(on n1 netctl volume create db --size 32M --nodes n2,n1)" unchanged
refuses 'has no copy at n1:/dev/vdz' n1 netctl volume create db --size 32M --nodes n1:/dev/vdz,n2
refuses 'exists with --copies 2' n1 netctl volume create db --size 32M --copies 1

step "a plain application starts on either copy, and sees what the last one wrote without a sync"
assert_eq "$(on n1 ssi-run --volume db:/srv/db sh -c "$describe; echo unsynced >last" /srv/db)" "$(on n1 sh -c "$describe" /srv/old)"
assert_eq "$(on n2 ssi-run --volume db:/srv/db --workdir /srv/db cat last)" unsynced
refuses 'no current copy.*--node n2' n3 ssi-run --volume db:/srv/db true

step "a start on the other node creates the parents of the mount point as private as they were"
on n1 sh -ec 'install -d -o nobody -m 700 /srv/home; ssi-run --volume db:/srv/home/db true'
assert_eq "$(on n2 ssi-run --volume db:/srv/home/db stat -c '%U %a' /srv/home)" 'nobody 700'

step "a migration does not flush an exclusive directory on the volume after the split"
on n2 ssi-run --detach --name locker --volume db:/srv/db --exclusive /srv/db flock /srv/db/last sleep 9999
on n1 netctl migrate locker n1
on n1 netctl signal locker KILL
wait_volume db .app null
wait_healthy db

step "a partly read directory continues with its next entry"
on n2 ssi-run --detach --name lister --volume db:/srv/db python3 -S -c 'import os, time
os.mkdir("/srv/db/many")
for i in range(400): os.mknod("/srv/db/many/%0200d" % i)
entries = os.scandir("/srv/db/many")
names = [next(entries).name]
os.mkdir("/run/listing")
while not os.path.exists("/run/continue"): time.sleep(0.1)
names += [entry.name for entry in entries]
open("/srv/db/listed", "w").write("%d %d" % (len(names), len(set(names))))
os.system("rm -r /srv/db/many")'
wait_for "the first entry" 60 on n2 test -e /run/listing
on n1 netctl migrate lister n1
on n1 touch /run/continue
wait_volume db .app null
assert_eq "$(on n2 ssi-run --volume db:/srv/db cat /srv/db/listed)" '400 400'
wait_healthy db

step "a service that restarts on the mirror's node takes the volume along"
on n2 netctl service add pair --nodes n2 --volume db:/srv/db -- sh -c 'cat /etc/nodename >>/srv/db/hosts; exec sleep 9999'
hosts_are() { [ "$(on n1 netctl enter pair -- xargs -a /srv/db/hosts)" = "$1" ]; }
wait_for "the first instance" 20 slowly hosts_are n2
on n2 netctl service set pair --nodes n1
wait_for "the second instance" 20 slowly hosts_are "n2 n1"
on n1 netctl service del pair
wait_volume db .app null
on n2 ssi-run --volume db:/srv/db true

step "a volume in use is protected"
add_sqlite db
client_begin db sqlite 7100
refuses 'in use by db' n1 ssi-run --volume db:/srv/db true
refuses 'belongs to service db' n1 netctl volume del db --yes
refuses 'db uses the copy' n1 netctl volume move db n2 n3
refuses 'cannot be checkpointed' n1 netctl checkpoint db /var/tmp/db --leave-running
refuses 'no DRBD module' n1 netctl migrate db n3 --dry-run
on n3 rm /etc/modprobe.d/test.conf

step "replication is encrypted, and uses the bulk network"
wait_healthy db
cluster capture start
sqlite "create table secret as select upper('confidential')"
cluster capture stop
assert on n1 sh -c 'dd if=$0 bs=4M iflag=direct | grep -c CONFIDENTIAL' "$(image db)"
assert_fails 1 grep -c CONFIDENTIAL "$VMDIR/capture.pcap"
tcpdump -nr "$VMDIR/capture.pcap" 'esp and host 10.78.0.2' | has ESP
assert_fails 124 on n3 sh -c 'ip addr add 10.78.0.3/24 dev eth0; ping -qc1 10.78.0.1 && timeout 3 nc 10.78.0.1 29000'

step "the operator's own resource keeps its helper"
on n1 sh -ec 'truncate -s 8M /tmp/own; loop=$(losetup -f --show /tmp/own); drbdmeta --force 0 v08 $loop internal create-md
	drbdmeta --force 0 v08 $loop internal set-gi 1234:0:0:0:1:1 # DRBD fences only with a consistent disk
	drbdsetup new-resource own; drbdsetup new-minor own 0 0; drbdsetup attach 0 $loop $loop internal --fencing=resource-only
	drbdsetup primary 0'
assert_eq "$(on n1 cat /run/helper.log)" 'fence-peer own'

step "low space is reported, and the volume grows while it is in use"
on n1 netctl enter db -- sh -c 'fallocate -l $(($(df -k --output=avail /srv/db | tail -n 1) - 1500))K /srv/db/fill'
wait_volume db '.used_percent >= 90' true
get n3 status '.[0].problems[].problem' | has 'volume db is 9. % full'
on n1 curl -s http://127.0.0.1:9466/metrics >"$TMP/metrics"
assert grep -x 'netssi_volume_used_percent{volume="db"} 9.' "$TMP/metrics"
assert grep -x 'netssi_volume_copies_current{volume="db"} 2' "$TMP/metrics"
refuses 'cannot shrink' n1 netctl volume grow db --size 16M
refuses 'room for only.*; free space' n1 netctl volume grow db --size 1T
on n2 chattr +a "$(image db)" # the check for space passes, but the allocation fails
flushes_begin n2
refuses 'keeps its size, because n2' n1 netctl volume grow db --size 160M
flushes_end n2
on n2 chattr -a "$(image db)"
assert volume_is db '"\(.state) \(.bytes)"' "healthy $((32 << 20))"
on n3 netctl volume grow db --size 160M
wait_volume db '.used_percent < 30' true
for node in n1 n2; do
	assert [ "$(on $node du -m "$(image db)" | cut -f1)" -ge 160 ]
done
client_undisturbed db

step "a drain prefers the mirror's node, and another node first gets a copy"
on n1 ssi-run --detach --name ballast sleep infinity
on n1 netctl drain n2
on n1 netctl resume n2
on n1 netctl signal ballast KILL
assert_eq "$(nodes_of db)" "n1 n2"
assert_match "$(on n1 netctl migrate db n3 --dry-run 2>&1)" 'n3 would first get a copy.*only one copy is current'
assert_match "$(on n1 netctl migrate db n3 2>&1)" 'copying the volume.*new copy of the volume on n3 replaces the copy on n2'
wait_healthy db
assert_eq "$(nodes_of db)" "n3 n1"
wait_for "n2 erases its copy" 10 slowly no_files n2 db

step "move the mirror to a block device"
device=$(on n2 sh -c 'truncate -s 200M /etc/netssi/disk; mkswap -q /etc/netssi/disk; losetup -f --show /etc/netssi/disk')
refuses 'is not empty' n1 netctl volume move db n1 "n2:$device"
on n2 wipefs -aq "$device"
on n1 netctl volume move db n1 "n2:$device" --accept volatile-cache
on n1 netctl migrate db n2
client_undisturbed db

step "take a backup while the server runs, and read a copy without netssi"
on n1 netctl enter db -- python3 -S -c 'import sqlite3; sqlite3.connect("/srv/db/db").execute("vacuum into ?", ["/tmp/backup"])'
assert on n2 grep -c CONFIDENTIAL /tmp/backup
client_undisturbed db
clients_end
verify_copies db
assert_eq "$(on n3 sh -c 'cp $0 /etc/netssi/copy; mount -o loop /etc/netssi/copy /mnt; cat /mnt/data/file; umount /mnt; rm /etc/netssi/copy' "$(image db)")" text

step "move the owner's copy, and delete the volume"
on n1 netctl service del db
on n1 netctl volume move db n2 n1
assert_eq "$(nodes_of db)" "n3 n1"
refuses 'add --yes' n1 netctl volume del db
break_disk n3
refuses 'n3: cannot remove' n1 netctl volume del db --yes
repair_disk n3
wait_volume db .state ''
for node in n1 n2 n3; do
	assert no_files $node db
	assert_fails 1 on $node sh -c 'cat /proc/drbd; losetup; ip xfrm state; false' | { ! grep -E '29000|netssi-volumes|reqid 19371'; }
done
assert_fails 2 on n2 blkid -p "$device"

step "create and grow a volume on a block device"
on n1 netctl volume create raw --size 16M --copies 1 --nodes "n2:$device" --accept volatile-cache
refuses 'room for only' n1 netctl volume grow raw --size 1G
on n1 netctl volume grow raw --size 48M
assert on n2 ssi-run --volume raw:/srv/raw fallocate -l 30M /srv/raw/file
on n1 netctl volume del raw --yes

step "a container image uses a volume with one copy"
rm -rf "$VMDIR/share/layout"
image_busybox "$VMDIR/share"
on n1 netctl volume create one --size 16M --copies 1
on n1 ssi-run --detach --name box --image oci:/share/layout:busybox --volume one:/data sh -c 'exec 3>/data/log; echo kept >&3; exec sleep 9999'
on n1 netctl migrate box n2
assert_eq "$(on n1 netctl enter box -- cat /data/log)" kept
wait_healthy one
assert_eq "$(nodes_of one)" n2
on n1 netctl signal box KILL
wait_volume one .app null
refuses 'only current copy of volume one' n2 netctl leave
on n1 netctl volume move one n2 n1

step "an application whose mount point is removed is terminated"
on n1 ssi-run --detach --name orphan --volume one:/srv/gone sh -c 'grep kept /srv/gone/log && exec sleep 9999'
on n1 rmdir /srv/gone
wait_volume one .app null
on n1 netctl logs orphan | has 'mount point /srv/gone of its volume was removed'

step "the cleanup leaves the data and the operator's resource"
path=$(image one)
on n1 sh -c 'systemctl stop netd; netd --cleanup'
assert_eq "$(on n1 sed -n 's/ *\([0-9]*\): cs:.* ro:\(\w*\).*/\1 \2/p' /proc/drbd)" '0 Primary'
assert_eq "$(on n1 cat /sys/module/drbd/parameters/usermode_helper)" /usr/local/sbin/helper
assert_empty on n1 ip xfrm policy
assert on n1 test -s "$path"
