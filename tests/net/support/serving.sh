# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for the tests of nodes that cannot serve a VIP.
#
#   client_network NODE...     connect these nodes and the client to a second bridge, `front`, as 10.78.0.N and
#                              fd78::N on eth1, and set $VIP and $VIP6 to addresses on it
#   port NODE on|off           let the node's port of that bridge forward, or not; the carrier stays
#   server NODE PORT OPTION... start a server that answers with the node on which it was started
#   answered_by PORT NODE      succeed if a new client of $VIP gets that answer
#   node_of APP                print the application's node, according to $ASK
#   serves NODE                print "CAN_SERVE CAN_DIRECT CAUSE" of the node for the first VIP
#   becomes NODE STATE [S]     wait until `serves` prints STATE
#   takeovers                  print how often $ASK has seen the director change
#   stays SECONDS CMD...       fail unless CMD succeeds, and the director stays, throughout that time
#   reports REGEX              succeed if `status` on $ASK has such a problem
. "${TEST_TOP:?}/tests/net/support/networks.sh"

ASK=n1

client_network()
{
	local host number
	cluster segment sh -ec 'ip link add front type bridge mcast_snooping 0 forward_delay 0; ip link set front up'
	for host in "$@" client; do
		number=${host#n}
		[ "$host" != client ] || number=250
		cluster segment sh -ec "ip link add f$host type veth peer name eth1 netns \$(cat /mnt/$host/init)
			ip link set f$host master front up"
		on "$host" sh -ec "ip addr add 10.78.0.$number/24 dev eth1; ip addr add fd78::$number/64 dev eth1 nodad
			ip link set eth1 up"
	done
	VIP=10.78.0.100 VIP6=fd78::100
}

port()
{
	if [ "$2" = on ]; then
		cluster segment ip link set "f$1" master front
	else
		cluster segment ip link set "f$1" nomaster
	fi
}

server() { on "$1" ssi-run --detach "${@:3}" socat "tcp6-listen:$2,fork,reuseaddr" "exec:echo $1"; }
answered_by() { [ "$(on client nc -d -w 2 "$VIP" "$1" 2>/dev/null)" = "$2" ]; }
node_of() { get $ASK "apps $1" '.[0].node'; }
serves() { get $ASK vips ".[0].nodes[] | select(.node == \"$1\") | \"\(.can_serve) \(.can_direct) \(.cause)\"" | xargs; }
is_in_state() { [ "$(serves "$1")" = "$2" ]; }
becomes() { wait_for "$1 has the state '$2'" "${3:-40}" is_in_state "$1" "$2"; }
takeovers() { cluster log $ASK | grep -c ' is the director of .*[0-9]$' || :; }
reports() { { on $ASK netctl status -j || :; } | jq -r '.[0].problems[].problem' | has -E "$1"; }

stays()
{
	local end=$((SECONDS + $1)) before
	before=$(takeovers)
	while [ $SECONDS -lt $end ]; do
		assert "${@:2}"
		sleep 0.5
	done
	assert_eq "$(takeovers)" "$before" "the number of takeovers"
}
