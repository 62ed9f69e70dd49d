# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for tests in which it matters whether a VIP's packets are forwarded.
#
#   keep_director [ADDRESS]    pin port 9 of $VIP or ADDRESS on its director, so that no other node owns all ports
#   release_director [ADDRESS] undo that
#   forwarded                  print the number of packets that all nodes have forwarded
declare -F cluster_up >/dev/null || . "${TEST_TOP:?}/tests/net/lib.sh"

_discard_port() { if [[ $1 = *:* ]]; then echo "[$1]:9"; else echo "$1:9"; fi; }

keep_director()
{
	local address=${1:-$VIP}
	on n1 netctl port add "$(_discard_port "$address")" node "$(get n1 vips ".[] | select(.addr == \"$address\").front")"
}

release_director() { on n1 netctl port del "$(_discard_port "${1:-$VIP}")"; }
forwarded() { get "${ASK:-n1}" stats 'map(select(.dir == "in" and .verdict == "FORWARD").packets) | add // 0'; }
