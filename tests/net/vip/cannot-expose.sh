#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that `vip add` reports the cause and changes nothing when a node cannot expose the VIP because of
# BPF maps, missing BTF or an unsuitable interface.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
tmpdir

# Expect `vip add` to fail with an error that matches $1 and to leave no state behind. netd on n2 must not
# have loaded its BPF programs yet.
refused()
{
	local regex=$1 rc=0
	on n1 netctl vip add $VIP/24 >"$TMP/out" 2>"$TMP/err" || rc=$?
	assert_eq $rc 1 "exit status"
	assert_eq "$(error_lines "$TMP/err")" 1 "lines of error"
	cat "$TMP/err"
	assert_match "$(cat "$TMP/err")" "$regex"
	assert_eq "$(get n1 vips length)" 0 "addresses"
	for n in n1 n2; do
		on $n sh -c 'ip rule && ip route show table all' | lacks 'proto 77' || fail "rules or routes are left on $n"
	done
}

step "vip add fails on a kernel without BTF"
on n2 sh -c ': >/run/empty; mount --bind /run/empty /sys/kernel/btf/vmlinux'
cluster_form 2
refused 'n2.*BTF'
on n2 umount /sys/kernel/btf/vmlinux

step "vip add fails if a directory occupies the pin path of a map"
cluster netd n2 stop
on n2 sh -c 'rm -rf /sys/fs/bpf/netssi; mkdir -p /sys/fs/bpf/netssi/dip_conf'
cluster netd n2 start
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 2 20
refused 'n2.*/sys/fs/bpf/netssi'
on n2 rmdir /sys/fs/bpf/netssi/dip_conf

step "vip add fails if one node has no interface on the VIP's network"
on n2 ip addr del 10.77.0.2/24 dev eth0
on n2 ip addr add 10.77.0.2/32 dev eth0
on n2 ip route add 10.77.0.0/24 dev eth0
refused 'n2.*10.77.0.100'
on n2 ip addr add 10.77.0.2/24 dev eth0

step "vip add fails on an interface that cannot receive a shared unicast MAC"
for n in n1 n2; do
	on $n ip link add mv0 link eth0 type macvlan mode bridge
	on $n ip link set mv0 up
	on $n ip addr add 10.99.0.1${n#n}/24 dev mv0
done
rc=0
on n1 netctl vip add 10.99.0.100/24 --mode shared 2>"$TMP/err" || rc=$?
assert_eq $rc 1 "exit status"
assert_match "$(cat "$TMP/err")" 'mv0.*--mac'
on n1 netctl vip add 10.99.0.100/24 --mode shared --mac 03:00:5e:00:00:65 2>&1 | has 'routers reject (RFC 1812'
wait_get n2 vips '.[0].state' up
on n1 netctl vip del 10.99.0.100

step "the same interface works in the default mode, which needs no shared MAC"
on client sh -c 'ip addr add 10.99.0.250/24 dev eth0'
on n1 netctl vip add 10.99.0.100/24 | has 'exposed on all nodes'
on client ping -q -c 1 -W 20 10.99.0.100

step "only the VIP's interface answers ARP, although its parent and a sibling are on the same segment"
on n2 sh -c 'ip link add mv1 link eth0 type macvlan mode bridge; ip link set mv1 up'
director=$(on "$(get n1 vips '.[0].front')" cat /sys/class/net/mv0/address)
assert_eq "$(on client arping -c 2 -W 0.1 -r -I eth0 10.99.0.100 | sort -u)" "$director" "MACs in ARP replies"
on n1 netctl vip del 10.99.0.100
on n2 ip rule | lacks 10.99.0.100 || fail "rules are left"
on n2 ip link del mv1

step "a failure during setup is reported, and the VIP comes up once the cause is removed"
knob=/proc/sys/net/ipv4/conf/mv0/accept_local
for n in n1 n2; do
	on $n sh -c "echo 0 >/run/knob; mount --bind -o ro /run/knob $knob"
done
for attempt in first repeated; do
	assert_fails 1 on n1 timeout 30 netctl vip add 10.99.0.100/24 --mode front 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'not exposed on all nodes.*n2: cannot set accept_local' "$attempt attempt"
done
for n in n1 n2; do
	on $n umount $knob
done
wait_get n2 vips '.[0].state' up
on n1 netctl vip del 10.99.0.100
for n in n1 n2; do
	on $n ip link del mv0
done

step "vip add succeeds when all faults are removed"
on n1 netctl vip add $VIP/24
assert_eq "$(get n2 vips '.[0].state')" up
on client ping -q -c 1 -W 20 $VIP

step "pinned maps of the wrong type are replaced"
serves() { on client nc -z -w 2 $VIP "$1"; }
# other MAP TYPE KEY VALUE: restart netd on n2 with the pinned MAP replaced by a map of this type, key size
# and value size.
other()
{
	cluster netd n2 stop
	on n2 sh -c "rm /sys/fs/bpf/netssi/$1; bpftool map create /sys/fs/bpf/netssi/$1 type $2 key $3 value $4 entries 1 name other"
	cluster netd n2 start
}
other dip_conf hash 4 8
wait_get n2 vips '.[0].nodes[] | select(.node == "n2").state' up 20
on n2 ssi-run --detach --name two nc -lk 0.0.0.0 7002
wait_for "the node serves" 10 serves 7002

step "a wrongly sized map next to a valid dip_conf is rejected, and the attached programs keep working"
on n1 netctl set lease_ms 60000 # The data path works without netd until the lease expires.
wait_get n2 nodes '.[] | select(.node == "n2").lease_left_ms > 20000' true 20
other dip_ports array 4 8
wait_get n2 status '[.[0].problems[].problem | select(test("dip_ports is a map of another type or size"))] | length > 0' true 20
serves 7002 || fail "the attached BPF programs stopped steering packets"
cluster netd n2 stop
on n2 rm -r /sys/fs/bpf/netssi
cluster netd n2 start
wait_get n2 vips '.[0].nodes[] | select(.node == "n2").state' up 20
wait_for "the node serves again" 10 serves 7002
