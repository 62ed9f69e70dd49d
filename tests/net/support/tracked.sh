# SPDX-License-Identifier: GPL-2.0
# Helpers for tests with a strict stateful firewall and tracked.py.
# shellcheck shell=bash
declare -F cluster_up >/dev/null || . "${TEST_TOP:?}/tests/net/lib.sh"
VIP6=fd77::100
declare -A peer_in peer_out

# strict NODE: connection tracking adopts no connection, and only a SYN can begin one.
strict()
{
	on "$1" nft -f - <<-EOF
	table inet filter {
		counter refused { }
		chain state {
			meta l4proto ipv6-icmp accept
			tcp dport 7946 accept
			tcp sport 7946 accept
			ct state established,related accept
			ct state invalid counter name refused drop
			tcp flags & (syn | ack) != syn counter name refused drop
		}
		chain input {
			type filter hook input priority 0; policy drop
			jump state
			iif lo accept
			tcp dport { 80, 6379, 7000-7003 } accept
		}
		chain output { type filter hook output priority 0; jump state; }
	}
	EOF
	on "$1" sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0
}

refused_packets() { on "$1" nft -j list counter inet filter refused | jq '.nftables[1].counter.packets'; }
# entries NODE REGEX: print the matching tracking entries.
entries() { on "$1" cat /proc/net/nf_conntrack | { grep -E "$2" || :; }; }

tracked_cluster()
{
	cluster_vip
	long_lease
	tmpdir
	cp "$TEST_TOP/tests/net/support/clients/tracked.py" "$NETDIR/share"
	on n1 netctl vip add $VIP6/64
}

# start_peer HOST [VIP...]
start_peer()
{
	local host=$1 in out
	shift
	[ $# != 0 ] || set -- "$VIP" $VIP6
	mkfifo "$TMP/$host.in" "$TMP/$host.out"
	on "$host" python3 /share/tracked.py peer "$@" <"$TMP/$host.in" >"$TMP/$host.out" &
	exec {in}>"$TMP/$host.in" {out}<"$TMP/$host.out"
	peer_in[$host]=$in peer_out[$host]=$out
}

# peer HOST COMMAND...
peer()
{
	echo "${*:2}" >&"${peer_in[$1]}"
	read -r -t 60 <&"${peer_out[$1]}" || fail "$1: '${*:2}' has failed: $(on n1 netctl logs app 2>&1)"
}

# start_app NODE [PEER...]: the application connects to the peers from the VIPs.
start_app()
{
	[ $# = 1 ] || wait_get "$1" ports '[.[] | select(.state == "leased")] | length >= 3' true
	on "$1" ssi-run --detach --name app python3 /share/tracked.py app "${@:2}"
	wait_get "$1" 'ports :7000' length 2
}

# migrate_losslessly NODE
migrate_losslessly()
{
	on n1 netctl migrate -j "${APP:-app}" "$1" >"$TMP/result"
	lacks -E 'ECN|tracking' <"$TMP/result"
}
