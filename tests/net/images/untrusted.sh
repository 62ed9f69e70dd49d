#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that nothing in an image reaches the node's files during import, start, migration or restore. All
# attempts aim at /srv/canary, which this test creates on its own nodes.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox
for node in n1 n2; do
	on $node sh -c 'mkdir /srv/canary; echo canary:x:77:77::/:/bin/sh >/srv/canary/passwd
		python3 -c "import socket; socket.socket(socket.AF_UNIX).bind(\"/srv/canary/socket\")"'
done
canaries() { for node in n1 n2; do on $node find /srv/canary -printf '%p %i %n %m %U %s %C@\n'; done; }
before=$(canaries)
untouched() { assert_eq "$(canaries)" "$before" "the node's files"; }
run() { on n1 ssi-run --name app --image "$IMAGES:$1" "${@:2}" </dev/null; }

# derive TAG ENTRY...: adds a layer to the BusyBox image. An entry is TYPE:NAME[:TARGET].
derive()
{
	python3 - "$TMP/layer.tar" "${@:2}" <<'END'
import sys, tarfile
types = dict(file=tarfile.REGTYPE, symlink=tarfile.SYMTYPE, link=tarfile.LNKTYPE, fifo=tarfile.FIFOTYPE, zero=tarfile.CHRTYPE)
with tarfile.open(sys.argv[1], "w") as archive:
    for entry in sys.argv[2:]:
        kind, name, target = (entry.split(":") + [""])[:3]
        info = tarfile.TarInfo(name)
        info.type, info.linkname, info.mode, info.devmajor, info.devminor = types[kind], target, 0o666, 1, 5
        archive.addfile(info)
END
	umoci raw add-layer --image "$SHARE/layout:busybox" --tag "$1" "$TMP/layer.tar"
}

step "names and links in a layer stay in the root, or the import fails"
up=../../../../../../../..
derive names "file:$up/srv/canary/dots" file:/srv/canary/absolute symlink:out:/srv/canary file:out/through file:out/.wh.passwd
run names ls /srv/canary || :
derive hard "link:hard:$up/srv/canary/passwd"
assert_fails 125 run hard cat /hard
derive outer symlink:out:/srv/canary file:out/through
cp "$TMP/layer.tar" "$SHARE/outer.tar"
assert_fails 125 on n1 ssi-run --image oci-archive:/share/outer.tar true
derive top symlink:.:/srv/canary file:written
assert_fails 125 run top true
untouched

step "users, mount points and the working directory are looked up in the root"
derive users symlink:etc/passwd:/srv/canary/passwd symlink:etc/hosts:/srv/canary/passwd symlink:etc/resolv.conf:/srv/canary/new \
	symlink:data:/srv/canary zero:zero
assert_fails 125 run users --user canary true
assert_eq "$(run users cat /etc/hosts)" "$(on n1 cat /etc/hosts)"
on n1 mkdir /srv/volume
assert_eq "$(run users --data /srv/volume:/data/below ls /srv/canary)" below
assert_fails 125 run users --init --workdir /proc/2/root/srv/canary true
run users --data /srv/volume:/mnt ln -s /srv/canary /mnt/below
assert_fails 125 run users --mount /srv/volume/below:/mnt true
assert_fails 125 run users --mount /srv:/mnt --data /srv/volume:/volume true
derive fifo fifo:etc/passwd
assert_eq "$(run fifo echo started)" started
derive proc symlink:proc:/srv/canary
assert_fails 125 run proc true
untouched

step "the program cannot use devices, gain privileges or leave its root"
for attempt in 'head -c 1 /zero' 'mknod /node c 1 5' 'chroot / true' 'mount -t tmpfs none /tmp' 'ls /proc/1/root/srv/canary' \
	'ls /proc/2/root/srv/canary' 'ls /../../../srv/canary' 'test -w /proc/sys/kernel/hostname && touch /proc/sys/kernel/hostname'; do
	for option in --init --pull=missing; do
		assert_eq "$(run users $option sh -c "$attempt && echo succeeded || echo denied" 2>/dev/null)" denied "$attempt"
	done
done
assert_match "$(run busybox --init /proc/self/exe - - - sh -c 'chmod "$(stat -Lc %a /proc/$PPID/exe)" /proc/$PPID/exe' 2>&1 || :)" "Read-only"
root_begin "$SHARE/root" /usr/bin/id /usr/bin/socat
chmod 4755 "$SHARE/root/usr/bin/id"
root_pack "$SHARE/root" "$SHARE/layout:tools"
assert_eq "$(run tools --user server /usr/bin/id -u)" 999

step "the names of deleted sockets and files are restored in the root"
run tools --detach sh -c 'mkdir -p /srv/canary /run/netssi/root
	/usr/bin/socat UNIX-LISTEN:/srv/canary/socket /dev/null &
	/usr/bin/socat UNIX-LISTEN:/run/netssi/root/../../../srv/canary/dots /dev/null &
	until [ -S /srv/canary/socket -a -S /srv/canary/dots ]; do sleep 0.1; done
	rm /srv/canary/*; echo ready; wait'
wait_for "the start" 10 logged app ready
migrate app n2
untouched
on n2 netctl checkpoint app /share/checkpoint
on n1 netctl restore /share/checkpoint
untouched
stop app
run tools --detach sh -c 'mkdir /dir; exec 3>/dir/passwd; rm -r /dir; ln -s /srv/canary /dir; echo ready; exec sleep 1d'
wait_for "the start" 10 logged app ready
on n1 netctl migrate app n2 || runs_on app n1
untouched
stop app
wait_for "nothing is left" 20 nothing_left n1 n2
