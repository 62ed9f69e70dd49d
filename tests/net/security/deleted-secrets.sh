#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The secrets that no service and no revision has any more leave the disks of all nodes, also of one that was down.
# runs in: check
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
cluster_up 3
cluster_form 3
long_lease
# files_with SECRET NODE
files_with() { on "$2" sh -c 'grep -rlsaF -D skip "$1" /var/lib/netssi* /run/netssi /etc/netssi || :' - "$1"; }
is_gone() { local n; for n in "${@:2}"; do files_with "$1" "$n" | sed "s/^/$n: /"; done >"$NETDIR/found"; [ ! -s "$NETDIR/found" ]; }
# erased SECRET NODE...
erased() { (wait_for "$1 has left the disks" 10 is_gone "$@") || fail "$(cat "$NETDIR/found")"; }

step "a replaced secret stays only while a rollback can return to it"
on n1 netctl service add web --node n1 --env TOKEN=first-secret -- sleep 1d
on n1 netctl service set web --env TOKEN=second-secret
on n1 netctl service add keep --stopped --env TOKEN=kept-secret -- sleep 1d
files_with first-secret n3 | has raft
on n1 netctl service set web --env TOKEN=third-secret
erased first-secret n1 n2 n3

step "a deletion erases the definition, its revision, the shadow and the images of migrations"
on n1 netctl service set web --shadow 1s
on n1 netctl migrate web n2
shadow_usable n1 web
leader=$(get n1 status '.[0].leader')
down=n3
[ "$leader" != n3 ] || down=n1
cluster netd $down stop
on n2 netctl service del web
erased third-secret n2 "$leader"
cluster netd $down start
erased third-secret n1 n2 n3
erased second-secret n1 n2 n3

step "a node that has missed a change of the voters still knows them after the erasure of its log"
has_voters() { same_value "$1" nodes '[.[] | select(.role == "voter")] | length' "$2"; }
cluster netd n3 stop
on n1 netctl set voters 1
on n1 netctl service add brief --stopped --env TOKEN=brief-secret -- true
wait_for "two demotions" 10 has_voters n1 1
cluster netd n3 start
wait_for "n3 has caught up" 10 has_voters n3 1
on n1 netctl service del brief
erased brief-secret n3
restart_netd n3
assert has_voters n3 1
on n1 netctl set voters 3
wait_for "the promotions" 10 has_voters n3 3

step "the remaining state survives a restart of all nodes"
for n in n1 n2 n3; do cluster kill $n; done
for n in n1 n2 n3; do cluster start $n; done
for n in n1 n2 n3; do wait_get $n status '.[0].state' up 30; done
on n3 netctl service show keep --secrets | has kept-secret

step "a node that leaves keeps no secret"
on n1 netctl service add last --node n3 --shadow 1s --env TOKEN=last-secret -- sleep 1d
shadow_usable n1 last
on n3 netctl leave --force
erased last-secret n3
erased kept-secret n3

full || exit 0
on n1 netctl token | on n3 netctl join 10.77.0.1 --token-file -

step "netd deletes the images that a supervisor left while it was down"
cluster netd n3 stop
on n3 sh -ec 'cd /run/netssi/images; for dir in killed killed+round .1.0; do mkdir $dir; echo killed-secret >$dir/start; done'
cluster netd n3 start
erased killed-secret n3

step "hundreds of deletions cost no lease"
on n1 netctl set lease_ms 4000
on n1 sh -ec 'for i in $(seq 300); do netctl service add s$i --stopped --env TOKEN=many-secret-$i -- true; done' >/dev/null
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3").state' dead 30
before=$(cluster log n1 | wc -l)
on n1 sh -ec 'for i in $(seq 300); do netctl service del s$i; done' >/dev/null
erased many-secret n1 n2
cluster log n1 | tail -n +"$((before + 1))" | lacks -e 'no lease' -e 'declared dead'

step "a node that receives the leader's snapshot deletes its own"
for n in n1 n2; do restart_netd $n; done
cluster start n3
wait_get n3 status '.[0].state' up 30
erased many-secret n3
