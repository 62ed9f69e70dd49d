#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# With --allow-restart, a drain restarts a service that cannot migrate on another node, but stops nothing that could not start again.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up
cluster_form
exec_begin

where() { get n1 "apps $1" '.[0] | "\(.node):\(.pid)"'; }
is_blocked() { ! on n1 netctl migrate "$1" auto --dry-run >/dev/null 2>&1; }
# blocked NAME OPTION...: adds a service on n2 that has a pipe in packet mode.
blocked()
{
	on n1 netctl service add "$@" --node n2 -- held packets
	wait_for "the blocker of $1" 10 is_blocked "$1"
}

step "the error names the option, but only for a service"
on n2 sh -c 'mkdir /srv/db && head -c 2M /dev/urandom >/srv/db/table'
sum=$(on n2 cksum /srv/db/table)
blocked db --data /srv/db --nodes n2,n3
blocked cache
on n2 ssi-run --detach --name plain held packets
wait_for "the blocker of plain" 10 is_blocked plain
on n1 netctl service add calm --node n2 -- sleep 1d
before="$(where db) $(where cache) $(where plain) $(where calm)"
run 1 on n1 netctl drain n2 --dry-run
assert_match "$out" 'calm would migrate to n[13]'
has '^db stays: .*packet mode.*--allow-restart' "$TMP/out"
grep '^plain stays' "$TMP/out" | lacks allow-restart

step "a dry run changes nothing"
run 1 on n1 netctl drain n2 --dry-run --allow-restart -j
assert_eq "$(jq -c '.[0] | [.moved[].app, (.restarted | map(.app) | sort)[], .stayed[].app]' <<<"$out")" '["calm","cache","db","plain"]'
run 1 on n1 netctl exec n2 --rolling --dry-run --allow-restart -- touch /share/ran
has '^db would restart on n3' "$TMP/out"
assert_eq "$(where db) $(where cache) $(where plain) $(where calm)" "$before"
assert_empty drained_nodes
assert [ ! -e "$SHARE/ran" ]

step "a service keeps running if no other node has its program, or if a rule pins its data"
on n2 sh -c 'cp /bin/sleep /srv/only-here && mkdir /srv/pinned'
on n1 netctl service add local --node n2 --move never -- /srv/only-here 1d
on n1 netctl service add pinned --node n2 --move never --data /srv/pinned -- sleep 1d
on n1 netctl service stop db
on n1 netctl migrate db n3
before="$(where local) $(where pinned) $(where plain)"
run 1 on n1 netctl drain n2 --allow-restart
has '^cache was restarted on n[13], because it cannot migrate: .*packet mode' "$TMP/out"
has '^local stays: .*cannot restart on another node either: on n[13], .*only-here' "$TMP/out"
has '^pinned stays: .*--move never keeps its data' "$TMP/out"
assert_eq "$(where local) $(where pinned) $(where plain)" "$before"
assert_eq "$(get n1 'service show cache' '.[0] | "\(.state) \(.restarts)"')" 'running 0'
assert_eq "$(get n1 'history cache' 'map(select(.event == "restart"))[0] | "\(.node) \(.cause)"')" 'n2 netctl drain'
assert_eq "$(get n1 'history cache' '.[map(.event) | index("restart"):] | map(select(.node == "n2").cause) | unique[]')" 'netctl drain'
lacks 'cannot migrate: cannot be migrated' "$TMP/out"
for name in local pinned cache calm; do on n1 netctl service del $name; done
on n1 netctl signal plain KILL
on n1 netctl resume n2

step "if the data cannot follow, the service runs on its old node again"
on n1 netctl service start db
wait_for "the blocker of db" 10 is_blocked db
on n2 mount -t tmpfs -o size=1M tmpfs /srv
run 1 on n1 netctl drain n3 --allow-restart
assert_match "$err" 'the drain of n3 was ended'
assert_eq "$(get n1 'service show db' '.[0] | "\(.state) \(.nodes[0])"')" 'running n3'
on n2 umount /srv

step "a rolling operation names the option, and continues with it"
wait_for "the blocker of db" 10 is_blocked db
run 1 on n1 netctl exec n3 --rolling -- true
assert_match "$err" 'db stays on n3.*--allow-restart'
run 0 on n1 netctl exec n3 --rolling --allow-restart -j -- true
assert_eq "$(jq -r '.[0].drain.restarted[] | "\(.app) \(.node)"' <<<"$out")" 'db n2'
assert_eq "$(on n1 netctl enter db -- cksum /srv/db/table </dev/null)" "$sum"
assert_empty drained_nodes
