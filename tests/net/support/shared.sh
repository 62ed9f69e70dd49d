# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for tests of load-balanced ports. Source this after tests/net/lib.sh and cluster_vip.
#
#   serve NODE [SSI-RUN-OPTION...]   start the backend web@NODE on port 8000 (also UDP on the
#                                    addresses in $UDP). It replies with NODE, even after migrating
#   shares "NODE:PERCENT..." [PORT]  wait until TCP on $VIP has this distribution
#   clients COMMAND...               send a command to shared_client.py and print its response
#   clients_say ANSWER COMMAND...    succeed if the response is ANSWER
#   power_cut NODE                   cut the power and print the Unix time just before
#   served_soon_after_cut NODE       cut the power and check that new TCP and UDP clients are served
#                                    within 300 ms
cp "$TEST_TOP"/tests/net/support/clients/shared_{server,client}.py "$NETDIR/share"
coproc CLIENTS { on client env CALLERS="${CALLERS:-10}" SLOW="${SLOW:-1}" python3 /share/shared_client.py; }
exec {to_clients}>&"${CLIENTS[1]}" {from_clients}<&"${CLIENTS[0]}" # copies that also work in pipelines

# shellcheck disable=SC2086
serve() { on "$1" ssi-run --detach --share "${@:2}" --name web python3 /share/shared_server.py "$1" ${UDP-}; }

shares()
{
	wait_get n1 "ports :${2:-8000}" \
		'[.[] | select(.vip == "'$VIP'" and .proto == "tcp") | "\(.node):\(.share)"] | sort | join(" ")' "$1" 20
}

clients()
{
	local line
	echo "$*" >&"$to_clients"
	read -r -t 300 line <&"$from_clients" || fail "the clients do not respond to '$*'"
	[ -z "$line" ] || echo "$line"
}

clients_say() { [ "$(clients "${@:2}")" = "$1" ]; }

power_cut()
{
	# shellcheck disable=SC2016
	cluster segment bash -c 'echo $EPOCHREALTIME; exec ip link set "$0" down' "v${1#n}"
	cluster kill "$1"
}

# After a false alarm, a backup keeps the handshakes that the primary has won. A client repeats its SYN if it meets one of
# them, so these clients use other ports.
served_soon_after_cut()
{
	local ms
	on client sysctl -qw net.ipv4.ip_local_port_range="10000 30000"
	clients attempts $VIP
	clients attempts_udp $VIP
	ms=$(clients unheard "$(power_cut "$1")")
	echo "the last unanswered attempt began $ms ms after the power cut"
	assert [ "$ms" -gt 0 ]
	assert [ "$ms" -le 300 ]
	clients end
}
