# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Forged packets for n2, in a cluster whose $VIP is in the mode tunnel.
#
#   forged_listen       record the datagrams for $VIP:7000 and for port 7001 of n2's own addresses
#   forge NODE ARG...   run clients/forge.py
#   token_of NODE       print the token that NODE sends to n2
#   only_arrived TEXT   fail unless the datagrams since the last call are these words
#   forged_steps        verify that the tunnel and accept_local admit no other host or user
. "${TEST_TOP:?}/tests/net/support/networks.sh"

CLIENT_MAC=02:00:00:00:00:fa

forge() { on "$1" python3 /share/forge.py "${@:2}"; }
arrived() { on n2 cat /run/arrived; }

forged_listen()
{
	install -m 644 "$TEST_TOP/tests/net/support/clients/forge.py" "$NETDIR/share"
	on n2 touch /run/arrived
	on n2 ssi-run --detach --name recorder socat -u udp-recv:7000 open:/run/arrived,append
	on n2 setsid -f socat -u udp-recv:7001 open:/run/arrived,append </dev/null >/dev/null 2>&1
	only_arrived ''
}

token_of()
{
	on "$1" sh -c "while sleep 0.05; do echo end | socat -u - udp:$VIP:7000; done &
		python3 /share/forge.py token $(mac_of n2); status=\$?; kill \$!; exit \$status"
}

_ends_arrive()
{
	on client sh -c "echo end-$1-vip | socat -u - udp:$VIP:7000; echo end-$1-node | socat -u - udp:10.77.0.2:7001"
	arrived | has -x "end-$1-vip" && arrived | has -x "end-$1-node"
}

only_arrived()
{
	wait_for "a client's datagrams" 30 _ends_arrive $RANDOM
	assert_eq "$(arrived | sed '/^end/d' | sort | xargs)" "$1" "forged datagrams that arrived"
	on n2 truncate -s 0 /run/arrived
}

_is_guarded()
{
	on n2 truncate -s 0 /run/arrived
	forge client frame new $CLIENT_MAC "$(mac_of n2)" "$1" 10.77.0.2 7001
	_ends_arrive $RANDOM && arrived | lacks -x new
}

forged_steps()
{
	local n1 n2 node
	n1=$(mac_of n1) n2=$(mac_of n2)

	step "the tunnel refuses a member's MAC and address without its token"
	forge client tunnel stranger "$n1" "$n2" $VIP 7000 10.77.0.2
	forge client tunnel spoofed "$n1" "$n2" $VIP 7000 10.77.0.2 10.77.0.1
	for node in n1 n2; do
		on $node setpriv --reuid 65534 python3 /share/forge.py tunnel "user-$node" "$n1" "$n2" $VIP 7000 10.77.0.2
	done
	forge client tunnel token "$(token_of n1)" "$n2" $VIP 7000 10.77.0.2
	only_arrived token

	step "no other host can use a node's addresses as its source"
	on n2 ip address add 10.66.0.2/32 dev lo
	wait_for "the new address is guarded" 10 _is_guarded 10.66.0.2
	forge client frame own $CLIENT_MAC "$n2" 10.77.0.2 10.77.0.2 7001
	forge client frame tagged $CLIENT_MAC "$n2" 10.77.0.2 10.77.0.2 7001 3
	forge client frame forwarded $CLIENT_MAC "$n1" 10.77.0.2 $VIP 7000
	forge client frame foreign $CLIENT_MAC "$n1" 10.77.0.249 $VIP 7000
	# This comes last, because the switch then sends the frames for n1 to the client until n1 transmits.
	forge client frame member-mac "$n1" "$n2" 10.77.0.2 $VIP 7000
	on n2 sh -c "echo local | socat -u - udp:$VIP:7000; echo broadcast | socat -u - udp-datagram:10.77.0.255:7001,broadcast"
	only_arrived 'broadcast foreign local'
}
