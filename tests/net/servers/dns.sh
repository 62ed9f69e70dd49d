#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# With list_vips, dnsmasq finds the VIP on an interface, also on a node that has rebooted, and migrates.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer dnsmasq-base
cluster_up 3
cluster_vip 3
for node in n1 n2; do
	on $node sh -c 'echo "list_vips = yes" >>/etc/netssi/netd.conf'
done
restart_netd n1
cluster kill n2
cluster start n2
lists_vip() { on "$1" ip -o address | has "inet $VIP/"; }
resolves()
{
	on client python3 -c 'import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(1)
s.sendto(b"id\1\0\0\1\0\0\0\0\0\0\4shop\0\0\1\0\1", (sys.argv[1], 53))
sys.exit(not s.recv(512).endswith(bytes([192, 0, 2, 7])))' "$VIP" 2>/dev/null
}
wait_for "the address on n1" 20 lists_vip n1
wait_for "the address on n2" 20 lists_vip n2
assert_fails 1 lists_vip n3
on n1 netctl service add dns --node n1 -- dnsmasq -k -u root -g root -C /dev/null --no-resolv --listen-address="$VIP" --address=/shop/192.0.2.7
wait_for "an answer" 10 resolves
on n1 netctl migrate dns n2
resolves
