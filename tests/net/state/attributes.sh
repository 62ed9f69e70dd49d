#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that locks on mapped files, SEM_UNDO adjustments and the attributes of threads, processes and mappings
# survive a migration and a checkpoint, and that task state which cannot be migrated is refused.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/state/attributes.py" "$NETDIR/share/"
DIR=$NETDIR/share

said() { [ "$(cut -d' ' -f1 "$DIR/$case.said" 2>/dev/null)" = "$1" ]; }
# verify WORD: ask the program whether its state is unchanged.
verify()
{
	echo "$1" >"$DIR/$case.ask"
	wait_for "the reply of $case" 30 said "$1"
	assert_eq "$(cat "$DIR/$case.said")" "$1 ok" "$case"
}

ready_or_gone() { said ready || app_is_gone "$case"; }
start()
{
	case=$1
	on n1 ssi-run --detach --name "$case" "${@:2}" env "BALLAST_MB=$ballast" python3 /share/attributes.py "$case" /share >/dev/null
	wait_for "$case" 30 ready_or_gone
	said ready || fail "$(on n1 netctl logs "$case")"
}

migrate() { on n1 netctl migrate "$case" "$@" >"$TMP/out" 2>&1; }
printed() { grep -Eq "$1" "$TMP/out" || fail "'$1' is missing from: $(cat "$TMP/out")"; }

step "state that is migrated"
ballast=0
! full || ballast=48 # enough for the memory stream
start migrated
ballast=0
for node in n2 n1; do
	migrate $node || fail "$(cat "$TMP/out")"
	verify "on-$node"
done

step "the same state in a checkpoint"
on n1 netctl checkpoint migrated /share/saved >/dev/null
wait_for "the program exits" 20 app_is_gone "$case"
on n1 netctl restore /share/saved >/dev/null
verify restored

step "state that is lost"
start lost
! migrate n2 --dry-run || fail "--dry-run found no loss"
printed 'traps for RDTSC'
loses process-attribute lost n2 'session keyring are not migrated'
assert_match "$(cat "$TMP/said")" 'the target node lacks NUMA node 63'
start limited
loses cpu-time limited n2 RLIMIT_CPU
start overrun
loses pending-input overrun n2 'overrun count'

step "state that is refused"
start refused --calls all
! migrate n2 --dry-run || fail "--dry-run found no blocker"
for reason in 'a Landlock sandbox' 'attributes-flock: a lock that only a mapping' 'system call interception' \
	'its own file descriptor table' 'thread in its own namespace' 'its own root directory' 'process or thread keyring'; do
	printed "$reason"
done

step "the application returns to the source if the target cannot restore its state"
start forbidden
wait_for "port 7000" 10 on n1 sh -c 'netctl ports | grep -q 7000'
coproc CLIENT { on client nc "$VIP" 7000; }
echoes()
{
	local reply=
	echo "$1" >&"${CLIENT[1]}"
	read -r -t 30 reply <&"${CLIENT[0]}" || :
	assert_eq "$reply" "$1" "the reply on the client's connection"
}
echoes before
! migrate n2 || fail "the application migrated without its SEM_UNDO adjustment"
printed 'cannot restore the SEM_UNDO adjustment .*: Permission denied'
verify returned
echoes after
assert_eq "$(get n1 apps 'map(select(.app == "forbidden"))[0].node')" n1

if on n2 setpriv --dump | has '^Capability bounding set:.*sys_resource'; then exit 0; fi
step "without CAP_SYS_RESOURCE, a lower hard limit is a loss, and the soft limits are kept"
start capped
on n2 sh -c 'prlimit --nproc=5000 --msgqueue=8000 --pid $(pgrep -x netd)'
loses process-attribute capped n2 'ulimit msgqueue: .*at most 8000'
verify capped
