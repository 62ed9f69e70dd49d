#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# parts
# reuses: netfilter
# Runs the data path tests from tests/net with the dip module on n1 and n2 and with BPF on n3.
# PART=FOLDER/NAME selects another test.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
parts vip/basic ports/redis ports/listen-option balancing/basic migration/basic connections/queued-data services/restart-clients \
	migration/closed-pairs
export SLOW=${SLOW:-3}

for test in "${PARTS[@]}"; do
	reuse_cluster 3 'datapath = netfilter' n1 n2
	install_on client count-client count-udp
	wait_get n1 vips '[.[0].nodes[] | "\(.node) \(.datapath)"] | sort | join(" ")' 'n1 netfilter n2 netfilter n3 ebpf'
	step "$test"
	CALLERS=1 FULL='' "$TEST_TOP/tests/net/$test.sh"
done
