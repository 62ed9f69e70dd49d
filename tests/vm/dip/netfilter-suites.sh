#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Runs the data path tests from tests/net with the dip module on n1 and n2 and with BPF on n3.
# SUITES="vip/basic ..." selects other tests.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
NETDIR=$VMDIR
cp "$TEST_O"/bin/count-{client,udp} "$NETDIR/share/"
at_exit "rm -f '$NETDIR'/share/count-{client,udp}"
on client ln -sf /share/count-client /share/count-udp /usr/local/bin/

for node in n1 n2; do
	on $node sh -c 'echo "datapath = netfilter" >/etc/netssi/netd.conf; sync; systemctl restart netd'
	at_exit "cluster start $node; on $node rm /etc/netssi/netd.conf"
done
for test in ${SUITES:-vip/basic ports/redis balancing/basic migration/basic state/queued-data}; do
	step "$test"
	SLOW=${SLOW:-3} CALLERS=1 FULL='' CLUSTER=$CLUSTER NETDIR=$NETDIR "$TEST_TOP/tests/net/$test.sh"
	for node in n1 n2; do
		on $node journalctl -u netd | has 'exposed on eth0, netfilter' || fail "$test: $node did not use the module"
	done
done
