# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers for the TCP bypass tests in guests. WAY names a send path counter and defaults to "short", the
# bypass.
#
# same_share [PROGRAM...]  Copy `same` and the given programs to /share.
# calls NODE [WAY]         Print the number of send calls that used the path.
# goes NODE [WAY]          Wait until that number has increased by more than 20.
# apart NODE COMMANDS      Run COMMANDS in a new network namespace; stop at the first failure.
# unloaded NODE            Try to unload the module.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=$VMDIR/share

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
goes() { wait_for "calls use the '${2:-short}' path on $1" 30 more_calls "$1" "${2:-short}" $(($(calls "$@") + 20)); }
apart() { on "$1" unshare -n sh -ec "ip link set lo up; $2"; }
unloaded() { on "$1" rmmod dynstream 2>/dev/null; }
