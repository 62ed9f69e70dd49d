#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Verify connection tracking behind a strict firewall in the other ways in which a connection changes its node.
. "${TEST_TOP:?}/tests/net/support/tracked.sh"
parts untracked rollback checkpoint nat udp rules backend localhost
# Each part needs a cluster of its own.
if [ ${#PARTS[@]} != 1 ]; then
	for part in "${PARTS[@]}"; do PART=$part bash "$0"; done
	exit
fi
part=${PARTS[0]}
cluster_up
on n1 test -e /proc/net/nf_conntrack || skip "nf_conntrack"
[[ $part = @(untracked|localhost) ]] || strict n1
strict n2
tracked_cluster
start_peer client
peer client serve

mark_on_n1() { on n1 nft "table inet site { chain in { type filter hook input priority -10; ct state new $*; }; }"; }
established() { entries "$1" "ESTABLISHED.* dport=$2" | wc -l; }
nat_rules() { on n1 nft "table inet nat; delete table inet nat; table inet nat { $* }"; }
pre='chain pre { type nat hook prerouting priority -100;'
post='chain post { type nat hook postrouting priority 100;'
has_established() { [ "$(established "$1" "$2")" = "$3" ]; }

untracked()
{
	step "the target creates the entries that a source without connection tracking lacks"
	start_app n1 10.77.0.250 fd77::250
	peer client connect
	peer client prepare
	migrate_losslessly n2
	peer client ask # nothing tells the target whom an unconnected socket has asked before
	peer client verify
}

rollback()
{
	step "a rollback keeps the entries on the source, and removes those on the target"
	on n1 nft 'table inet nat { chain pre { type nat hook prerouting priority -100; }; }'
	start_app n1 10.77.0.250 fd77::250
	peer client connect
	peer client prepare
	on n2 sh -c 'mkdir /run/netssi/faults; touch /run/netssi/faults/comparison'
	assert_fails 1 on n1 netctl migrate app n2
	peer client verify
	wait_for "the target's entries to go" 10 has_established n2 70 0
	migrate_losslessly n2
	peer client ping
}

checkpoint()
{
	step "kept connections have their mark, label and zone after a restore on another node"
	mark_on_n1 'ct mark set 42 ct label set 5'
	on n2 nft 'table inet site { chain in { type filter hook input priority -10; tcp dport 7000 ct label & 5 != 5 drop; }; }'
	for n in n1 n2; do
		on $n nft 'table inet zones {
			chain in { type filter hook prerouting priority -300; tcp dport 7000 ct zone set 7; }
			chain out { type filter hook output priority -300; tcp sport 7000 ct zone set 7; }
		}'
	done
	start_app n1
	peer client connect
	on n1 netctl checkpoint app /share/kept --keep-connections 5m
	assert_eq "$(established n1 7000)" 0
	on n2 netctl restore /share/kept
	peer client ping
	peer client order outgoing
	assert_eq "$(established n2 '7000 .*mark=42 zone=7')" 2
}

nat()
{
	nat_warnings() { on n1 netctl check -j --no-bpf | jq -r '.[] | select(.what == "nat") | .text' || :; }

	step "netctl check names the rules that can match a VIP, and no others"
	nat_rules "$pre tcp dport 80 redirect to :7000; };"
	assert_match "$(nat_warnings)" "REDIRECT rule with handle 2 in chain pre of table inet nat can match the VIP $VIP"
	nat_rules "chain web { tcp dport 80 dnat ip6 to [fd77::1]:81; }; $pre ip6 daddr fd77::/64 jump web; };"
	assert_match "$(nat_warnings)" "^the DNAT rule .* in chain web .* VIP $VIP6: [^:]*$"
	nat_rules "$pre ip daddr 10.77.0.1 redirect; iifname docker0 redirect; meta nfproto ipv6 accept;" \
		"ip daddr $VIP accept; redirect; };"
	assert_empty nat_warnings

	step "netctl check names the rules that translate a VIP as the source, but not those for containers"
	nat_rules "$post oifname eth0 masquerade; };"
	assert_match "$(nat_warnings)" "MASQUERADE rule with handle 2 in chain post .* VIP $VIP:.*MASQUERADE .* VIP $VIP6:"
	nat_rules "$post ip saddr 10.77.0.0/24 ip daddr != 10.0.0.0/8 udp dport 53 snat ip to 10.77.0.1; };"
	assert_match "$(nat_warnings)" "^the SNAT rule .* VIP $VIP: [^:]*$"
	nat_rules "chain kube { meta mark & 0x4000 == 0 return; masquerade; }; $post jump kube;" \
		'ip saddr 172.17.0.0/16 oifname != docker0 masquerade; ip saddr 172.17.0.2 ip daddr 172.17.0.2 masquerade;' \
		'meta mark & 0x2000 == 0x2000 masquerade; ip saddr { 10.88.0.0/16, 10.90.0.0/16 } masquerade;' \
		'ip saddr 10.1.0.1-10.1.0.9 masquerade; iifname virbr0 masquerade; oifname wg0 masquerade;' \
		"ip saddr $VIP accept; ip6 saddr $VIP6 accept; masquerade; };"
	assert_empty nat_warnings
	on n1 iptables-nft-restore <<-EOF
	*nat
	:KUBE-POSTROUTING -
	-A POSTROUTING -m comment --comment kubernetes -j KUBE-POSTROUTING
	-A POSTROUTING -s 192.168.122.0/24 ! -d 192.168.122.0/24 -p tcp -j MASQUERADE --to-ports 1024-65535
	-A POSTROUTING -o docker0 -m addrtype --src-type LOCAL -j MASQUERADE
	-A POSTROUTING -o eth0 -m comment --comment site -j MASQUERADE
	-A KUBE-POSTROUTING -m mark ! --mark 0x4000/0x4000 -j RETURN
	-A KUBE-POSTROUTING -j MASQUERADE --random-fully
	COMMIT
	EOF
	assert_match "$(nat_warnings)" "^the MASQUERADE rule [^:]* in chain POSTROUTING of table ip nat [^:]*: [^:]*$"
	on n1 iptables-nft -t nat -D POSTROUTING 4
	assert_empty nat_warnings
	on n1 nft "delete table ip nat; delete table inet nat"

	step "a translation between two ports of the application migrates"
	start_app n1
	nat_rules "$pre tcp dport 7003 dnat ip to $VIP:7000; tcp dport 7003 dnat ip6 to [$VIP6]:7000; };"
	peer client connect 7003
	assert_command 1 'firewall has no NAT chain' n1 netctl migrate app n2
	on n2 nft "table inet nat { $pre }; }"
	migrate_losslessly n2
	peer client ping
	migrate_losslessly n1
	peer client ping

	step "a translation from a port that stays blocks the migration"
	on n1 netctl port add $VIP:80 node n1
	nat_rules "$pre tcp dport 80 dnat ip to $VIP:7000; };"
	on n1 netctl port add "[$VIP6]:80" node n1
	on n1 nft "add rule inet nat pre tcp dport 80 dnat ip6 to [$VIP6]:7000"
	peer client connect 80
	for option in --dry-run ''; do
		assert_match "$(on n1 netctl migrate $option app n2 2>&1 || :)" 'NAT ties the connection .* to port 80 of'
	done
	peer client ping
}

udp()
{
	translated() { entries "$1" 'udp .* dport=7010 .* dst=(10.77.0.1|fd77:[0:]*1) ' | wc -l; }

	for n in n1 n2; do on $n nft 'add rule inet filter input udp dport { 53, 7000 } accept'; done
	on n2 nft "table inet nat { $post }; }"
	nat_rules "$post oifname eth0 udp dport 7010 masquerade; };"
	wait_get n1 ports '[.[] | select(.state == "leased")] | length >= 3' true
	start_app n1
	peer client connect

	step "masqueraded flows are a loss, and continue from the VIP if that is accepted"
	peer client open_flows 10.77.0.250 fd77::250
	peer client exchange
	assert_eq "$(translated n1)" 4
	loses connections app n2 'NAT ties the UDP flow with port 7010'
	assert_eq "$(translated n2) $(translated n1)" '0 0'
	peer client exchange
	has '4 flows lost their NAT' <"$TMP/said"
	on n1 netctl migrate app n1 2>&1 | lacks NAT
	peer client exchange

	step "the clients of a translated port that stays are a loss, but not those of its own port"
	on n1 netctl port add $VIP:53/udp node n1
	nat_rules "$pre udp dport 53 dnat ip to $VIP:7000; udp dport 7004 dnat ip to $VIP:7000; };"
	peer client order datagrams
	wait_get n1 'ports :7000/udp' 'length > 0' true
	wait_get n1 'ports :7004/udp' 'length > 0' true
	peer client query 7004
	on n1 netctl migrate app n2 --dry-run
	peer client query 53
	loses connections app n2 "NAT ties the UDP flow .* to port 53 of $VIP"
	assert_eq "$(entries n2 'udp .* dport=7004 .* sport=7000 ' | wc -l)" 1
	assert_empty entries n2 'udp .* dport=53 '
	on n1 netctl migrate app n1 2>&1 | lacks NAT
	peer client query 53
}

rules()
{
	site() { on "$1" nft "table inet site; delete table inet site; table inet site { $2 }"; }
	policy() { site "$1" "ct timeout long { protocol tcp; l3proto ip; policy = { established: 3600 }; }; chain c { type filter hook $2 priority 0; $3 ct timeout set \"long\"; };"; }

	start_app n1 10.77.0.250 fd77::250
	peer client connect

	step "a timeout policy is a loss only for the connections that it can match"
	for n in n1 n2; do policy $n prerouting 'tcp dport 22'; done
	migrate_losslessly n2
	policy n2 output 'tcp dport 7010'
	assert_command 1 'timeout policy .* of n2 .* port 7010/tcp' n1 netctl migrate app n1 --dry-run
	site n2 ''
	policy n1 prerouting 'tcp dport { 22, 7000 }'
	loses connections app n1 'timeout policy .* of n1'
	site n1 ''

	step "SYNPROXY on the target is a loss for every port"
	site n2 'chain c { type filter hook input priority 0; tcp dport 8443 ct state untracked synproxy mss 1460; };'
	loses connections app n2 'SYNPROXY rule of n2'
	peer client ping
	site n2 ''

	step "a helper migrates, but a connection that it expects is a loss"
	for n in n1 n2; do
		site $n 'ct helper ftp { type "ftp" protocol tcp; }; chain c { type filter hook input priority -10; tcp dport 7000 ct helper set "ftp"; };'
	done
	peer client connect
	peer client ping
	migrate_losslessly n1
	peer client passive
	loses connections app n2 'helper of the firewall expects a further connection .* port 7000/tcp'
}

backend()
{
	step "the entries of a load-balanced backend migrate, also through a node that tracks nothing"
	APP=app@n1
	mark_on_n1 'ct mark set 42'
	on n1 ssi-run --detach --share --name app python3 /share/tracked.py app
	wait_for "the backend" 10 on client nc -z -w 1 $VIP6 7000
	wait_for "the backend" 10 on client nc -z -w 1 "$VIP" 7000
	peer client connect
	migrate_losslessly n2
	assert_eq "$(established n2 '7000 .*mark=42')" 2
	for node in n3 n2 n1; do
		peer client ping
		migrate_losslessly $node
	done
	peer client ping

	step "a migrated entry replaces a stale one on the target"
	on n1 nft 'table inet site { chain in { tcp dport 7000 ct mark set 44; }; }'
	peer client ping
	port=$(entries n1 '^ipv4.*ESTABLISHED.* dport=7000 ' | sed -E 's/.* sport=([0-9]+) dport=7000 .*/\1/')
	on n2 python3 /share/tracked.py stale 10.77.0.250 "$port" "$VIP" 7000
	assert_eq "$(entries n2 "sport=$port dport=7000 .*mark=0" | wc -l)" 1
	migrate_losslessly n2
	peer client ping
	assert_eq "$(established n2 '7000 .*mark=44')" 2

	step "a migration succeeds although the stale entry reappears as soon as it is deleted"
	migrate_losslessly n1
	on n2 python3 /share/tracked.py recurring 10.77.0.250 "$port" "$VIP" 7000 &
	wait_for "the stale entry" 10 on n2 grep -q "sport=$port dport=7000 .*mark=0" /proc/net/nf_conntrack
	migrate_losslessly n2
	peer client ping
	assert_eq "$(established n2 '7000 .*mark=44')" 2
}

localhost()
{
	step "half-closed localhost connections migrate from a node without connection tracking, and from a strict one"
	on n1 setsid -f socat -t 1000 TCP6-LISTEN:7020,fork,ipv6only=0 OPEN:/dev/null </dev/null >/dev/null 2>&1
	wait_for "the server" 10 on n1 nc -z 127.0.0.1 7020
	on n1 ssi-run --detach --name app python3 /share/tracked.py half-closed 7020
	wait_get n1 'ports :7000' length 2
	peer client connect
	strict n3
	for node in n2 n3 n2; do
		migrate_losslessly $node
		peer client ping
	done

	step "such a connection is also restored from the checkpoint of an application without clients"
	on n2 ssi-run --detach --name inner python3 -Sc 'import socket, time
with socket.create_server(("127.0.0.1", 0)) as listener:
    ends = socket.create_connection(listener.getsockname()), listener.accept()[0]
ends[0].shutdown(socket.SHUT_WR)
open("/share/inner", "wb").close()
time.sleep(1000)'
	wait_for "the connection" 10 test -e "$NETDIR/share/inner"
	on n2 netctl checkpoint inner /share/kept --keep-connections 5m
	on n3 netctl restore /share/kept
	on n3 ss -Htn state close-wait | has 127.0.0.1
}

$part
