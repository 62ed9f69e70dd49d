#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# parts
# Migrates each stressor in stress-ng.table twice (five times in soak) while `stress-ng --verify` checks its own
# results. A stressor must pass, or be refused by --dry-run for the reason in the table. Set STRESSORS="pipe sem"
# to select stressors, and ROUTE="" to see whether they pass without migrations. A part is a range of initials.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts a-l m-r s t-z
need stress-ng
cluster_up
cluster_vip
long_lease
tmpdir
TRIES=30


# Print the number of context switches of the stressor's processes, without stress-ng's main process.
switches()
{
	# shellcheck disable=SC2016
	on "$at" sh -c 'for pid in $(pgrep "^stress-ng-"); do cat /proc/$pid/task/*/status; done 2>/dev/null || :' |
		awk '/ctxt_switches/ { n += $2 } END { print n + 0 }'
}

advanced()
{
	local now

	! has 'run completed' "$log" || fail "it exited early"
	now=$(switches)
	[ "$now" != 0 ] && [ "$now" != "$before" ]
}

works()
{
	before=$(switches)
	wait_for "the stressor works on $at" 4 advanced
}

# The stressor gets no capabilities, because some would change the clock or the scheduling of the whole machine.
start()
{
	at=n1
	on n1 mkdir -p "/srv/$name"
	for node in n1 n2 n3; do # UNIX socket paths of earlier stressors, which had the same PIDs
		on $node sh -c "rm -f /tmp/stress-ng-*"
	done
	on n1 ssi-run --detach --name "$name" --data "/srv/$name" nice -n 19 prlimit --nofile=256 \
		setpriv --bounding-set -all \
		stress-ng --verify --no-oom-adjust --timestamp --log-file "/share/$name.log" --temp-path "/srv/$name" \
		"--$name" "$instances" "$@" >/dev/null
	wait_for "stress-ng starts" 10 test -s "$log"
	works
}

# Some stressors log errors while their processes exit, so only the verdict counts after the signal.
finish()
{
	! has -E ' (fail|error): ' "$log" || fail "it reported errors"
	on n1 netctl signal "$name" INT >/dev/null
	wait_for "stress-ng exits" 10 app_is_gone "$name"
	has "passed: $instances" "$log" || fail "it did not pass"
}

# migrate NODE [REASON]: a refusal for REASON is temporary, so the migration is repeated.
migrate()
{
	local try

	for ((try = 1; try <= TRIES; try++)); do
		on n1 netctl migrate "$name" "$1" >"$TMP/out" 2>"$TMP/err" && at=$1 && return
		[ -n "$2" ] && has -E "$2" "$TMP/err" || break
	done
	fail "from $at to $1: $(cat "$TMP/err")"
}

refused_for() { ! on n1 netctl migrate "$name" n2 --dry-run >"$TMP/err" 2>&1 && has -E "$1" "$TMP/err"; }

# try KIND REASON OPTION...
try()
{
	local kind=$1 reason=$2 to

	start "${@:3}"
	if [ "$kind" = '!' ]; then
		wait_for "--dry-run refuses with '$reason'" 10 refused_for "$reason"
	else
		for to in ${ROUTE-n2 n3 $(by_size '' '' 'n1 n3 n2')}; do
			migrate $to "$reason"
			works
			((instances == 1)) || has -E '^processes: [1-9]' "$TMP/out" || fail "it had no worker processes: $(cat "$TMP/out")"
		done
	fi
	finish
}

initials=$(printf %s "${PARTS[@]}")
selected() { [[ " ${STRESSORS:-$name} " = *" $name "* && $name = [$initials]* ]]; }

failed=
while read -r -u 3 line; do
	[[ $line =~ ^([a-z][a-z0-9-]*)([^!~]*)([!~]?)\ ?(.*)$ ]] || continue
	name=${BASH_REMATCH[1]} kind=${BASH_REMATCH[3]} reason=${BASH_REMATCH[4]}
	read -r -a options <<<"${BASH_REMATCH[2]}"
	instances=1
	[[ ${options[0]-} != x* ]] || instances=${options[0]#x} options=("${options[@]:1}")
	selected || continue
	step "$name"
	log=$NETDIR/share/$name.log
	# A background job keeps `set -e` in effect, and its failure does not end the test.
	try "$kind" "$reason" "${options[@]}" &
	wait $! && continue
	failed+=" $name"
	grep -v ' debug: ' "$log" | tail -n 12 || :
	for node in n1 n2 n3; do
		on $node ps -eo pid,stat,wchan:24,comm | grep stress-ng || :
	done
	on n1 netctl signal "$name" KILL >/dev/null 2>&1 || :
	wait_for "stress-ng exits" 10 app_is_gone "$name"
done 3<"$TEST_TOP/tests/net/support/state/stress-ng.table"
[ -z "$failed" ] || fail "these stressors failed:$failed"
