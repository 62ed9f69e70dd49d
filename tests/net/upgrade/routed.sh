#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 150
# The mode routed needs this release on all nodes. It replaces the mode tunnel under traffic, and ssi-fence withdraws the
# route even if the previous release has started ssi-fence.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
cluster_up
cluster_form
tmpdir
on n1 netctl set lease_ms 4000
VIP=203.0.113.10
on n1 netctl vip add $VIP/32 --mode tunnel
on client ip route add $VIP via 10.77.0.2
has_route() { on "$1" ip route show table all | has "$VIP table 7949"; }
lacks_route() { on "$1" ip route show table all | lacks 'table 7949'; }

step "the mode is refused until all nodes are upgraded"
upgrade n1
upgrade n2
assert_command 1 'upgrade netssi on n3 .*the mode routed' n1 netctl vip add $VIP/32 --mode routed
upgrade n3

step "the mode changes under traffic"
redis n1 --name db
wait_for "Redis answers" 5 answers
count_begin -c 8
for mode in routed tunnel routed; do
	despite 'upgrade netssi' on n1 netctl vip add $VIP/32 --mode $mode
	if [ $mode = routed ]; then
		wait_for "n3 has the route" 3 has_route n3
		wait_get n1 vips '.[0].front' ''
	else
		wait_for "n3 has no route" 3 lacks_route n3
	fi
done
count_end

step "the route goes while netd hangs"
on n3 pkill -STOP -x netd
wait_for "ssi-fence withdraws" 6 lacks_route n3
on n3 pkill -CONT -x netd
wait_for "n3 has the route again" 20 has_route n3

step "a node of the previous release is refused"
install_release n3 released
cluster netd n3 stop
cluster netd n3 start
wait_for "the refusal" 20 status_matches n1 'n3 is refused.*a VIP has the mode routed'
wait_for "n3 has no route" 20 lacks_route n3
