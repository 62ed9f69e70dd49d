#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a power cut does not bring back a shadow's copy after the note about it, on another disk, was deleted.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
cluster_up
cluster_vip
cp "$TEST_TOP/tests/chaos/remote/disk.sh" "$O/bin/shadow-sweep" "$NETDIR/share"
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

step "the note about a renamed copy is kept after a boot, because the copy's disk may not be mounted yet"
sweep_at_uptime() { on n3 unshare --fork --time --boottime $(($1 - $(cut -d. -f1 /proc/uptime))) /share/shadow-sweep; }
note=/var/lib/netssi/shadow-copies/shadow-0
on n3 pkill -STOP -x netd # its own sweeps have another uptime
on n3 sh -ec "mkdir -p ${note%/*}; printf /srv/db >$note; chmod 400 $note"
sweep_at_uptime 10
assert on n3 test -e $note
sweep_at_uptime 4000
assert on n3 test ! -e $note
on n3 pkill -CONT -x netd
