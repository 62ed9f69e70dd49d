# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for tests with reused source ports; see reused_ports.py.
#
#   reuse_cluster MODE              start three nodes with $VIP and $VIP6 in this mode
#   serve NODE [SSI-RUN-OPTION...]  start the server `web`, which replies with NODE
#   only NODE OTHER                 send all new clients to the backend on NODE
#   leave ENDINGS NAME [FROM]       require that NAME serves all clients, which leave its sockets in these states
#   hold ENDINGS                    open connections from the same ports; `held RESULT` ends them and checks the result
#   hold_begin, hold_connected      the two halves of `hold`
#   half_close ENDINGS [reset]      let the server close connections from those ports; `half_close_end` closes or resets them
. "${TEST_TOP:?}/tests/net/support/networks.sh"

reuse_cluster()
{
	cluster_up
	cluster_form
	tmpdir
	cp "$TEST_TOP/tests/net/support/clients/reused_ports.py" "$NETDIR/share"
	on n1 netctl vip add $VIP/24 --mode "$1"
	on n1 netctl vip add $VIP6/64 --mode "$1"
	for node in n1 n2 n3; do wait_get $node vips 'map(.state) | join(" ")' "up up" 20; done
}

serve() { on "$1" ssi-run --detach "${@:2}" --name web python3 /share/reused_ports.py server "$1"; }
listeners() { wait_get n1 "ports :8000" length "$1" 20; }

# A reassignment has several steps, and the former backend accepts new clients until the last one.
only()
{
	on n1 netctl weight "web@$1" 100
	on n1 netctl weight "web@$2" 0
	wait_for "only $1 accepts new clients" 20 accepts_nobody "$2"
}
accepts_nobody()
{
	local port
	for port in {1..8}; do
		same_value "$1" "explain 10.77.0.250:$port $VIP:8000" ".[0].nodes[] | select(.node == \"$1\").verdict" DROP &&
			same_value "$1" "explain [fd77::250]:$port [$VIP6]:8000" ".[0].nodes[] | select(.node == \"$1\").verdict" DROP || return
	done
}

leave() { assert_eq "$(on "${3:-client}" python3 /share/reused_ports.py leave "$1" $VIP $VIP6)" "$2" "clients on ${3:-client}"; }

half_close()
{
	on client python3 /share/reused_ports.py "half-${2:-close}" "$1" /tmp/half-closed $VIP $VIP6 >"$TMP/half-closed" &
	half_closer=$!
	wait_for "the server has closed the connections" 10 on client test -e /tmp/half-closed
}

half_close_end()
{
	on client rm /tmp/half-closed
	wait $half_closer
	assert_eq "$(cat "$TMP/half-closed")" closed
}

hold_begin()
{
	on client python3 /share/reused_ports.py hold "$1" /tmp/held $VIP $VIP6 >"$TMP/held" &
	holder=$!
}
hold_connected() { wait_for "the clients are connected" 10 on client test -e /tmp/held; }
hold() { hold_begin "$1" && hold_connected; }

held()
{
	on client rm /tmp/held
	wait $holder
	assert_eq "$(cat "$TMP/held")" "$1" "the held connections"
}
