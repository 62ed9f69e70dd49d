#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The data of a service is neither replaced by an empty directory nor left on a node that goes away.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease

for node in n1 n2 n3; do on $node mkdir /srv/{a,b,c}; done
content() { on n1 netctl enter "$1" -- cat "/srv/$2/file" </dev/null; }
data_node() { get n1 "service show $1" '.[0].data_node'; }

step "a new --data directory is the one that the service has been using"
on n1 netctl service add a --node n1 -- sleep 1d
on n1 netctl migrate a n2
on n2 sh -c 'echo first >/srv/a/file; echo more >/srv/c/file'
on n3 netctl service add a --node n1 --data /srv/a -- sleep 1d
assert_eq "$(content a a)" first
on n3 netctl service add a --data /srv/c -- sleep 1d
assert_eq "$(content a c)" more

step "that also holds for a stopped service"
on n1 netctl service add b --nodes n2,n3 --node n3 -- sleep 1d
on n3 sh -c 'echo second >/srv/b/file'
on n1 netctl service stop b
on n2 netctl service add b --nodes n2,n3 --data /srv/b -- sleep 1d
assert_eq "$(data_node b)" n3

step "and for one that waits for a stopped dependency"
on n1 netctl service add first -- sleep 1d
on n1 netctl service add c --after first --node n3 -- sleep 1d
on n1 netctl migrate c n2
on n1 netctl service stop first
on n1 netctl service add c --after first --node n3 --no-wait --data /srv/a -- sleep 1d
assert_eq "$(data_node c)" n2
for name in c first; do on n1 netctl service del $name; done

step "migrate moves the data of a stopped service, within its rules"
assert_fails 1 on n1 netctl migrate b n1
on n1 netctl migrate b n2 --dry-run
on n1 netctl migrate b n2 | has -x 'the data of b is now on n2'
on n1 netctl migrate b n3
assert_eq "$(get n1 apps 'map(.app) | join(" ")') $(get n1 'service show b' '.[0].state')" 'a stopped'

step "a start waits for a migration whose command was interrupted"
on n3 sh -c 'head -c 2M /dev/urandom >/srv/b/large'
on n1 netctl migrate b n2 --bandwidth 1M </dev/null &
wait_get n1 moves length 1
on n1 pkill -x netctl
on n1 netctl service start b | has -x 'b is running on n2'
on n1 netctl service stop b
on n1 netctl migrate b n3

step "a drain only notes the data that cannot move"
for rule in --nodes=n3 --move=never; do
	on n3 netctl service add pinned --node n3 "$rule" --data /srv/c -- sleep 1d
	on n3 netctl service stop pinned
	on n3 netctl drain | tee "$TMP/out"
	has '^note: pinned is not running, and its data stays on n3' "$TMP/out"
	assert_eq "$(on n3 netctl -j drain 2>&1 | jq -c '.[0] | [.stayed, .data_stayed[].app]')" '[[],"pinned"]'
	assert_fails 1 on n3 netctl leave
	on n3 netctl resume
	on n3 netctl service del pinned
done
assert_eq "$(get n3 'history b' 'map(select(.event == "migrated"))[-1].cause')" 'netctl drain' "the cause of the data's migration"
on n3 netctl history b >"$TMP/history"
has 'from n3 to n., only the data' "$TMP/history"
lacks 'ssi-run' <"$TMP/history"
on n1 netctl migrate b n3

step "data that no rule pins fails the drain if it cannot move"
on n3 mkdir /srv/job
on n3 ssi-run --name result --data /srv/job touch /srv/job/result </dev/null
assert_command 0 'the data of b would migrate to n2' n3 netctl drain --dry-run
assert_eq "$(data_node b)" n3
on n2 mount -t tmpfs -o size=1M tmpfs /srv
assert_command 1 'b stays: it is not running' n3 netctl drain --dry-run
assert_command 1 'still has the only copy of some data' n3 netctl drain
has '^note: result is not running, and its data stays on n3: this is the only copy of /srv/job' "$TMP/said"
on n3 netctl drain -j >"$TMP/out" 2>/dev/null && fail "the drain succeeded"
assert_eq "$(jq -c '.[0] | [.stayed[].app, .data_stayed[0].app]' "$TMP/out")" '["b","b"]'
assert_command 0 'note: b is not running.*only reboots' n3 netctl drain --until-boot
on n2 umount /srv
on n3 netctl resume

step "a node with such data cannot leave before a drain has moved the data"
assert_fails 1 on n3 netctl leave 2>"$TMP/err"
has 'only current data of service b' "$TMP/err"
on n3 netctl drain --until-boot
assert_eq "$(data_node b)" n3
on n3 netctl drain
assert_command 1 'n3 has an old copy.*netctl data prune . n3.*--accept old-copies' n3 netctl leave
assert_command 0 'data of result stays on n3' n3 netctl leave --accept old-copies
on n1 netctl service start b
assert_eq "$(content b b)" second

step "an exported file finds the data in a new cluster, whichever node runs the file"
on n1 netctl service del b
on n1 netctl export >"$TMP/file"
on n1 netctl service del a
on n1 netctl data forget a
on n1 netctl -f - <"$TMP/file"
assert_eq "$(content a c)" more
