# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# The whole workload, or the clients' full rate, saturates emulated CPUs. A freeze then outlasts the 15 s for which
# datagrams are held. Each part therefore runs some of the applications, and none runs a load-balanced port.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/chaos/lib.sh"
parts sockets data
export NETDIR=$VMDIR
declare -A WORKLOADS=([sockets]=back,front,proxy,udp,packaged [data]=db,mirrored,checked,large)

chaos_in_guests()
{
	local node
	chaos 3 "$@" --rate 0.05 --user nobody --guests --patience 120 --only "${WORKLOADS[${PARTS[0]}]},*-kept,*-new"
	for node in n1 n2 n3; do
		assert on $node test -d /sys/module/ssi_core
	done
}
