#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A removed node loses its key, its tokens and its remote commands, and a member that was down meanwhile returns.
# runs in: check
. "${TEST_TOP:?}/tests/net/support/releases.sh"
cluster_up 5
cluster_form 5
tmpdir
key_of() { on "$1" cat /etc/netssi/key; }
same_key() { [ "$(key_of "$1")" = "$(key_of "$2")" ]; }
state_is() { wait_get n1 nodes ".[] | select(.node == \"$1\").state" "$2" 30; }
join() { on n1 netctl token | on "$1" netctl join 10.77.0.1 --token-file -; }
# refused NODE OPTION FILE
refused()
{
	assert_fails 1 on "$1" netctl join 10.77.0.1 "$2" "$3" 2>"$TMP/err"
	has 'refuses this key or token' <"$TMP/err"
}

step "a node is removed by force while it runs a command on another, and a member is down"
key_of n5 >"$NETDIR/share/first"
on n1 netctl key rotate
key_of n5 >"$NETDIR/share/second"
on n5 netctl token >"$NETDIR/share/token"
on n5 netctl exec n1 -- sleep 1234 &
command=$!
wait_for "the command" 10 on n1 pgrep -f '^sleep 1234'
cluster kill n4
cluster netd n5 kill
on n1 netctl leave n5 --force 2>"$TMP/err"
has 'earlier join tokens are invalid' <"$TMP/err"
lacks 'cannot fetch' <"$TMP/err"
process_is_gone n1 -f '^sleep 1234'
! wait $command || fail "the command of the removed node has succeeded"
cluster netd n5 start
wait_for "n5 learns of its removal" 15 status_matches n5 'was removed from the cluster'
! same_key n1 n5 || fail "n5 has the new key"

step "its keys and tokens are refused, and leave deletes them"
on n5 netctl leave --force
assert_empty on n5 find /etc/netssi /var/lib/netssi -name 'key*' -o -name credential
refused n5 --key-file /share/first
refused n5 --key-file /share/second
refused n5 --token-file /share/token

step "the member returns after a further removal"
join n5
on n5 netctl leave
join n5
cluster start n4
state_is n4 up
same_key n1 n4

full || exit 0
step "a dead node that was removed does not return"
cluster kill n4
state_is n4 dead
on n1 netctl leave n4
cluster start n4
wait_for "n4 learns of its removal" 15 status_matches n4 'was removed from the cluster'
! same_key n1 n4 || fail "n4 has the new key"
on n4 netctl leave
join n4

step "a crash of all nodes at any moment of a removal skips no rotation"
for delay in 0 0.1 0.3; do
	key_of n5 >"$NETDIR/share/old"
	cluster netd n5 kill
	state_is n5 dead
	on n1 netctl leave n5 &
	wait_for "the removal" 10 same_value n1 nodes length 4
	sleep $delay
	on n1 pkill -KILL -x netd
	for n in n2 n3 n4; do cluster netd $n kill; done
	wait $! || :
	for n in n1 n2 n3 n4; do cluster netd $n start; done
	for n in n1 n2 n3 n4; do wait_get $n status '.[0].state' up 30; done
	on n1 netctl token >/dev/null
	cluster netd n5 start
	on n5 netctl leave --force
	refused n5 --key-file /share/old
	join n5
done

step "a join that never completes ends with a rotation"
on n5 netctl leave
on n5 nft 'add table inet deaf; add chain inet deaf in { type filter hook input priority 0; }
	add rule inet deaf in iifname != lo tcp flags == syn drop'
assert_fails 1 join n5
same_key n1 n5
has_other_key() { ! same_key n1 n5; }
wait_for "the rotation" 60 has_other_key
on n5 nft delete table inet deaf
join n5

step "in a cluster with the previous release, the key changes too"
need_release released
for n in n2 n4 n5; do upgrade $n released; done
cluster netd n4 kill
state_is n4 dead
key_of n5 >"$NETDIR/share/old"
on n5 netctl leave
join n5
same_key n1 n2
! on n1 cmp -s /etc/netssi/key /share/old || fail "the key is the same"

step "a node of that release that was down is told to copy the key"
cluster netd n4 start
wait_for "the remedy" 15 status_matches n4 'copy /etc/netssi/key'
key_of n1 | on n4 sh -c 'cat >/etc/netssi/key'
restart_netd n4
state_is n4 up
