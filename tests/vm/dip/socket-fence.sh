#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Kills the target of a migration with pre-copied connections, with the dip module on the source and on the target.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
export SLOW=${SLOW:-3}

reuse_cluster 3 'datapath = netfilter' n1 n2
PART=owned POINTS=sockets-dumped VICTIMS=all "$TEST_TOP/tests/net/migration-faults/socket-fence.sh"
