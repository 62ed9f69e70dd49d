#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 3600
# Verifies that every Linux AIO request completes exactly once, with the right data, in a random sequence of migrations,
# rollbacks and checkpoints. The program always has requests in flight. SEED repeats a run, and MOVES sets its length.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
. "$TEST_TOP/tests/net/support/data_stream.sh"
: "${SEED:=$RANDOM}" "${MOVES:=$(by_size 3 8 2000)}"
cluster_up 2
for node in n1 n2; do # with /run/fail, a restore fails at its last step
	gate_criu $node "$IN_DUMP" '[ ! -e /run/fail ] || [ -z "$SSI_EVENTS_LOAD" ] || ln -s "planted failure" "$SSI_EVENTS_LOAD/plugin-failure"'
done
cluster_vip 2
long_lease
tmpdir
provide /mnt/ext4

verify()
{
	has_answered()
	{
		on n1 netctl logs "$app" >"$TMP/log"
		lacks ^wrong "$TMP/log" || fail "seed $SEED: $(tail -n 1 "$TMP/log")"
		has "^verified $verified:" "$TMP/log"
	}
	verified=$((verified + 1))
	on n1 netctl signal "$app" USR1 >/dev/null || has_answered
	wait_for "the program's verification" 60 has_answered
}

# The freeze must not fall back to comparing the memory or the file.
migrate()
{
	local was=$here
	migrate_alternating "$1" "$app" "$there" >"$TMP/result"
	here=$there there=$was
	result ".data_compared_bytes == 0 and .data_examined == 0 and (.compared_bytes // 0) < $mib * 1048576"
}

roll_back()
{
	on "$there" touch /run/fail
	assert_command 1 "planted failure" n1 netctl migrate "$app" "$there"
	on "$there" rm /run/fail
	wait_get n1 moves length 0 20
	wait_get n1 apps '.[0] | "\(.node) \(.state)"' "$here running"
}

checkpoint() { on "$here" netctl checkpoint "$app" "/var/tmp/$app" --leave-running --keep 1 >/dev/null; }

restart()
{
	on "$here" netctl checkpoint "$app" "/var/tmp/$app" --keep 1 >/dev/null
	ended "$app" "$here"
	on "$here" netctl restore "/var/tmp/$app" >/dev/null
	on "$here" rm -r "$D.before" # the restore keeps the directory that it has replaced
}

