# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers for the tests of worker processes. They use the server workers.py and its client.

# workers_begin [VARIABLE=VALUE...] [-- KIND...]: starts the server on n1, and the client.
workers_begin()
{
	local variables=()
	while [ $# != 0 ] && [ "$1" != -- ]; do variables+=("$1"); shift; done
	workers_install
	on n1 ssi-run --detach --name workers env "${variables[@]}" python3 /share/workers.py 7000 "${@:2}" >/dev/null
	workers_connect
	here=n1 there=n2
}

workers_install() { cp "$TEST_TOP"/tests/net/support/memory/workers{,_client}.py "$NETDIR/share/"; }

workers_connect()
{
	wait_get n1 'ports :7000' length 1 30
	coproc CLIENT { on client python3 /share/workers_client.py "$VIP" 7000 2>&1; }
}

workers_end()
{
	eval "exec ${CLIENT[1]}>&-"
	wait "${CLIENT_PID-}" 2>/dev/null || :
	on n1 netctl signal workers KILL >/dev/null
	wait_get n1 apps length 0 20
	wait_get n1 'ports :7000' length 0 20
}

client()
{
	local reply
	echo "$*" >&"${CLIENT[1]}"
	read -r -t 180 reply <&"${CLIENT[0]}" || fail "the client does not answer"
	assert_eq "$reply" ok "$1"
}

migrate()
{
	on n1 netctl migrate workers "$there" -j >"$TMP/result" 2>"$TMP/error" || fail "$(cat "$TMP/result" "$TMP/error")"
	read -r here there <<<"$there $here"
	result '{frozen_ms, compared_bytes, workers}'
}

result() { jq -cr ".[0] | $1" "$TMP/result"; }
