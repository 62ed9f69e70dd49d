#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
#
# Manages a node's data disk, a small ext4 file system at /srv, and the free space in /run.
#
#	disk.sh mount		create the disk if necessary, and mount it
#	disk.sh crash		discard all writes that have not been synced, and fail all later ones
#	disk.sh fill|free DIR	use up or release the free space in /srv or /run
set -eu
image=/etc/netssi/disk # this directory survives a power cut

case "$*" in
mount)
	! mountpoint -q /srv || exit 0
	[ -e $image ] || { truncate -s 24M $image && mkfs.ext4 -q -m 0 $image && sync -f $image; }
	# On the host's kernel, the loop device of the previous boot is released in the background.
	while [ -n "$(losetup -j $image)" ]; do sleep 0.05; done
	mount -o loop $image /srv
	;;
crash)
	mountpoint -q /srv
	# EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH
	python3 -S -c 'import fcntl, posix; fcntl.ioctl(posix.open("/srv", 0), 0x8004587d, bytes([2, 0, 0, 0]))'
	;;
'fill /srv')
	mountpoint -q /srv
	fallocate -l "$(df -B1 --output=avail /srv | tail -n 1)" /srv/fill || :
	cat /dev/zero >>/srv/fill || :
	;;
'fill /run')
	df -B1 --output=size /run | tail -n 1 >/etc/netssi/run-size
	mount -o remount,size=$(($(df -k --output=used /run | tail -n 1) + 1024))k /run
	cat /dev/zero >/run/fill || :
	;;
'free /srv')
	rm -f /srv/fill
	sync -f /srv
	;;
'free /run')
	rm -f /run/fill
	mount -o remount,size=$(($(cat /etc/netssi/run-size))) /run
	;;
*) exit 2 ;;
esac
