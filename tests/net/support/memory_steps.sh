# shellcheck shell=bash disable=SC2016
# SPDX-License-Identifier: GPL-2.0
#
# Holds a migration of the application `memory` from n1 to n2 at a step. CRIU needs a gate on n1, and for `handshake` on n2.
#
#   migrate_until handshake|pre-copy|ready|plan|last-round
#   rolls_back REGEX      let it continue, and expect this error and an unharmed application

slow_link() { on n1 tc qdisc replace dev eth0 root tbf rate "$1" burst 32k latency 50ms; }
is_tracked() { on n1 sh -c 'for p in $(pgrep changing-memory); do cat /proc/$p/smaps; done 2>/dev/null' | has '^VmFlags.* uw'; }
is_frozen() { on n1 sh -c 'grep -q "^State:.t" /proc/$(pgrep -o changing-memory)/status'; }
is_clean() { no_tracker n1 && ! is_tracked && ! on n2 pgrep 'criu|ssi-run' >/dev/null && same_value n3 moves length 0; }

migrate_until()
{
	[ "$1" != pre-copy ] || slow_link 4mbit
	[ "$1" = pre-copy ] || on n1 sh -c 'rm -f /run/at-gate; touch /run/shut'
	[ "$1" != handshake ] || on n2 touch /run/shut
	on n3 netctl migrate memory n2 -j >"$TMP/out" 2>&1 &
	migration=$!
	[ "$1" != handshake ] || return 0
	wait_for "the tracking" 60 is_tracked
	[ "$1" != pre-copy ] || return 0
	wait_for "the end of pre-copy" 120 on n1 test -e /run/at-gate
	case $1 in
	plan)
		on n1 pkill -STOP ssi-tracker
		on n1 rm /run/shut
		wait_for "the freeze" 60 is_frozen
		;;
	last-round)
		slow_link 8mbit # the program changes its memory faster
		on n1 rm /run/shut
		wait_for "the plan" 60 on n1 test -e /run/netssi/images/memory/memory-plan
		;;
	esac
}

rolls_back()
{
	on n1 sh -c 'rm -f /run/shut; tc qdisc del dev eth0 root 2>/dev/null; :'
	wait "$migration" && fail "the migration succeeded"
	assert_match "$(cat "$TMP/out")" "$1" "the error"
	wait_for "nothing is left" 60 is_clean
	assert_eq "$(get n3 apps '.[0] | "\(.node) \(.state)"')" "n1 running"
	intact
}
