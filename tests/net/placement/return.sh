#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 400
# runs in: check, check-full
# Applications return after a drain and in a rolling operation, and `balance --even` spreads them.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
cluster_up
cluster_vip
exec_begin 4000
placed() { wait_get n3 apps 'sort_by(.app) | map(select(.state == "running").node) | join(" ")' "$1"; }
counts() { wait_get n3 apps 'group_by(.node) | map(length) | sort | join(" ")' "$1"; }

step "an application returns after two drains"
on n1 netctl service add a --node n1 --nodes n1,n2 --move manual -- sleep 100000
on n1 netctl drain
on n1 netctl service set a --unset nodes
on n3 netctl drain n2
assert_eq "$(get n1 'resume n2 --return' '.[0].moved | length')" 0
run 2 on n2 netctl resume n1 --max-pause 1ms
run 1 on n2 netctl resume n1 --return --max-pause 1ms
assert_match "$out" 'a does not return: .*freeze'
assert_eq "$(get n2 'resume n1 --return' '.[0].moved[].app')" a
assert_eq "$(on n1 netctl resume --return)" unchanged

step "balance --even"
idler n1 b --move never
assert_eq "$(get n2 'balance --even --max-pause 1ms' '.[0].moves | length')" 0
on n2 netctl balance --even
placed "n2 n1"
full || exit 0

step "a service that waits for its next start is listed, and keeps its origin"
on n1 netctl service add first --nodes n1 -- sleep 100000
on n1 netctl service add late --node n3 --nodes n2,n3 --after first -- sleep 100000
on n1 netctl drain n3
on n1 netctl service stop first
for _ in 1 2; do
	run 1 on n1 netctl resume n3 --return
	assert_match "$out" 'late does not return: .*next start'
done
for name in late first; do on n1 netctl service del $name; done

step "a rolling reboot ends with the same placement, also on the caller's node"
on n1 netctl rules b --move auto
idler n3 c
assert_reboot_is_harmless
on n1 netctl exec all --rolling --reboot -- true </dev/null >"$TMP/out" 2>&1 || :
assert_match "$(cat "$TMP/out")" 'applications back to.*applications back to.*completes the operation'
placed "n2 n1 n3"

step "a continued operation returns the applications of its first attempt"
run 1 on n1 netctl exec n2 --rolling -- test -e /share/fixed
touch "$SHARE/fixed"
run 0 on n1 netctl exec n2 --rolling -- test -e /share/fixed
placed "n2 n1 n3"

step "a failed return does not fail the operation"
run 0 on n1 netctl exec n2 --rolling -j -- netctl service set a --nodes n1,n3
assert_match "$(jq -r '.[0].return.stayed[].reason' <<<"$out")" 'rule --nodes'
on n1 netctl service set a --unset nodes
on n1 netctl resume n2 --return
placed "n2 n1 n3"

step "--no-return, after which a later operation leaves the placement too"
run 0 on n1 netctl exec n2 --rolling --no-return -- true
run 0 on n1 netctl exec n2 --rolling -- true
counts "1 2"
on n1 netctl balance --even
counts "1 1 1"

step "an application that the operator has migrated stays"
app=$(get n1 'drain n2' '.[0].moved[].app')
on n1 netctl migrate "$app" auto
assert_eq "$(get n1 'resume n2 --return' '.[0].moved | length')" 0

step "a return is repeated if the node is too slow for the first attempt"
on n1 netctl set lease_ms 60000
idler n3 slow
on n1 netctl drain n3
wait_get n1 moves length 0
# netd on n3 stalls when it starts the supervisor that receives the application.
on n3 strace -p "$(on n3 pidof netd)" -e trace=/clone -e inject=/clone:delay_enter=10s:when=1 >"$TMP/trace" 2>&1 &
wait_for "strace attaches" 30 grep -qs attached "$TMP/trace"
assert_eq "$(get n1 'resume n3 --return' '.[0] | [any(.moved[]; .app == "slow"), .stayed] | tojson')" '[true,[]]'
assert_match "$(cluster log n1; cluster log n2)" 'migration of .*: n3: the (request timed out|node cannot be reached)'

step "an application returns although the drained node has not reported its migration"
on n1 netctl drain n2
on n1 netctl resume n2
idler n2 unreported --nodes n1,n2
gate_criu n1 "$IN_MIGRATION"
wait_get n3 nodes 'all(.state == "up" and (.away | not))' true
wait_get n1 vips 'all(.state == "up")' true 20
on n1 touch /run/shut
on n3 netctl drain n2 &
drain=$!
wait_get n3 moves '.[] | select(.app == "unreported").step' image-complete 20
cluster netd n2 kill
on n1 rm /run/shut
runs_on unreported n1
restart_netd n2
wait $drain
assert_eq "$(get n3 'resume n2 --return' 'any(.[0].moved[]; .app == "unreported")')" true
