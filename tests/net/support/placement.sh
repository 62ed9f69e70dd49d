# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers for the tests in tests/net/placement. Call tmpdir first.

node_of() { get n1 apps ".[] | select(.app == \"$1\" and .state == \"running\").node"; }
runs_on() { wait_get n1 apps ".[] | select(.app == \"$1\" and .state == \"running\").node" "$2" "${3:-10}"; }
no_moves() { wait_get "${1:-n1}" moves length 0; }

# idler NODE NAME [OPTION...]: start an application that does nothing.
idler()
{
	on "$1" ssi-run --detach --name "$2" "${@:3}" sleep 100000 >/dev/null
	runs_on "$2" "$1"
}

# stop APP...: kill applications, and wait until every node has released their names.
stop()
{
	local app node
	for app; do
		on n1 netctl signal "$app" KILL >/dev/null
	done
	for app; do
		for node in n1 n2 n3; do
			wait_get $node apps "[.[] | select(.app == \"$app\")] | length" 0
		done
	done
}

# refuses REGEX NODE CMD...: CMD must fail with a matching message.
refuses()
{
	if on "${@:2}" >"$TMP/refused" 2>&1 </dev/null; then
		fail "${*:3} succeeded: $(cat "$TMP/refused")"
	fi
	assert_match "$(cat "$TMP/refused")" "$1"
}

warns() { on "${2:-n1}" netctl status | has -E "$1"; }
healthy() { wait_get n1 status '.[0].problems | length' 0; }

# before_criu NODE COMMAND: make NODE run this shell command before each dump and restore.
before_criu()
{
	echo "$2" >"$NETDIR/share/criu.new"
	mv "$NETDIR/share/criu.new" "$NETDIR/share/criu.$1"
	# shellcheck disable=SC2016
	on "$1" sh -c 'criu=$(sed -n "s/^criu = //p" /etc/netssi/netd.conf | grep . || command -v criu)
		[ ! -e $criu.real ] || exit 0
		cp $criu $criu.real
		printf "%s\n" "#!/bin/sh" "[ \"\$2\" != swrk ] || . /share/criu.$0" "exec $criu.real \"\$@\"" >$criu.new
		chmod +x $criu.new; mv $criu.new $criu' "$1"
}
