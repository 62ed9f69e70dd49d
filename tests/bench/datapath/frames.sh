# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Three ways of dropping frames that belong to another node. The generator writes them to a TAP device in a
# namespace that has the VIPs 10.77.0.100 and fd77::64, and the same CPU receives them. by_steer, by_cluster
# and by_jhash each do one run and set `pps`. Set six=6 for IPv6.
#
# BPF_PROG_TEST_RUN would be a cheaper generator, but some kernels refuse BPF_F_TEST_XDP_LIVE_FRAMES.
seconds=${SECONDS_EACH:-1}
six=
node=steer-node-$$

frames_cleanup() { ip netns del "$node" 2>/dev/null || true; }

network()
{
	ip netns add "$node"
	in_node ip tuntap add v1 mode tap || die "cannot create a TAP device"
	ip -n "$node" link set lo up
	ip -n "$node" addr add 10.77.0.2/16 dev v1
	ip -n "$node" link set v1 up
	ip -n "$node" route add local 10.77.0.100 dev lo
	ip -n "$node" route add local fd77::64 dev lo
	ip -n "$node" route add default dev v1
	ip -n "$node" -6 route add default dev v1
}

send() { in_node "$bench" "${1:-send}" v1 "$seconds" $six; }
vip() { [ -z "$six" ] && echo 10.77.0.100 || echo fd77::64; }
mangle() { in_node "ip${six}tables-legacy" -t mangle "$@"; }

by_steer()
{
	local took count

	read -r count took < <(send drop) || die "cannot run the XDP program on the TAP device"
	rate "$count" "$took"
}

by_cluster()
{
	local took count

	mangle -A PREROUTING -d "$(vip)" -m cluster --cluster-total-nodes 2 \
		--cluster-local-node 1 --cluster-hash-seed 0xdead -j DROP || die "xt_cluster cannot be used on this kernel"
	mangle -A PREROUTING -d "$(vip)" -j DROP
	read -r _ took < <(send) || die "cannot write frames to the TAP device"
	count=$(mangle -nvxL PREROUTING | awk '/DROP/ { n += $1 } END { print n }')
	[ "$(in_node sysctl -n net.netfilter.nf_conntrack_buckets)" -gt 0 ] || die "conntrack is not active for xt_cluster"
	mangle -F
	mangle -X
	rate "$count" "$took"
}

by_jhash()
{
	local took count ip=ip$six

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
	read -r _ took < <(send) || die "cannot write frames to the TAP device"
	count=$(in_node nft -j list counters table $ip steer | jq '[.nftables[].counter? | select(.) | .packets] | add')
	in_node nft delete table $ip steer
	rate "$count" "$took"
}

in_node() { ip netns exec "$node" "$@"; }

rate()
{
	[ "${1:-0}" -gt 0 ] || die "none of the frames was counted"
	pps=$(calc %.0f "$1 / $2")
}
