#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The log of a service says when lines are left out or were lost.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 1
cluster_form 1

on n1 sh -c 'mkdir -p /var/lib/netssi/log; mount -t tmpfs -o size=1M log /var/lib/netssi/log'
on n1 netctl service add chatty -- sh -c 'seq 2000; while sleep 0.05; do printf "%0500d\n" 0; done'
wait_for "the note about older lines" 5 log_has n1 chatty 'older lines are left out'
assert_fails 1 log_has n1 chatty 'left out' --lines 5

assert_fails 1 on n1 dd if=/dev/zero of=/var/lib/netssi/log/filler bs=4k
wait_for "the note about the disk" 5 log_has n1 chatty 'its disk is full'
at_page_end() { on n1 sh -c 'test $(($(stat -c %s /var/lib/netssi/log/chatty.log) % 4096)) = 0'; }
wait_for "a failed write" 5 at_page_end
on n1 rm /var/lib/netssi/log/filler
wait_for "the count of lost lines" 5 log_has n1 chatty '[0-9] lines are missing here'
