#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# parts
# timeout: 1500
# Makes each late step of the restore fail while every kind of stream is in use, on the way from the home node and on the way
# back. No byte may be lost in the rollback or in the next attempt. The steps are those that the target has recorded in a
# migration (lib/util/fault_point.h), so a new one is tested too. Set STEPS to select some, and BY to require a method
# for the connections.
. "${TEST_TOP:?}/tests/net/lib.sh"
if full; then parts workers criu; else parts workers; fi
cluster_up 2
cluster_vip 2
long_lease
tmpdir

FAULTS=/run/netssi/faults
cp "$TEST_TOP/tests/net/support/clients/echoes.py" "$NETDIR/share/"
for node in n1 n2; do on $node mkdir $FAULTS; done
here=n1 there=n2

declare -A requests replies
start_client()
{
	local fd
	mkfifo "$TMP/$1".{in,out}
	on "$1" env INTERVAL_MS="${INTERVAL_MS:-20}" python3 /share/echoes.py "${@:2}" <"$TMP/$1.in" >"$TMP/$1.out" &
	exec {fd}>"$TMP/$1.in"
	requests[$1]=$fd
	exec {fd}<"$TMP/$1.out"
	replies[$1]=$fd
}

check_streams()
{
	local node reply
	for node in "${!requests[@]}"; do
		echo >&"${requests[$node]}"
		read -r -t 180 reply <&"${replies[$node]}" || fail "the client on $node does not answer"
		assert_eq "$reply" ok "the streams of the client on $node"
	done
}

attempt() { on n1 netctl migrate echo $there -j >"$TMP/result" 2>&1; }

# arrived FORKED.
arrived()
{
	assert_eq "$(jq -c '.[0] | [.workers.forked, .notes]' "$TMP/result")" "[$1,[]]" "the workers and the notes"
	[ -z "${BY-}" ] || assert_eq "$(jq -r '.[0].connections_by' "$TMP/result")" "$BY"
	read -r here there <<<"$there $here"
	check_streams
}

migrate()
{
	attempt || fail "$(cat "$TMP/result")"
	arrived $forked
}

fail_at()
{
	step "the step '$1' fails on $there"
	on $there touch "$FAULTS/$1"
	if [ "$1" = workers ]; then # netd makes the next attempt itself, with CRIU
		attempt || fail "$(cat "$TMP/result")"
		arrived 0
		return
	fi
	assert_fails 1 attempt
	assert_match "$(cat "$TMP/result")" "still running on the source node.*the step '$1' fail"
	check_streams
	migrate
}

start_client n1 local
wait_get n1 'ports :7000' length 2 30
start_client client remote $VIP
check_streams

for part in "${PARTS[@]}"; do
	if [ "$part" = workers ]; then forked=5 setting=auto; else forked=0 setting=criu; fi
	on n1 netctl set workers $setting
	step "$part: no step follows the hand-over"
	on $there rm -f $FAULTS/trace
	migrate
	steps=$(on $here grep -vx update-names $FAULTS/trace | xargs) # that point belongs to the running application
	assert_match "$steps" '^processes .* tasks .* hand-over$'
	[ "$part" = criu ] || assert_match "$steps" ' workers '
	if ! full; then
		fail_at workers
		continue
	fi
	for name in ${STEPS:-${steps% hand-over}}; do
		fail_at "$name"
		fail_at "$name"
	done
done
