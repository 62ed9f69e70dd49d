#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 3600
# Verifies that each process state in states.table is preserved by migration and by checkpoint and restore.
# A state that cannot be migrated must be refused up front, with the same message from --dry-run and from
# the migration, and must migrate once the suggested remedy is applied. Set STATES="daemon job" to select
# states. With FORKED, each case runs in a child; that variable names the cases in which the child is a worker process.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
! full || [ -n "${FORKED-}" ] || gate_criu n1
cluster_vip
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/state/states.py" "$NETDIR/share/"
DIR=$NETDIR/share/states
mkdir "$DIR"

said() { [ -e "$DIR/$case.said" ] && [ "$(cut -d' ' -f1 "$DIR/$case.said")" = "$1" ]; }
# look [WORD]: ask the program to verify that its state is unchanged.
look()
{
	asked=$((${asked:-0} + 1))
	local word=${1:-look$asked}
	echo "$word" >"$DIR/$case.ask"
	wait_for "the reply of $case" 30 said "$word"
	assert_eq "$(cut -d' ' -f2- "$DIR/$case.said")" ok "$case, $at"
}

start()
{
	rm -f "$DIR/$case".*
	on n1 ssi-run --detach --name "$case" "$@" ${FORKED:+env STATES_IN_CHILD=1} python3 /share/states.py "$case" /share/states >/dev/null ||
		fail "$case did not start: $(on n1 netctl logs "$case")"
	wait_for "$case" 20 said ready
	assert_eq "$(cat "$DIR/$case.said")" 'ready ok' "$case: $(on n1 netctl logs "$case")"
	at="where it was started"
}

end()
{
	on n1 netctl signal "$case" KILL >/dev/null
	wait_for "the end of $case" 20 app_is_gone "$case"
}

nothing_lost() { assert_empty jq -r '.[0].notes[] | select(.lost) | .reason' "$TMP/out"; }

move()
{
	at="after the move to $1"
	on n1 netctl migrate "$case" "$1" --json >"$TMP/out" 2>"$TMP/err" || fail "$case, to $1: $(cat "$TMP/out" "$TMP/err")"
	nothing_lost
	[ -z "${FORKED-}" ] || check_path
}

check_path()
{
	local expected=false
	[[ " $FORKED " != *[[:space:]]"$case"[[:space:]]* ]] || expected=true
	assert_eq "$(jq '.[0].workers | .forked >= 4 and (.reasons == []) == '$expected "$TMP/out")" true "$(jq -c '.[0].workers' "$TMP/out")"
}

# Verification uses up some states and recreates them. It therefore follows three migrations, of which the
# last two dump restored state. The later migrations take state that was created away from the home node.
moves()
{
	move n2
	move n1
	move n2
	look
	full && [ -z "${FORKED-}" ] || return 0
	move n3
	move n1
	look
}

restarts()
{
	local i
	for i in 1 2; do
		at="after checkpoint $i"
		on n1 netctl checkpoint "$case" "/share/saved-$case" >/dev/null 2>"$TMP/err" || fail "$case, $at: $(cat "$TMP/err")"
		wait_for "the end of $case" 20 app_is_gone "$case"
		on n1 netctl restore "/share/saved-$case" --json >"$TMP/out" 2>"$TMP/err" || fail "$case, $at: $(cat "$TMP/out" "$TMP/err")"
		nothing_lost
	done
	look
}

# refused_as PATTERN KIND: check that --dry-run and the migration both fail with PATTERN, that the error has
# this KIND, and that the program is intact.
refused_as()
{
	local words
	! on n1 netctl migrate "$case" n2 --dry-run >"$TMP/out" 2>"$TMP/err" || fail "$case can be moved: $(cat "$TMP/out")"
	sed -i '/^note: /d' "$TMP/out"
	assert_eq "$(wc -l <"$TMP/out")" 1 "reasons: $(cat "$TMP/out" "$TMP/err")"
	grep -E "$1.*; ." "$TMP/out" >/dev/null || fail "$case: nothing of '$1' in: $(cat "$TMP/out")"
	! on n1 netctl migrate "$case" n2 -j >/dev/null 2>"$TMP/json" || fail "$case moved"
	assert_eq "$(jq -r .kind "$TMP/json")" "$2"
	jq -r '"\(.error); \(.remedy)"' "$TMP/json" >"$TMP/err"
	words=$(cat "$TMP/out")
	grep -F "${words#pid * fd }" "$TMP/err" >/dev/null || grep -F "${words#pid * }" "$TMP/err" >/dev/null ||
		fail "$case: --dry-run says '$words', the move '$(cat "$TMP/err")'"
	look
}

