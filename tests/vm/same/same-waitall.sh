#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: client
# Verifies that the TCP bypass serves reads with MSG_WAITALL, with the same results as plain TCP.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
same_share
on client modprobe dynstream

step "the bypass and plain TCP give the same results"
on client /share/same waitall 127.0.0.1
on client /share/same waitall ::1

step "the reads do not go through TCP"
# tcp_reads [WRAPPER...]: prints how often TCP copied data during 100 reads of two parts each.
tcp_reads()
{
	# shellcheck disable=SC2016
	on client sh -ec 'cd /sys/kernel/tracing; mountpoint -q . || { mount -t tracefs tracefs .; cd "$PWD"; }
		event=events/tcp/tcp_rcv_space_adjust/enable
		echo >trace; echo 1 >$event; "$@" /share/same parts 100; echo 0 >$event
		grep -c tcp_rcv_space_adjust trace || :' sh "$@"
}
plain=$(tcp_reads) bypassed=$(tcp_reads /share/same named)
echo "copies by TCP: $plain without the bypass, $bypassed with it"
assert test "$plain" -ge 200
assert test "$bypassed" -lt 50
wait_for "the module can be unloaded" 20 unloaded client