# run_load MIB MOVES: only migrations and rollbacks count as moves. The first steps are one of each kind.
run_load()
{
	local kinds=(migrate roll_back restart migrate checkpoint migrate migrate roll_back migrate migrate) i kind moves=0
	app=load$1 mib=$1 here=n1 there=n2 verified=0 D=/mnt/ext4/load$1
	on n1 mkdir "$D"
	on n1 ssi-run --detach --name "$app" --data "$D" aio-load "$D/table" "$SEED" "$mib"
	wait_for "the program" 60 printed ready
	for ((i = 0; moves < $2; i++)); do
		kind=${kinds[i < 5 ? i : RANDOM % ${#kinds[@]}]}
		$kind $((i + 1))
		[[ $kind = restart || $kind = checkpoint ]] || moves=$((moves + 1))
		verify
	done
	tail -n 1 "$TMP/log"
	stop "$app"
}

RANDOM=$SEED
step "seed $SEED: $MOVES moves with the memory stream"
run_load 64 "$MOVES"
full || exit 0

step "the same on CRIU's own path"
run_load 8 $((MOVES / 10 + 4))

step "a request that a hanging disk does not finish keeps the application where it is"
on n1 sh -ec 'mkdir /mnt/upper; truncate -s 40M /mnt/ext4/upper; mkfs.ext4 -q -O ^has_journal /mnt/ext4/upper
	mount -o loop,noatime,noinit_itable /mnt/ext4/upper /mnt/upper'
cp "$TEST_TOP"/tests/net/support/state/{aio,late_requests}.py "$NETDIR/share/"
app=waits
on n1 ssi-run --detach --name $app python3 -uc 'import os, signal, sys; sys.path.append("/share"); import aio
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
fd, context = os.open("/mnt/upper/table", os.O_RDWR | os.O_CREAT | os.O_DIRECT), aio.setup()
os.write(fd, aio.page); os.fsync(fd); print("ready"); signal.sigwait([signal.SIGUSR1])
aio.submit(context, aio.PWRITE, fd, aio.page); os.close(fd); print("submitted")
print("completed", aio.result(context)); signal.pause()'
wait_for "the program" 20 printed ready
on n1 sh -c 'sync -f /mnt/upper; fsfreeze -f /mnt/ext4'
at_exit 'on n1 fsfreeze -u /mnt/ext4 2>/dev/null'
on n1 netctl signal $app USR1
wait_for "the request" 20 printed submitted
assert_command 1 "1 of the application's Linux AIO requests did not complete" n1 netctl migrate $app n2
on n1 fsfreeze -u /mnt/ext4
wait_for "the completion" 20 printed "completed 4096"
on n1 netctl migrate $app n2

stop $app

# migrate_with_late_requests MODE: see late_requests.py. The disk hangs from the end of pre-copy until just before the freeze.
migrate_with_late_requests()
{
	local mark
	app=$1 D=/mnt/upper/$1
	on n1 sh -ec "mkdir $D /srv/$1; head -c 4K /dev/urandom >$D/table; fallocate -l 1M $D/table"
	on n1 ssi-run --detach --name "$1" --data "$D" --data "/srv/$1" python3 -u /share/late_requests.py "$D/table" "$1"
	wait_for "the program" 20 printed ready
	on n1 sh -c 'rm -f /run/at-gate; touch /run/shut'
	on n1 netctl migrate "$1" n2 >"$TMP/result" 2>&1 &
	wait_for "pre-copy" 60 on n1 test -e /run/at-gate
	on n1 sh -c 'sync -f /mnt/upper; fsfreeze -f /mnt/ext4'
	on n1 netctl signal "$1" USR1
	wait_for "the requests" 20 printed submitted
	for mark in 1 2; do # the second mark is sent by a pass that began after the submission
		on n1 mkdir "/srv/$1/$mark"
		wait_for "the sender" 30 on n2 test -e "/srv/$1.netssi/copy/$mark"
	done
	on n1 fsfreeze -u /mnt/ext4
	wait_for "the completions" 20 printed completed
	on n1 rm /run/shut
	wait $! || fail "$(cat "$TMP/result")"
	on n1 netctl signal "$1" USR1
	wait_for "the comparison" 20 printed read:
	assert_eq "$(on n1 netctl logs "$1" | grep read:)" "read: True written: True"
}

on n1 netctl set verify off
on n1 netctl set pause_ms 600000 # the requests are made while netd waits for CRIU
for mode in destroyed exited reaped; do
	step "requests that complete long after pre-copy has seen them reach the target: $mode"
	migrate_with_late_requests $mode
done

step "--dry-run refuses a target that has no room for the context"
on n1 sh -c 'echo 1 >/run/limit; mount --bind /run/limit /proc/sys/fs/aio-max-nr'
assert_command 1 'fs.aio-max-nr: n1: this limit is 1 ' n1 netctl migrate $app n1 --dry-run
on n1 umount /proc/sys/fs/aio-max-nr

step "... or whose CPUs would need a larger ring"
on n1 sh -c 'echo 0-255 >/run/cpus; mount --bind /run/cpus /sys/devices/system/cpu/possible'
assert_command 1 "the target node's CPUs need at least 1024" n1 netctl migrate $app n1 --dry-run
on n1 umount /sys/devices/system/cpu/possible
stop $app

step "... and a poll request, which may never complete"
app=polls
on n1 ssi-run --detach --name $app python3 -uc 'import os, select, signal, sys; sys.path.append("/share"); import aio
aio.submit(aio.setup(), aio.POLL, os.pipe()[0], select.POLLIN); print("ready"); signal.pause()'
wait_for "the program" 20 printed ready
assert_command 1 IOCB_CMD_POLL n1 netctl migrate $app n2 --dry-run
