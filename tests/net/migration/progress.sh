#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that --bandwidth limits pre-copy, that a long migration shows its progress and can be cancelled, and that
# an application whose pre-copy does not converge is throttled until the migration ends, however it ends.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
. "$TEST_TOP/tests/net/support/data_stream.sh"
cluster_up 2
data_stream_begin
cluster_vip 2
long_lease
tmpdir

step "--bandwidth needs a unit and has a minimum"
for bad in 50Mb/s 1000000 10K fast; do
	assert_command 2 'bytes per second' n1 netctl migrate db n2 --bandwidth $bad
done

step "a slow migration shows its progress, and can be cancelled"
on n1 sh -c "mkdir $D; head -c 30M /dev/urandom >$D/file"
on n1 ssi-run --detach --name db --data $D sh -c "while sleep 0.1; do echo line >>$D/log; done"
began=$SECONDS
on n2 netctl migrate db n2 --bandwidth 100KB/s >"$TMP/out" 2>&1 &
move=$!
wait_get n2 moves '.[0] | .left_bytes > 10000000 and .send_rate > 0 and .change_rate > 0 and .left_ms > 100000' true 60
sent=$(get n1 moves '.[0].sent_bytes')
[ "$sent" -le $(((SECONDS - began + 2) * 100000)) ] || fail "$sent bytes were sent in $((SECONDS - began)) s"
assert_match "$(on n1 netctl moves)" 'LEFT +CHANGING'
wait_for "the progress" 30 grep -E 'MB left, sending .*/s, changing .*/s, time left' "$TMP/out"
on n2 netctl cancel db
assert_fails 1 wait $move
wait_for "the removal of the copy" 20 on n2 sh -c "! ls -d $D* 2>/dev/null && ! pgrep -x ssi-data"
wait_for "the end of the tracking" 20 on n1 sh -c '! pgrep -x ssi-data'
stop db

# The program rewrites 6 MB for each 0.1 s of CPU time.
on n1 sh -c 'cat >/var/tmp/writer.py' <<'X'
import os, sys, time
fd = os.open(sys.argv[1] + "/file", os.O_RDWR | os.O_CREAT)
while True:
    for at in range(0, 6 << 20, 1 << 18):
        os.pwrite(fd, bytes(1 << 18), at)
        until = time.process_time() + 0.004
        while time.process_time() < until:
            pass
X
cpu_max() { on "${1:-n1}" cat /sys/fs/cgroup/ssi.slice/ssi-busy.scope/cpu.max; }
start_writer()
{
	D=/srv/$1
	on n1 mkdir "$D"
	on n1 ssi-run --detach --name busy --data "$D" "${@:2}" python3 /var/tmp/writer.py "$D"
	wait_for "the file" 60 on n1 sh -c "find $D -size 6M -type f | grep -q ."
}
has_own_limit() { [ "$(cpu_max "$1")" = "$own" ]; }
is_throttled() { local now; now=$(cpu_max); [ "${now% *}" != max ] && [ "${now% *}" -le $((${own% *} * 3 / 4)) ]; }

if on n1 grep -qw cpu /sys/fs/cgroup/cgroup.controllers; then
	step "the throttle gives way to the application's own limit after a cancel, and after a crash of netd"
	start_writer throttled --cpu-max 80%
	own=$(cpu_max)
	for end in 'netctl cancel busy' 'pkill -KILL -x netd'; do
		wait_get n1 moves length 0 60
		on n2 netctl migrate busy n2 --bandwidth 1M >"$TMP/out" 2>&1 &
		move=$!
		wait_get n2 moves '.[0].throttle_percent > 0' true 120
		wait_for "the message" 30 grep 'throttling the application to' "$TMP/out"
		wait_for "the lower limit" 20 is_throttled
		on n1 sh -c "$end"
		wait_for "the application's own limit" 20 has_own_limit n1
		assert_fails 1 wait $move
	done
	restart_netd n1
	wait_get n1 moves length 0 60

	step "the throttled application migrates, and has its own limit on the target"
	on n1 netctl migrate busy n2 --bandwidth 4M -j >"$TMP/result"
	result '.throttle_percent > 0'
	wait_for "the application's own limit" 20 has_own_limit n2
else
	step "without the cpu controller, the result says that the application was not throttled"
	start_writer unthrottled
	assert_command 0 'note: pre-copy did not converge.*lacks the cpu controller' n1 netctl migrate busy n2 --bandwidth 4M
fi
stop busy

step "--max-pause rolls back a freeze whose last round is too large, and the next attempt succeeds"
limit=3s log=(cluster log n1)
[[ $CLUSTER != */vm/cluster ]] || limit=15s log=(on n1 journalctl -u netd -o cat)
begin_changing /mnt/tmpfs ranges --max-pause $limit
on n1 kill -STOP "$(worker n1)"
on n1 sh -c "head -c 60M /dev/zero >$D/burst"
on n2 kill -STOP "$(worker n2)"
on n1 kill -CONT "$(worker n1)"
on n1 rm /run/shut
wait $move || fail "$(cat "$TMP/result")"
assert_match "$("${log[@]}")" 'refused by --max-pause: after a freeze of [0-9]+ ms, [0-9]+ MB were still to be sent'
result '.frozen_bytes < 30000000'
assert_eq "$(on n2 stat -c %s "$D/burst")" $((60 << 20))
