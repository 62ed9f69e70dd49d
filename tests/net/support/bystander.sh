# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# A silent port of the switch, which receives only what the switch floods. Use these helpers after cluster_up.
#
#   bystander_begin [BRIDGE]   add the port, and count the unicast frames from or to $VIP and $VIP6
#   bystander_saw              print their number
#   bystander_saw_nothing      fail unless it is 0
#   bystander_forget           set it to 0
. "${TEST_TOP:?}/tests/net/support/networks.sh"

bystander_begin()
{
	cluster segment sh -ec "ip link add bystander type veth peer name silent
		ip link set silent up; ip link set bystander master ${1:-br0} up"
	cluster segment nft -f - <<-EOT
		table bridge bystander {
			counter seen {}
			chain out {
				type filter hook postrouting priority 0;
				oifname != bystander accept
				ether daddr & 01:00:00:00:00:00 != 00:00:00:00:00:00 accept
				ip saddr $VIP counter name seen accept
				ip daddr $VIP counter name seen accept
				ip6 saddr $VIP6 counter name seen accept
				ip6 daddr $VIP6 counter name seen accept
			}
		}
	EOT
}

bystander_saw() { cluster segment nft -j list counter bridge bystander seen | jq '.nftables[1].counter.packets'; }
bystander_saw_nothing() { assert_eq "$(bystander_saw)" 0 "the VIP's packets that another host has received"; }
bystander_forget() { cluster segment nft reset counter bridge bystander seen >/dev/null; }
