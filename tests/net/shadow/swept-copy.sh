#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a power cut does not bring back a shadow's copy after the note about it, on another disk, was deleted.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
cluster_up
cluster_vip
cp "$TEST_TOP/tests/chaos/remote/disk.sh" "$NETDIR/share"
on n2 /share/disk.sh mount
on n2 mount -o remount,commit=600 /srv
on n1 netctl drain n3
on n1 mkdir /srv/db
on n1 netctl service add db --node n1 --shadow 1s --data /srv/db -- sleep 1d
shadow_usable n1 db
on n2 sh -c 'ls -d /srv/db.netssi-shadow-* && sync -f /srv'

on n1 netctl service stop db
wait_for "the removal of the note" 20 prints_nothing on n2 ls /var/lib/netssi/shadow-copies
on n2 sh -ec '/share/disk.sh crash; umount -l /srv; /share/disk.sh mount'
assert_empty on n2 find /srv -name '*.netssi-shadow-*'
