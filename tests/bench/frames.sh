# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Shared code that compares three ways of dropping frames that belong to another node. The generator and the
# receiver run on one CPU, connected by a veth pair. by_steer, by_cluster and by_jhash each do one run and
# set `pps`. Set six=6 for IPv6.
#
#   netns tx                      netns node, with the VIPs 10.77.0.100 and fd77::64
#   steer-bench send --- v0 === v1   steer (XDP)  |  xt_cluster + conntrack  |  nft jhash
seconds=${SECONDS_EACH:-2}
six=
tx=steer-tx-$$ node=steer-node-$$

frames_cleanup()
{
	[ -z "${to_receiver-}" ] || exec {to_receiver}>&- 2>/dev/null || true
	ip netns del "$tx" 2>/dev/null || true
	ip netns del "$node" 2>/dev/null || true
}

network()
{
	ip netns add "$tx"
	ip netns add "$node"
	ip -n "$tx" link add v0 type veth peer name v1 netns "$node"
	ip -n "$tx" link set v0 up
	ip -n "$node" link set lo up
	ip -n "$node" addr add 10.77.0.2/16 dev v1
	ip -n "$node" link set v1 up
	ip -n "$node" route add local 10.77.0.100 dev lo
	ip -n "$node" route add local fd77::64 dev lo
	ip -n "$node" route add default dev v1
	ip -n "$node" -6 route add default dev v1
	# A veth device receives XDP-redirected frames only through NAPI, like a real NIC. GRO enables NAPI.
	ip netns exec "$node" ethtool -K v1 gro on >/dev/null || die "cannot enable GRO on the veth device, which NAPI needs"
}

# Some kernels cannot send frames with BPF_PROG_TEST_RUN. The other measurements still run on them.
frames_possible()
{
	local why

	why=$("$bench" send - 0.001 2>&1 >/dev/null) || { echo "NOT MEASURED: cannot send frames between namespaces: $why"; return 1; }
}

# Each by_* function does one run and sets pps.
send() { ip netns exec "$tx" "$bench" send v0 "$seconds" $six; }
vip() { [ -z "$six" ] && echo 10.77.0.100 || echo fd77::64; }
mangle() { in_node "ip${six}tables-legacy" -t mangle "$@"; }

by_steer()
{
	local sent took count line

	coproc receiver { ip netns exec "$node" "$bench" receive v1 $six; }
	to_receiver=${receiver[1]}
	local from=${receiver[0]} pid=${receiver_PID:?}
	read -r line <&"$from" || die "cannot attach XDP to the veth device"
	[ "$line" = ready ] || die "cannot attach XDP to the veth device"
	read -r sent took < <(send)
	exec {to_receiver}>&-
	read -r count <&"$from"
	wait "$pid" || true
	rate "$count" "$took" "$sent"
}

by_cluster()
{
	local sent took count

	mangle -A PREROUTING -d "$(vip)" -m cluster --cluster-total-nodes 2 \
		--cluster-local-node 1 --cluster-hash-seed 0xdead -j DROP || die "xt_cluster cannot be used on this kernel"
	mangle -A PREROUTING -d "$(vip)" -j DROP
	read -r sent took < <(send)
	count=$(mangle -nvxL PREROUTING | awk '/DROP/ { n += $1 } END { print n }')
	[ "$(in_node sysctl -n net.netfilter.nf_conntrack_buckets)" -gt 0 ] || die "conntrack is not active for xt_cluster"
	mangle -F
	mangle -X
	rate "$count" "$took" "$sent"
}

by_jhash()
{
	local sent took count ip=ip$six

	in_node nft -f - <<-END || die "nft jhash cannot be used on this kernel"
		table $ip steer {
			counter drops { }
			chain pre {
				type filter hook prerouting priority raw; policy accept;
				$ip daddr $(vip) jhash $ip saddr . udp sport mod 2 seed 0xdead 0 counter name drops drop
				$ip daddr $(vip) counter name drops drop
			}
		}
	END
	read -r sent took < <(send)
	count=$(in_node nft -j list counters table $ip steer | jq '[.nftables[].counter? | select(.) | .packets] | add')
	in_node nft delete table $ip steer
	rate "$count" "$took" "$sent"
}

in_node() { ip netns exec "$node" "$@"; }

rate()
{
	[ "${1:-0}" -gt 0 ] || die "none of the $3 frames sent was counted"
	pps=$(calc %.0f "$1 / $2")
}
