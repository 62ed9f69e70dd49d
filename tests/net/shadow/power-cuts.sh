#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 5400
# Cuts the power of the primary node at random times, every second time in a round. The memory and the files of the program
# must agree, only one instance may run, and at most one interval and one round may be lost. SEED and CUTS vary the run.
. "${TEST_TOP:?}/tests/net/support/ledger.sh"
CUTS=${CUTS:-$(by_size 6 6 200)} RANDOM=${SEED:-1}
ROUND_MS=$((300 * ${SLACK:-5}))
# The program does the checking, so the rounds have the users' timing.
NETD_VERIFY=0 ledger_cluster
ledger_start
HOLDER=/proc/$(<"$NETDIR/holder")/root
GROUP=$HOLDER/sys/fs/cgroup/netssi-net-$(printf %s "$NETDIR" | cksum | cut -d' ' -f1)

# A round is short, so the functions that time a cut start no process.
pause_ms()
{
	local seconds
	printf -v seconds %d.%03d $(($1 / 1000)) $(($1 % 1000))
	read -r -t "$seconds" <>"$NETDIR/idle" || :
}

# await_tracer REGEX: wait for such a TracerPid. $before_ms becomes the last time at which the program had another.
await_tracer()
{
	local text ms end=$((SECONDS + 30))
	while ms=$((${EPOCHREALTIME//[!0-9]/} / 1000)) && text=$(<"$status") && [[ ! $text =~ TracerPid:.$1 ]]; do
		[ $SECONDS -lt $end ] || fail "there is no round: $(get "$primary" 'apps ledger' '.[0].shadow')"
		before_ms=$ms
		pause_ms 3
	done
}

# A round begins only after the previous one was confirmed, so the shadow has the state of $safe_ms or a later one.
cut_power()
{
	local group status before_ms=0 dump_ms
	status=$HOLDER/proc/$(<"$HOLDER/mnt/$primary/init")/root/proc/$(on "$primary" pgrep -x ledger)/status
	await_tracer 0
	await_tracer '[1-9]'
	safe_ms=$before_ms
	await_tracer 0
	dump_ms=$((before_ms - safe_ms))
	await_tracer '[1-9]'
	pause_ms $((RANDOM * (cut % 2 ? dump_ms + 10 : INTERVAL_MS) / 32768)) # the commit follows the dump
	for group in "$GROUP/$primary"/*/; do # `cluster kill` takes longer than a round
		[[ $group = */init.scope/ ]] || echo 1 >"$group/cgroup.freeze"
	done
	cut_ms=$((${EPOCHREALTIME//[!0-9]/} / 1000))
	check_one_instance
	cluster kill "$primary"
}

# Saves the steps since the last takeover in $TMP/steps. The first line may have been formatted on the former node.
check_one_instance()
{
	tail -c +$((offset + 1)) "$TRACE" >"$TMP/steps"
	offset=$((offset + $(stat -c %s "$TMP/steps")))
	# shellcheck disable=SC2016
	assert_empty awk -v node="$primary" 'NR > 1 && ($1 != node || $2 != step + 1) && wrong++ < 5; { step = $2 }' "$TMP/steps"
}

# The step after the first repeated one is certain to have followed the freeze.
check_age()
{
	local first state_ms
	first=$(tail -c +$((offset + 1)) "$TRACE" | awk 'NR == 1 { print $2 }')
	state_ms=$(awk -v first="$first" '$2 > first { print $3; exit }' "$TMP/steps")
	: "${state_ms:=$cut_ms}"
	echo "resumed at step $first, and lost $((cut_ms - state_ms)) ms"
	[ "$state_ms" -ge "$safe_ms" ] || fail "a complete round was lost"
	[ $((cut_ms - state_ms)) -le $((INTERVAL_MS + ROUND_MS)) ] || fail "the state is too old"
}

primary=n1 offset=0
for ((cut = 1; cut <= CUTS; cut++)); do
	second=$(shadow_node "$primary" ledger)
	step "cut $cut after $SECONDS s: from $primary to $second"
	cut_power
	# In a third of the cuts, the node returns before it is declared dead.
	((cut % 3)) || ledger_boot "$primary"
	wait_for "the takeover" 10 ledger_runs "$second"
	check_age
	((cut % 3 == 0)) || ledger_boot "$primary"
	wait_get "$primary" status '.[0].state' up 20
	primary=$second
	shadow_usable "$primary" ledger
	on "$primary" sh -c "rm -rf $D.before*"
done
check_one_instance
