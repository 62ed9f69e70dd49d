#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that memory and open files which an application shares with an outside process are not split silently.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/state/sharing.py" "$NETDIR/share/"

# share CASE...: start the applications giver-CASE and taker-CASE, which are named after the first case.
share()
{
	on n1 ssi-run --detach --name "giver-$1" python3 /share/sharing.py giver "$@" >/dev/null
	wait_for "the giver listens" 20 log_has n1 "giver-$1" listening
	on n1 ssi-run --detach --name "taker-$1" python3 /share/sharing.py taker "$@" >/dev/null
	wait_for "the giver is ready" 20 log_has n1 "giver-$1" ready
	wait_for "the taker is ready" 20 log_has n1 "taker-$1" ready
}
# splits APP PATH-REGEX...
splits()
{
	local path
	assert_fails 1 on n1 netctl migrate "$1" n2 --dry-run >"$TMP/out"
	for path in "${@:2}"; do assert_match "$(cat "$TMP/out")" "${path}[^:]*: this (memory|open file) is shared with python3" "$1"; done
}

step "memory, which both sides have only mapped"
share memfd anonymous shm named
splits giver-memfd memfd:ring /dev/zero /dev/shm/ring /run/ring
splits taker-memfd memfd:ring /dev/zero /dev/shm/ring /run/ring

step "open files"
share eventfd timerfd epoll position deleted socket pipe
splits giver-eventfd eventfd timerfd eventpoll /share/input /run/deleted 'socket:' 'pipe:'

step "a file in a message that the other process has not read"
share unread
loses shared-outside giver-unread n2 eventfd

step "the loss ends with the other process"
on n1 netctl signal taker-eventfd KILL
wait_for "the taker exits" 20 app_is_gone taker-eventfd
on n1 netctl migrate giver-eventfd n2

step "files that are not split"
share given log null constant
on n1 netctl migrate giver-given n2

step "an application whose own processes share more files than the first table holds"
on n1 ssi-run --detach --name crowd python3 -c 'import os, resource, signal
resource.setrlimit(resource.RLIMIT_NOFILE, (8000, 8000))
fds = [os.eventfd(0) for _ in range(5000)]
if os.fork():
    print("ready", flush=True)
signal.pause()'
wait_for "the processes" 20 log_has n1 crowd ready
on n1 netctl migrate crowd n2 --dry-run
