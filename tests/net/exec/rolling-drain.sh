#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a rolling operation ends its own drain, but not one that an administrator has added meanwhile.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up
cluster_form
exec_begin

# during CMD: runs the shell command on n3 while a rolling operation has drained n2.
during()
{
	reset_hold
	start n1 netctl exec n2 --rolling -- sh -c "$HOLD"
	started n2
	on n3 sh -c "$1"
	touch "$SHARE/go"
	finish 0
}

during 'netctl drain n2'
assert_eq "$(drained_nodes)" n2
assert_match "$err" 'drained meanwhile'

step "a resume cancels the administrator's drain for later operations too"
on n1 netctl resume n2
during true
assert_empty drained_nodes

step "a drain until the next boot stays one"
during 'netctl drain n2 --until-boot'
assert_eq "$(drained_nodes)" n2
cluster kill n2
cluster start n2
wait_get n1 nodes '.[1].drained' false 30
