# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# For tests of a port that several nodes serve, after tests/net/lib.sh and cluster_vip.
#
#	serve NODE [SSI-RUN-OPTION...]	web@NODE listens on port 8000 and says NODE, wherever it runs; also to datagrams for $UDP
#	shares "NODE:PERCENT..." [PORT]	waits until these are the shares of TCP on $VIP
#	clients COMMAND...		what shared_client.py answers
#	clients_say ANSWER COMMAND...	succeeds if that is its answer
#	power_cut NODE			prints the Unix time just before
#	served_soon_after_cut NODE	new clients of TCP and UDP are answered 300 ms after its power cut
cp "$TEST_TOP"/tests/net/shared_{server,client}.py "$NETDIR/share"
coproc CLIENTS { on client env CALLERS="${CALLERS:-10}" SLOW="${SLOW:-1}" python3 /share/shared_client.py; }
exec {to_clients}>&"${CLIENTS[1]}" {from_clients}<&"${CLIENTS[0]}" # for pipelines, too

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
	read -r -t 300 line <&"$from_clients" || fail "the clients do not answer to '$*'"
	[ -z "$line" ] || echo "$line"
}

clients_say() { [ "$(clients "${@:2}")" = "$1" ]; }

power_cut()
{
	# shellcheck disable=SC2016
	cluster segment bash -c 'echo $EPOCHREALTIME; exec ip link set "$0" down' "v${1#n}"
	cluster kill "$1"
}

served_soon_after_cut()
{
	local ms
	clients attempts $VIP
	clients attempts_udp $VIP
	ms=$(clients unheard "$(power_cut "$1")")
	echo "the last attempt without an answer began $ms ms after the power cut"
	assert [ "$ms" -gt 0 ]
	assert [ "$ms" -le 300 ]
	clients end
}
