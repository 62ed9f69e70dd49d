# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers for the tests of netctl exec. Call exec_begin after cluster_form.

exec_begin()
{
	SHARE=$NETDIR/share
	on n1 netctl set lease_ms "${1:-10000}"
	tmpdir
}

# run STATUS CMD...: CMD must exit with STATUS. Sets $out and $err to what it printed.
run()
{
	local status=$1 rc=0
	shift
	"$@" >"$TMP/out" 2>"$TMP/err" </dev/null || rc=$?
	out=$(cat "$TMP/out") err=$(cat "$TMP/err")
	assert_eq "$rc" "$status" "exit status of '$*' after '$out' and '$err'"
}

# start NODE CMD...: run CMD in the background. `finish STATUS` waits for it and sets $out and $err.
start()
{
	on "$@" >"$TMP/bg.out" 2>"$TMP/bg.err" </dev/null &
	background=$!
}

finish()
{
	local rc=0
	wait "$background" || rc=$?
	out=$(cat "$TMP/bg.out") err=$(cat "$TMP/bg.err")
	assert_eq "$rc" "$1" "exit status after '$out' and '$err'"
}

# A command for `sh -c` that reports its start in /share/NODE.started and runs until /share/go exists.
# shellcheck disable=SC2016
HOLD='touch /share/$NETSSI_NODE.started; until [ -e /share/go ]; do sleep 0.1; done'
started() { wait_for "the command runs on $1" 20 test -e "$SHARE/$1.started"; }
reset_hold() { rm -f "$SHARE"/*.started "$SHARE/go"; }

drained_nodes() { get "${1:-n1}" nodes '[.[] | select(.drained).node] | join(" ")'; }

# Fail unless `reboot` is the stand-in of the test cluster, which can only end a node's PID namespace.
assert_reboot_is_harmless()
{
	run 0 on n1 netctl exec all -- sh -c 'grep -c "this is not a test node" "$(command -v reboot)"'
}
