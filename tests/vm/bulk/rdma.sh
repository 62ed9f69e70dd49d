#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# nodes: 2
# Verifies migration by SMC-R over soft-RoCE, and the fallback to TCP without a device. MB is the size of the data set.
# DROP=1 also tests the fallback when RDMA packets are dropped. Linux 6.12 then sometimes reports a hung task, which
# fails the test; see docs/how-to/bulk-network.md.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
MB=${MB:-200}
cluster_up 2
tmpdir
for i in 1 2; do
	on n$i sh -c "printf 'bulk = smc\nbulk_address = 10.77.0.$i:7947\n' >/etc/netssi/netd.conf && systemctl restart netd &&
		modprobe -a crc32_generic rdma_rxe"
done
cluster_vip 2
on n1 netctl set lease_ms 10000

# migrates NODE TRANSPORT
migrates()
{
	wait_get n1 moves length 0
	on n1 netctl migrate redis-server "$1" -j >"$TMP/result"
	jq -c '.[0] | {transport, bytes, total_ms}, .notes[].reason' "$TMP/result"
	assert_eq "$(jq -r '.[0] | "\(.transport) \(.network)"' "$TMP/result")" "$2 bulk" "the path to $1"
}
packets() { on "$1" cat /sys/class/infiniband/rxe0/ports/1/hw_counters/rcvd_pkts; }

redis n1
wait_for "an answer" 20 answers
cp "$TEST_O/bin/count-client" "$VMDIR/share"
on client install /share/count-client /usr/local/bin
count_begin -i 20

step "without a device, the kernel falls back to TCP"
migrates n2 tcp
assert grep 'no working RoCE path' "$TMP/result"

for node in n1 n2; do
	on $node rdma link add rxe0 type rxe netdev eth0
done
if [ "${DROP-}" = 1 ]; then
	step "if RDMA packets are dropped, the migration uses TCP and both nodes keep their leases"
	on n1 nft 'table ip roce { chain input { type filter hook input priority 0; udp dport 4791 drop; }; }'
	migrates n1 tcp
	on n1 nft delete table ip roce
else
	migrates n1 smc-r
fi

step "$MB MB travel by RDMA"
# The data is random, so that compression does not shrink it.
on n1 sh -c "for i in \$(seq $((MB / 10))); do head -c 10M /dev/urandom | redis-cli -h $VIP -x SET k\$i; done" >/dev/null
sum=$(cli EVAL 'return redis.sha1hex(redis.call("GET", "k1"))' 0)
migrates n2 smc-r
# A packet carries at most 1024 bytes at the default MTU.
assert [ "$(packets n2)" -gt $((MB * 1024)) ]
assert_eq "$(cli EVAL 'return redis.sha1hex(redis.call("GET", "k1"))' 0)" "$sum" checksum
cli DEL $(seq -f k%g $((MB / 10)))
cli MEMORY PURGE
migrates n1 smc-r
count_end
