#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that starts, migrations, drains, checkpoints and restores obey an application's rules.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 10000
rules_are() { wait_get "${3:-n1}" "rules $1" '.[0] | [.move, .checkpoint, .nodes, .apart] | join(" ")' "$2"; }

step "a start obeys --nodes and --apart"
refuses 'rule --nodes excludes' n3 ssi-run --name a --nodes n1,n2 sleep 1000
idler n1 a --nodes n1,n2 --apart g --checkpoint no
rules_are a 'auto no n1,n2 g' n3
refuses 'rule --apart excludes' n1 ssi-run --name b --apart g sleep 1000
idler n2 b --apart g --move never
on n1 netctl rules -j | same rules

step "migrations and checkpoints obey the rules"
refuses 'rule --nodes excludes.*netctl rules a' n2 netctl migrate a n3
refuses 'rule --apart excludes' n2 netctl migrate a n2
refuses 'rules permit' n2 netctl migrate a auto
refuses 'rule --move never' n1 netctl migrate b n3
refuses 'rule --checkpoint no' n1 netctl checkpoint a /var/tmp/a
refuses 'b stays: the rule --move never' n1 netctl drain n2
on n1 netctl resume n2

step "invalid changes are refused"
refuses 'n9: no such node' n1 netctl rules a --nodes n1,n9
refuses 'no such application' n1 netctl rules nobody --move auto
assert_fails 2 on n1 netctl rules a --apart 'g h'
assert_fails 2 on n1 netctl rules --move auto

step "a drain breaks --apart only on request, and the balancer repairs it"
refuses 'a stays: the rule --apart excludes.*--accept apart' n1 netctl drain n1
runs_on a n1
on n1 netctl drain n1 --accept apart
runs_on a n2
wait_for "a warning" 5 warns 'breaks its rule --apart on n2'
on n1 netctl resume n1
no_moves
rests() { on n3 netctl balance | has 'a stays on n2: its last migration was less than'; }
wait_for "the rest period" 10 rests
on n3 netctl rules b --move auto | has 'changed the rules of b'
on n3 netctl rules b --move auto | has unchanged
full || exit 0
on n3 netctl balance | has 'b migrated from n2 to n1: it breaks its rule --apart on n2'
healthy

step "a changed rule persists in a checkpoint, and a restore obeys it"
no_moves
on n1 netctl rules b --nodes n1,n2 --move manual
on n1 netctl checkpoint b /share/b
wait_get n2 apps length 1
refuses 'rule --nodes excludes' n1 netctl restore /share/b --node n3
refuses 'rule --apart excludes' n1 netctl restore /share/b --node n2
on n1 netctl restore /share/b
rules_are b 'manual yes n1,n2 g'

step "a changed rule persists through a restart after a failed health check, and --data implies manual"
on n3 mkdir /var/tmp/data
idler n3 c --data /var/tmp/data --health 'test ! -e /run/sick' --health-interval 200ms
rules_are c 'manual yes  '
on n1 netctl rules c --checkpoint no --nodes n3
wait_get n1 'apps c' '.[0].health' ok
on n3 touch /run/sick
wait_get n1 apps '[.[] | select(.app == "c")] | length' 0
on n3 rm /run/sick
runs_on c n3
rules_are c 'manual no n3 '
stop a b c

step "in 100 races, exactly one member of a group gets the node"
race()
{
	local first=0 second=0 pid
	# shellcheck disable=SC2086
	on $1 >"$TMP/first" 2>&1 </dev/null &
	pid=$!
	# shellcheck disable=SC2086
	on $2 >"$TMP/second" 2>&1 </dev/null || second=1
	wait $pid || first=1
	assert_eq $((first + second)) 1 "failures of '$1' and '$2' ($(cat "$TMP/first" "$TMP/second"))"
	wait_get n1 apps '[.[] | select(.node == "n3")] | length' 1
	no_moves n3
}
idler n1 x --apart race
idler n2 y --apart race
for ((i = 0; i < 20; i++)); do
	race 'n1 netctl migrate x n3' 'n2 netctl migrate y n3'
	on n1 netctl migrate x n1 >/dev/null
	on n1 netctl migrate y n2 >/dev/null
	no_moves n3
done
for ((i = 0; i < 80; i++)); do
	race "n3 ssi-run --detach --name p$i --apart $i sleep 1000" "n3 ssi-run --detach --name q$i --apart $i sleep 1000"
	stop "$(get n1 apps '.[] | select(.node == "n3").app')"
done

step "the rules survive the failure of a migration's target"
on n1 netctl set lease_ms 2000
on n1 netctl rules x --nodes n1,n3
before_criu n3 'exec sleep 1000'
on n1 netctl migrate x n3 >/dev/null 2>&1 &
wait_get n1 moves length 1
cluster kill n3
assert_fails 1 wait $!
wait_get n1 nodes '.[] | select(.node == "n3").state' dead 20
rules_are x 'auto yes n1,n3 race' n2
