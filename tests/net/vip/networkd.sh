#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# At startup, systemd-networkd deletes all routes, rules and neighbour entries that it does not manage.
# Verify that netd restores its own.
. "${TEST_TOP:?}/tests/net/lib.sh"
NETWORKD=/usr/lib/systemd/systemd-networkd
cluster_up
on n1 test -x $NETWORKD || skip "systemd-networkd"
cluster_vip
tmpdir

# Run systemd-networkd on node $1 for 4 s and log to /tmp/networkd. Without udev, it requires a read-only
# /sys.
networkd()
{
	on "$1" sh -c 'mkdir -p /etc/systemd/network /run/systemd/netif/links /run/systemd/netif/leases /run/systemd/netif/lldp
		chown -R systemd-network:systemd-network /run/systemd/netif
		printf "[Match]\nName=eth0\n[Network]\nAddress=10.77.0.%s/24\nLinkLocalAddressing=no\n" "$1" >/etc/systemd/network/10-eth0.network
		SYSTEMD_LOG_LEVEL=debug exec unshare -m sh -c "mount -o bind /sys /sys; mount -o remount,ro,bind /sys; exec timeout 4 '$NETWORKD'" >/tmp/networkd 2>&1' \
		sh "${1#n}" || [ $? = 124 ]
}
all_there()
{
	on "$1" ip rule | has "to $VIP lookup 7946" && on "$1" ip rule | has 'fwmark.*lookup 7947' &&
		on "$1" ip route show table local | has "^local $VIP " && on "$1" ip route show table 7946 | has "^$VIP " &&
		on "$1" ip neigh show nud permanent | has "^$VIP dev eth0"
}
uses_source_ports() { [ -n "$(on "$1" sysctl -n net.ipv4.ip_local_reserved_ports)" ]; }

redis n1
wait_get n2 "ports :6379" '.[0].node' n1
wait_for "the server answers" 5 answers
for n in n1 n2; do
	wait_for "$n uses source ports" 10 uses_source_ports $n
done
count_begin -i 5

step "systemd-networkd starts on the server's node and on another node while count-client is connected"
for n in n1 n2; do
	networkd $n
	on $n cat /tmp/networkd | has "Removing foreign routing policy rule.*10.77.0.100" || skip "a systemd-networkd that removes foreign rules"
	wait_for "the VIP's kernel state is restored on $n" 10 all_there $n
	has 'were deleted; restoring them' <"$NETDIR/log/$n/netd.log"
done
count_end
wait_for "n2 reaches the address" 5 on n2 ping -q -c 1 -W 1 $VIP