state()
{
	local reason=$1 again=$2
	shift 2
	case=$1
	shift
	step "$case $*${reason:+: refused}"
	start "$@"
	if [ -n "$reason" ]; then
		refused_as "${reason#* }" "${reason%% *}"
		if [ -n "$again" ]; then
			end
			start
		else
			look remedy
		fi
	fi
	moves
	[ -n "$connected${FORKED-}" ] || ! full || restarts
	end
}

failed=()
while IFS='!' read -r words reason again <&3; do
	read -ra words <<<"$words"
	connected=
	case ${words[0]-} in
	'#'* | '') continue ;;
	'*') words=("${words[@]:1}") ;;
	-) connected=1 words=("${words[@]:1}") ;;&
	*) full || [ -n "${STATES-}" ] || continue ;;
	esac
	[ -z "${STATES-}" ] || [[ " $STATES " = *" ${words[0]} "* ]] || continue
	read -r reason <<<"$reason"
	read -r again <<<"$again"
	set +e
	(set -e; state "$reason" "$again" "${words[@]}") 3<&-
	rc=$?
	set -e
	[ $rc = 0 ] || failed+=("${words[*]}")
done 3<"$TEST_TOP/tests/net/support/state/states.table"
[ ${#failed[@]} = 0 ] || fail "${#failed[@]} states: $(printf '%s; ' "${failed[@]}")"

[ -z "${STATES-}${FORKED-}" ] || exit 0
step "a restore fails while another program holds the application's file lock"
case=lock-flock
start
on n1 netctl checkpoint $case /share/locked >/dev/null
wait_for "the process exits" 20 app_is_gone "$case"
on n1 flock /run/state-lock sh -c 'touch /run/taken; exec sleep 1000' &
wait_for "another program takes the lock" 10 on n1 test -e /run/taken
assert_fails 1 on n1 timeout 60 netctl restore /share/locked >/dev/null 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '/run/state-lock: the application has locked this file, and another program holds a lock on it on the target node; stop the program'
on n1 pkill -x sleep
wait_for "the process exits" 10 on n1 flock -n /run/state-lock true
on n1 netctl restore /share/locked >/dev/null
look
end

full || exit 0
step "a mount made after the check aborts the migration and is named in the error"
case=alone
start
at="after a mount"
gated() { on n1 pgrep -f 'criu.*( swrk|--rpc)' >/dev/null; }
# Run a command in the application's mount namespace.
inside() { on n1 nsenter --target "$(on n1 pgrep -x python3)" --mount "$@"; }
on n1 mkdir -p /mnt/late
on n1 touch /run/shut
on n1 netctl migrate $case n2 >/dev/null 2>"$TMP/err" &
move=$!
wait_for "CRIU at its gate" 20 gated
inside mount -t tmpfs late /mnt/late
inside touch /mnt/late/file
on n1 rm /run/shut
! wait $move || fail "the application migrated without its mount"
assert_match "$(cat "$TMP/err")" '/mnt/late: the program mounted this file system itself'
inside test -e /mnt/late/file
look
refused_as '/mnt/late: the program mounted this file system itself' mount
inside umount /mnt/late
moves
end

step "a lock on a shared file is taken and released repeatedly, also after the check"
on n1 ssi-run --detach --name often sh -c 'while :; do flock /share/often sleep 0.03; date +%s%N >/share/alive; done' >/dev/null
lives() { [ "$(cat "$NETDIR/share/alive" 2>/dev/null)" != "$was" ]; }
moved=0 refused=0 undone=0
for i in {1..12}; do
	[ "$(get n1 apps '.[0].node')" = n1 ] && to=n2 || to=n1
	if on n1 timeout 30 netctl migrate often $to >/dev/null 2>"$TMP/err"; then
		moved=$((moved + 1))
	elif grep -q 'cannot be migrated: .*has locked this file' "$TMP/err"; then
		refused=$((refused + 1))
	elif grep -q 'has locked this file, but another process holds the lock' "$TMP/err"; then
		undone=$((undone + 1))
	else
		fail "move $i: $(cat "$TMP/err")"
	fi
	was=$(cat "$NETDIR/share/alive")
	wait_for "the application continues after migration $i" 5 lives
done
echo "$moved moves, $refused refused, $undone undone"
