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
	# shellcheck disable=SC2086
	on n1 ${prefix-} ssi-run --detach --name "$case" "${@:2}" env "BALLAST_MB=$ballast" python3 /share/attributes.py "$case" /share >/dev/null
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
if full; then
	gate_criu n1 "$IN_DUMP"
	wait_get n1 vips 'all(.state == "up")' true 20
	start late_overrun
	on n1 touch /run/shut
	migrate n2 &
	wait_for "the overruns" 30 test -e "$DIR/overruns"
	on n1 rm /run/shut
	! wait $! || fail "the migration dropped overruns that began after the check"
	printed 'overrun count'
	start punctual
	migrate n2 || fail "$(cat "$TMP/out")"
fi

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

step "without CAP_SYS_RESOURCE, a lower hard limit is a loss unless it is the node's capacity, and the soft limits are kept"
LIMITED='setpriv --bounding-set -sys_resource'
DROP_IN=/run/systemd/system/netd.service.d
if on n2 test -d /run/systemd/system; then
	on n2 sh -c "mkdir -p $DROP_IN; printf '[Service]\nCapabilityBoundingSet=~CAP_SYS_RESOURCE\n' >$DROP_IN/limited.conf; systemctl daemon-reload"
fi
NETD_PREFIX=$LIMITED restart_netd n2
wait_get n1 nodes 'map(select(.state == "up")) | length' 2 30
limit_netd() { on n2 sh -c "prlimit $* --pid \$(pgrep -x netd)"; }
prefix=$LIMITED start capped
limit_netd "--nproc=$(on n2 awk '/^MemTotal/ { print int($2 / 512) }' /proc/meminfo)"
migrate n2 --dry-run || fail "$(cat "$TMP/out")"
limit_netd --nproc=600 --msgqueue=8000
loses process-attribute capped n2
has 'ulimit msgqueue: .*at most 8000' "$TMP/said"
has 'ulimit nproc: .*at most 600' "$TMP/said"
verify capped
if on n2 test -d $DROP_IN; then
	on n2 sh -c "rm $DROP_IN/limited.conf; systemctl daemon-reload"
	restart_netd n2
fi
