# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# Compares `netctl explain` with the fate of real packets.
#
#   ports_up [OPTION...]       after cluster_up: form the cluster, and add $VIP and $VIP6 with these options
#   server NODE APP PORT [SSI-RUN-OPTION...]
#   agree PORT TCP UDP [STATE] on both VIPs and asked on each of $ASK, explain gives these outcomes ("-" skips a protocol) and
#                              the "state app owner" that matches STATE, and real packets meet the same fate on the same node
#   listed PORT REGEX          `ports` and `top` have a TCP row of $VIP whose "state app node" matches
#
# agree uses new client ports, unless FROM names one. KEEP_OPEN=1 leaves its sockets open, and VIPS selects the addresses. Where
# explain says "unknown", the packets must get no reply.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"

VIP6=fd77::100 ASK='n1 n2 n3' client_port=20000
VIPS="$VIP $VIP6"
declare -A node_of_mac

ports_up()
{
	local node
	tmpdir
	cluster_form
	on n1 netctl vip add $VIP/24 "$@"
	on n1 netctl vip add $VIP6/64 "$@"
	cp "$TEST_TOP"/tests/net/support/clients/port_{probe,server}.py "$NETDIR/share"
	for node in n1 n2 n3; do
		on $node sysctl -qw net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0
		node_of_mac[$(on $node ip -j link show eth0 | jq -r '.[0].address')]=$node
		wait_get $node vips 'map(.state) | join(" ")' 'up up'
		wait_get $node ports 'map(select(.state == "leased")) | length' 3
	done
	coproc PROBE { on client python3 /share/port_probe.py; }
}

has_claims() { wait_get n1 "ports :$1" 'map(select(.ranges | not)) | length' "$2"; }

server()
{
	on "$1" ssi-run --detach --name "$2" "${@:4}" python3 /share/port_server.py "$3" ${BIND:+"$BIND"}
	wait_get n1 "ports :$3" "map(select(.node == \"$1\").proto) | unique | length > 1" true
}

# probe SECONDS FLOW...: sets $fates to a word for each flow: OUTCOME@NODE or silent.
probe()
{
	local mac
	echo "$1 ${KEEP_OPEN-0} ${*:2}" >&"${PROBE[1]}"
	read -r -t 60 fates <&"${PROBE[0]}"
	for mac in "${!node_of_mac[@]}"; do fates=${fates//$mac/${node_of_mac[$mac]}}; done
}

# explained NODE FLOW...: prints a line for each flow: the outcome, the fate that this predicts, and the port's state.
explained()
{
	on "$1" bash -c 'for flow; do
		IFS=, read -r proto vip port from <<<"$flow"
		if [[ $vip = *:* ]]; then set -- "[fd77::250]:$from" "[$vip]:$port"; else set -- "10.77.0.250:$from" "$vip:$port"; fi
		echo "$(netctl explain "$@" "$proto" -j)" &
	done; wait' - "${@:2}" | tee -a "$TMP/explained" | jq -sr --args 'add | $ARGS.positional[] as $flow | .[] |
		select("\(.proto),\(.vip),\(.port),\(.client_port)" == $flow) | .outcome + " " +
		(if .outcome == "delivered" or .outcome == "refused" then "\(.outcome)@\(.node)" else "silent" end) +
		" \(.state // "free") \(.app // "") \(.owner // "")"' "${@:2}"
}

# The replicated tables may take a moment to reach the state; the packets are sent once.
agree()
{
	local from=${FROM:-$((++client_port))} flows=() outcomes=() seconds=20 node vip predicted
	for vip in $VIPS; do
		[ "$2" = - ] || flows+=("tcp,$vip,$1,$from") outcomes+=("$2")
		[ "$3" = - ] || flows+=("udp,$vip,$1,$from") outcomes+=("$3")
	done
	[[ ! "$2 $3" =~ dropped|held|unknown ]] || seconds=${SILENCE:-1}
	for node in $ASK; do
		wait_for "explain on $node: ${outcomes[*]}, ${4-}; see $TMP/said" 5 _says "$node" "${4-}"
		cut -d' ' -f2 "$TMP/said" | paste -s -d' ' >"$TMP/predicted-$node"
	done
	probe "$seconds" "${flows[@]}"
	echo "port $1: $fates"
	for node in $ASK; do
		predicted=$(<"$TMP/predicted-$node")
		assert_eq "$predicted" "$fates" "the prediction of $node for ${flows[*]}"
	done
}

_says()
{
	explained "$1" "${flows[@]}" >"$TMP/said"
	[ "$(cut -d' ' -f1 "$TMP/said" | paste -s -d' ')" = "${outcomes[*]}" ] &&
		cut -d' ' -f3- "$TMP/said" | lacks -vE "^($2)" >/dev/null || { cat "$TMP/said"; return 1; }
}

listed()
{
	local node rows="map(select(.port == $1 and .proto == \"tcp\" and .vip == \"$VIP\") | \"\(.state) \(.app) \(.node)\")"
	for node in $ASK; do
		assert_match "$(get "$node" "ports :$1 --reserved" "$rows | join(\",\")")" "^($2)\$"
	done
	assert_match "$(get "${ASK%% *}" 'top --interval 200ms' ".[0].ports | $rows | sort | join(\",\")")" "^($2)\$"
}

# leased_port NODE: prints an ephemeral port of the node.
leased_port() { get n1 "ports --node $1" '.[] | select(.state == "leased").ranges | split(",")[0] | split("-")[1]'; }
is_dead() { wait_get "${2:-n1}" nodes ".[] | select(.node == \"$1\").state" dead 30; }
