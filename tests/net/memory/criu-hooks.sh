#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a migration is rolled back if CRIU bypasses one of netssi's hooks, and that the application keeps its
# state and its connection.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/harness/criu.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
export NETD_VERIFY=0
cluster_up 2
alterable_criu n1
alterable_criu n2
cluster_vip 2
long_lease
on n1 netctl set streams stay # CRIU then restores the listener itself
tmpdir
program_begin hooked "$TEST_TOP/tests/net/support/memory/hooked.py"

# rolls_back NODE ALTERATION MESSAGE
rolls_back()
{
	step "$2 on $1"
	alter_criu "$1" "$2"
	assert_fails 1 on n1 netctl migrate hooked n2 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$3"
	alter_criu "$1"
	wait_get n1 moves length 0 30
	intact
}

rolls_back n2 completion "hook in the plugin's last step"
rolls_back n2 eventfd 'hook in eventfd\(\)'
if full; then
	rolls_back n2 preload 'hook in openat64\(\)'
	rolls_back n2 plugin "hook in the plugin's start"
	rolls_back n2 setsid,getsid 'hook in setsid\(\)'
	for name in openat64 ptrace umask bind connect setsockopt epoll_ctl listen shutdown; do
		rolls_back n2 $name "hook in $name\(\)"
	done
	rolls_back n2 memfd_create 'has not taken a shared memory segment'
	for name in syscall mmap64; do
		rolls_back n2 $name 'cannot put the memory of process|CRIU restore failed'
	done
	for name in getpgrp socketpair shmget; do
		rolls_back n2 $name 'CRIU restore failed'
	done
	rolls_back n1 ptrace 'hook in ptrace\(\)'
fi

step "the unaltered CRIU migrates the application"
migrate
