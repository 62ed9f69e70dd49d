#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that migrations use the network of bulk_address, and fall back to the cluster network.
# tests/vm/bulk/rdma.sh covers SMC-R.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 10000

# configure NODE LINE...
configure()
{
	printf '%s\n' "${@:2}" | on "$1" sh -c 'cd /etc/netssi && touch netd.conf && sed -i /^bulk/d netd.conf && cat >>netd.conf'
	cluster netd "$1" stop
	cluster netd "$1" start
	wait_get "$1" vips '.[0].state' up 20
}
# migrates NODE "TRANSPORT NETWORK" NOTE-PATTERN
migrates()
{
	wait_get n1 moves length 0
	on n1 netctl migrate redis-server "$1" -j >"$TMP/result"
	assert_eq "$(jq -r '.[0] | "\(.transport) \(.network)"' "$TMP/result")" "$2" "the path to $1"
	assert_match "$(jq -r '.[0].notes[] | select(.remedy | test("bulk")) | .reason' "$TMP/result")" "$3" "the note"
}
received() { on "$1" cat "/sys/class/net/$2/statistics/rx_bytes"; }

step "netd refuses an invalid configuration"
for line in 'bulk = smc' 'bulk = rdma' 'bulk_address = n1' 'bulk_address = 0.0.0.0'; do
	echo "$line" | on client sh -c 'cat >/tmp/netd.conf'
	assert_fails 1 on client timeout 60 netd --conf /tmp/netd.conf 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'bulk.* is not'
done

redis n1
wait_for "an answer" 5 answers
cli EVAL 'for i = 1, 100000 do redis.call("APPEND", "k" .. i % 100, redis.sha1hex(i)) end' 0
count_begin

step "only one node has a bulk address, or the interface is missing"
configure n1 'bulk_address = 10.78.0.1'
migrates n2 "tcp cluster" 'n2 offers no bulk network: it has no bulk_address'
configure n2 'bulk_address = 10.78.0.2:7000'
migrates n1 "tcp cluster" 'cannot listen on 10.78.0.1:7946'

step "the data travels on the second network once it exists"
init() { cat "/proc/$(cat "$NETDIR/holder")/root/mnt/$1/init"; }
cluster segment ip link add eth1 netns "$(init n1)" type veth peer name eth1 netns "$(init n2)"
for i in 1 2; do
	on n$i sh -c "ip address add 10.78.0.$i/24 dev eth1 && ip link set eth1 up"
done
migrates n2 "tcp bulk" '^$'
assert [ "$(received n2 eth1)" -gt 2000000 ]
on n1 netctl migrate redis-server n1 | has 'by tcp on the bulk network'

step "without an RDMA device, SMC falls back to TCP"
configure n1 'bulk_address = 10.78.0.1' 'bulk = smc'
migrates n2 "tcp bulk" 'RDMA was not used'
migrates n1 "tcp bulk" '^$'
configure n1 'bulk_address = 10.78.0.1'

full || exit 0
step "the second network drops all packets"
on n2 tc qdisc add dev eth1 root pfifo limit 0
migrates n2 "tcp cluster" '10.78.0.2:7000 failed'
on n2 tc qdisc del dev eth1 root

step "the target's address belongs to another node on the source's network"
on n3 ip address add 10.78.0.1/32 dev lo
configure n3 'bulk_address = 10.78.0.1'
migrates n3 "tcp cluster" '10.78.0.1:7946 failed'
migrates n1 "tcp cluster" '10.78.0.1:7946 failed'

step "the target has no second network"
configure n3 ''
migrates n3 "tcp cluster" 'n3 offers no bulk network'
on n1 netctl migrate redis-server n1
count_end
