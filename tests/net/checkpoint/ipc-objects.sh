#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verifies that `netctl ipc save` and `netctl ipc load` copy System V objects between nodes unchanged, and that a
# refused load leaves nothing behind.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up 2
cluster_form 2
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/state/ipc_objects.py" "$NETDIR/share/"

# objects NODE: print the objects' status, without times and PIDs, and their contents.
objects() { on "$1" python3 /share/ipc_objects.py show; }
refuses()
{
	local pattern=$1 before
	shift
	before=$(objects n2)
	assert_fails 1 on n2 netctl ipc "$@" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$pattern"
	assert_eq "$(objects n2)" "$before" "objects after the refusal"
}

step "saving consumes nothing"
on n1 setpriv --reuid 1234 --regid 567 --clear-groups python3 /share/ipc_objects.py make >"$TMP/ids"
objects n1 | tee "$TMP/before"
while read -r kind id; do
	on n1 netctl ipc save "$kind" "$id" "/share/$kind" -j | same ipc
done <"$TMP/ids"
objects n1 | diff "$TMP/before" -

step "a damaged or truncated file is refused"
on n2 sh -c 'cd /share; head -c -5 msg >short; cp shm changed; printf x | dd of=changed bs=1 seek=5000 conv=notrunc status=none'
refuses checksum load /share/short
refuses checksum load /share/changed
refuses 'was not written by' load /etc/passwd
refuses 'there is no message queue 99' save msg 99 /share/none
assert_empty on n2 find /share -name '*none*'

step "a queue that exceeds the node's limits is not left half loaded"
on n2 sysctl -qw kernel.msgmax=100
refuses 'ipcs -l' load /share/msg
on n2 sysctl -qw kernel.msgmax=8192

step "the loaded objects equal the originals"
for kind in shm sem msg; do
	on n2 netctl ipc load /share/$kind -j | same ipc
done
objects n2 | diff "$TMP/before" -
on n2 ipcs | diff <(on n1 ipcs) -

step "a taken key or identifier is refused"
refuses 'key 0x00001234 already exists' load /share/sem
id=$(awk '$1 == "sem" { print $2 }' "$TMP/ids")
on n2 sh -c "ipcrm -s $id; echo $id >/proc/sys/kernel/sem_next_id; ipcmk -S 1"
refuses "identifier $id collides" load /share/sem
on n2 netctl ipc load /share/sem --new-id | has 'key 0x00001234'

step "--app selects an application's namespace"
on n2 ssi-run --detach --name idle sleep 1000
wait_get n1 apps '.[0].state' running
assert_fails 1 on n1 netctl ipc load /share/msg --app idle
on n2 netctl ipc load /share/msg --app idle
on n2 netctl ipc save msg "$(awk '$1 == "msg" { print $2 }' "$TMP/ids")" /share/again --app idle
on n2 cmp /share/msg /share/again
