# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# For tests of TCP past the network stack, in guests:
#
#	same_share [PROGRAM...]		`same` and these are in /share
#	calls NODE [WAY]		how many calls have taken the short way, or that one
#	goes NODE [WAY]			waits until more and more do
#	apart NODE COMMANDS		in a network namespace of their own; the first that fails ends them
#	unloaded NODE			tries to unload the module
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=$TEST_O/vm/share

same_share()
{
	local program
	for program in same "$@"; do
		cp "$TEST_O/bin/$program" "$share/"
		at_exit "rm -f '$share/$program'"
	done
}

calls() { on "$1" /share/same ways | sed -n "s/^${2:-short} //p"; }
more_calls() { [ "$(calls "$1" "$2")" -gt "$3" ]; }
goes() { wait_for "calls go '${2:-short}' on $1" 30 more_calls "$1" "${2:-short}" $(($(calls "$@") + 20)); }
apart() { on "$1" unshare -n sh -ec "ip link set lo up; $2"; }
unloaded() { on "$1" rmmod dynstream 2>/dev/null; }
