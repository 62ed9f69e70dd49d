# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The configurations of the routing daemons.

# bgp_router_config 1|2 NEIGHBOUR...: print BIRD's configuration for a router.
bgp_router_config()
{
	local neighbour family
	echo "router id 10.77.0.25$1; protocol device {} protocol bfd { interface \"*\" { interval 150 ms; multiplier 3; }; }"
	printf 'protocol kernel { merge paths; %s { export all; }; }\n' ipv4 ipv6
	for neighbour in "${@:2}"; do
		[[ $neighbour = *:* ]] && family=ipv6 || family=ipv4
		echo "protocol bgp { local as 65000; neighbor $neighbour as 65001; bfd; connect delay time 1;
			connect retry time 1; error wait time 1, 1; $family { import all; export none; }; }"
	done
}

# bgp_node_config bird.conf|frr.conf ID ROUTER1 ROUTER2 ROUTER1-IPV6 ROUTER2-IPV6: print a shipped configuration with these addresses.
bgp_node_config()
{
	sed -e "s/192\.0\.2\.11/$2/; s/192\.0\.2\.1\b/$3/; s/192\.0\.2\.2\b/$4/; s/2001:db8::1\b/$5/; s/2001:db8::2\b/$6/" \
		-e 's/local as NODE_AS;/& error wait time 1, 1;/' "$TEST_TOP/docs/examples/$1"
}
