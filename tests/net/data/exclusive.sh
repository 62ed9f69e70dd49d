#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verifies that a migration hands over the POSIX, OFD and flock() locks in an --exclusive directory, that a rollback
# takes them back, and that the application runs on neither node once another client has taken one.
# tests/vm/migration/nfs.sh sets SHARED to a directory on NFS, and HOLDER to an unprivileged user.
. "${TEST_TOP:?}/tests/net/lib.sh"
: "${SHARED:=/share/exclusive}"
cluster_up 2
GATE_POLL=0.2 gate_criu n2 # holds a migration at the point where nobody has the locks
cluster_form 2
on n1 netctl set lease_ms 60000
on n1 netctl set pause_ms 600000
tmpdir
cp "$TEST_TOP/tests/net/support/state/lock_holder.py" "$NETDIR/share/"
reports=$NETDIR/share/holder
mkdir -m 777 "$reports"
install -m 666 /dev/null "$reports/beat"
on n1 mkdir -m 777 "$SHARED"
holder=(--user "${HOLDER:-root}" -- python3 /share/lock_holder.py run "$SHARED")

held() { on client python3 /share/lock_holder.py list "$SHARED"; }
beats() { stat -c %s "$reports/beat"; }
no_fault() { [ ! -e "$reports/fault" ] || fail "$(cat "$reports/fault")"; }
beats_exceed() { no_fault && [ "$(beats)" -gt "$1" ]; }
runs_on()
{
	wait_get n1 apps '.[0] | "\(.node) \(.state)"' "$1 running" 30
	wait_for "the application runs" 30 beats_exceed $(($(beats) + 5))
	assert_eq "$(held)" "posix ofd flock read child" "held locks"
}
start()
{
	on n1 ssi-run --detach --name holder "$@" "${holder[@]}" >/dev/null
	runs_on n1
}
has_ended()
{
	wait_get n1 apps length 0 30
	wait_get n1 moves length 0 30
	no_fault
}
begin_migration()
{
	on n2 touch /run/shut
	on n1 netctl migrate holder n2 >"$TMP/said" 2>&1 &
	migration=$!
	wait_get n1 moves '.[0].step' image-complete 60
	locks=$(held)
	[ -z "$locks" ] || fail "locks during the handover: $locks; $(for n in n1 n2 client; do echo $n:; on $n cat /proc/locks; done; held)"
}
migration_fails()
{
	on n2 rm /run/shut
	! wait "$migration" || fail "the migration succeeded"
	cat "$TMP/said"
	assert_match "$(cat "$TMP/said")" "$1"
}

step "locks outside the --exclusive directories are refused, and the remedy names the option"
assert_fails 125 on n1 ssi-run --exclusive relative true
on n1 mkdir "${SHARED%?}"
start --exclusive "${SHARED%?}"
assert_fails 1 on n1 netctl migrate holder n2 --dry-run >"$TMP/said"
for kind in posix ofd flock; do
	has "$SHARED/$kind: .*on shared storage.*--exclusive DIR" <"$TMP/said" || fail "$(cat "$TMP/said")"
done
on n1 netctl signal holder KILL
has_ended

step "a service keeps its locks and its cached writes in both directions"
on n1 netctl service add holder --exclusive "$SHARED" "${holder[@]}"
wait_for "the service runs" 30 beats_exceed $(($(beats) + 5))
for node in n1 n2 n1; do
	on n1 netctl migrate holder $node
	runs_on $node
done
on n1 netctl service del holder
has_ended

# The application is close to the size at which the memory stream begins, and the gate would block that stream.
on n1 netctl set memory criu

step "a cancelled migration takes the locks back, also if the source's CRIU was killed"
start --exclusive "$SHARED"
for criu in runs killed; do
	begin_migration
	# shellcheck disable=SC2016
	[ $criu = runs ] || on n1 sh -c 'kill -KILL $(sed -n "s/^TracerPid:\t\([1-9]\)/\1/p" /proc/$(pgrep -o -x python3)/status)'
	on n1 netctl cancel holder
	migration_fails 'still running on the source node'
	runs_on n1
done

for kind in posix ofd flock; do
	step "another client takes the $kind lock during the handover"
	[ $kind = posix ] || start --exclusive "$SHARED"
	begin_migration
	frozen_at=$(beats)
	coproc RIVAL { on client python3 /share/lock_holder.py take "$SHARED" $kind; }
	rival=$! input=${RIVAL[1]}
	read -r -t 120 <&"${RIVAL[0]}"
	migration_fails "exited on the source node.*cannot restore the lock on $SHARED/$kind: another program has taken it"
	has_ended
	assert_eq "$(beats)" "$frozen_at" "steps of the application"
	exec {input}>&-
	wait $rival
done
