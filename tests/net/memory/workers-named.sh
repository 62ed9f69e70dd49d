#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# State that names a child still names that child after a migration. The child is a worker process if the state is
# restored after the workers have been forked, and otherwise CRIU migrates it, in the first attempt.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/memory/named.py" "$NETDIR/share/"


# try APP FORKED KIND...
try()
{
	local app=$1 node paths=()
	step "${*:3}"
	rm -f "$NETDIR/share/moved"
	on n1 ssi-run --detach --name "$app" python3 /share/named.py "${@:3}"
	wait_for "the children" 20 log_has n1 "$app" ready
	for node in n2 n1; do
		on n1 netctl migrate "$app" $node -j | jq -c '.[0].workers' | tee "$TMP/workers"
		paths+=("$(jq -r '.why // .forked' "$TMP/workers")")
	done
	touch "$NETDIR/share/moved"
	wait_for "the comparison" 20 log_has n1 "$app" 'done|Error'
	assert_eq "$(on n1 netctl logs "$app" | xargs)" "ready done"
	assert_eq "${paths[*]}" "$2 $2" "the number of workers"
}

try later 8 datagram stream sender_pidfd pending_signal
try earlier 4 group pidfd owner peer timer directory lock
try passed 4 passed_file passed_lock

step "a process of another application does not name the child that has the same PID"
on n1 ssi-run --detach --name server python3 /share/named.py listener
wait_for "the server" 20 log_has n1 server ready
on n1 ssi-run --detach --name client python3 /share/named.py foreign_peer
wait_for "the client" 20 log_has n1 client ready
assert_eq "$(on n1 netctl migrate client n2 -j | jq -c '.[0].workers | .why // .forked')" 5

step "a checkpoint keeps the locks of a shared open file"
rm "$NETDIR/share/moved"
on n2 rm -f /run/named.lock /run/named-passed.lock
on n2 ssi-run --detach --name saved python3 /share/named.py lock passed_lock
wait_for "the children" 20 log_has n1 saved ready
on n2 netctl checkpoint saved /var/tmp/saved
wait_get n2 apps 'any(.app == "saved")' false
on n2 netctl restore /var/tmp/saved
touch "$NETDIR/share/moved"
wait_for "the comparison" 20 log_has n1 saved 'done|Error'
assert_eq "$(on n2 netctl logs saved | grep -vx ready)" "done"
