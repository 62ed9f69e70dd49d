#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that in the default mode, a further host on the VIPs' segment receives none of their packets, although the switch
# floods every unknown destination.
. "${TEST_TOP:?}/tests/net/support/bystander.sh"
cluster_up
# shellcheck disable=SC2016
cluster segment bash -ec '
	ip link add public type bridge mcast_snooping 0 forward_delay 0
	ip link set public up
	for node in n1 n2 n3 client; do
		ip link add "p$node" type veth peer name eth1 netns "$(cat "/mnt/$node/init")"
		ip link set "p$node" master public up
	done'
for host in n1:1 n2:2 n3:3 client:250; do
	on "${host%:*}" sh -ec "ip addr add 10.78.0.${host#*:}/24 dev eth1; ip addr add fd78::${host#*:}/64 dev eth1 nodad
		ip link set eth1 up"
done
VIP=10.78.0.100 VIP6=fd78::100
cluster_form
long_lease
bystander_begin public

# send HOST PORT: sends a datagram to each VIP, whether or not anything receives it.
send() { for address in $VIP "[$VIP6]"; do on "$1" socat -u - "udp-sendto:$address:$2" <<<secret || :; done; }
echoes() { for address in $VIP "[$VIP6]"; do [ "$(on "$1" socat -t 0.2 - "udp:$address:$2" <<<secret)" = secret ] || return; done; }

step "new VIPs, their reachability tests, clients and local programs"
on n1 netctl vip add $VIP/24
on n1 netctl vip add $VIP6/64
# With ports on two nodes, the director forwards.
on n1 ssi-run --detach --name first socat udp6-recvfrom:7001,fork pipe
on n3 ssi-run --detach --name pinned --move never socat udp6-recvfrom:7003,fork pipe
for port in 7001 7003; do
	for host in client n2; do wait_for "an echo from port $port on $host" 10 echoes $host $port; done
done
bystander_saw_nothing

step "replies to outgoing connections"
on client socat tcp6-listen:7000,fork,reuseaddr 'system:echo $SOCAT_PEERADDR' &
calls() { on n2 ssi-run --name caller socat -u "tcp:$1:7000" - </dev/null | has "$2"; }
wait_for "an IPv4 connection from the VIP" 10 calls 10.78.0.250 0a4e:0064
assert calls '[fd78::250]' 0000:0100
bystander_saw_nothing

step "a port whose owner has lost its link"
cluster segment ip link set pn3 down
wait_get n1 vips 'all(.front != "n3" and .front != "" and (.nodes[] | select(.node == "n3").cause == "link"))' true
wait_for "an echo from the other node" 10 echoes client 7001
# The switch has flooded the frames for n3 until the cluster noticed the fault.
bystander_forget
send client 7003
send n2 7003
bystander_saw_nothing
full || exit 0

step "the director repeats its announcement, for switches and neighbours that have forgotten or missed its MAC"
sleep 3 # Let the announcements of the last change end.
mac=$(get n1 vips ".[] | select(.addr == \"$VIP\").mac")
on client ip neigh replace $VIP lladdr "$mac" dev eth1 nud stale
knows_director() { on client ip neigh show $VIP | has "lladdr $(on "$(front)" cat /sys/class/net/eth1/address) "; }
wait_for "the next announcement" 15 knows_director
