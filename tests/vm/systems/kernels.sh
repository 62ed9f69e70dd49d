#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Migrates a server with an open connection between nodes with different kernels, as during a rolling
# upgrade. n1 runs the Debian 13 kernel with ssi_core. n2 runs the backports kernel, which needs a newer
# CRIU, without the module.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/vm/systems/backport.sh"
fetch_kernel
cluster_up 2
cluster kill n2
LAYER=$BACKPORT cluster start n2
one=$(on n1 uname -r) two=$(on n2 uname -r)
echo "n1: $one, n2: $two"
[ "${one%%-*}" != "${two%%-*}" ] || fail "the kernels are the same"
for n in n1 n2; do
	on $n sh -c 'echo "criu = /opt/criu-testing/criu" >/etc/netssi/netd.conf; systemctl restart netd'
done
cluster_vip 2
tmpdir

redis n1
wait_for "an answer" 20 answers
cli set kept one
session
id=$(in_session client id)
for node in n2 n1 n2; do
	step "migrate to $node, $(on $node uname -r)"
	on n1 netctl migrate redis-server $node
	wait_get n1 apps '.[0] | "\(.node) \(.state)"' "$node running"
	assert_eq "$(in_session client id)" "$id" "the connection"
	assert_eq "$(in_session get kept)" one
done
