#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 0
# Loads every BPF object on Linux 6.12, on Linux 6.1 and on the backports kernel.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/vm/systems/backport.sh"
objects=$({ echo dip; sed -n 's|.*bpf_obj,.*/\(.*\)\.bpf\.c)|\1|p' "$TEST_TOP/bpf/build.mk"; } | sort)

# loads_all_but REGEX
loads_all_but()
{
	step "$(on client uname -r)"
	assert_eq "$(on client /usr/local/libexec/netssi/ssi-bpf-probe | sed -n 's/ ok$//p' | sort | xargs)" \
		"$(grep -Evx "$1" <<<"$objects" | xargs)" "the objects that load"
}
boot() { cluster kill client && LAYER=$1 cluster start client; }

CLIENT_MEMORY=800 cluster up --nodes 0 --owner $$ # the backports kernel runs out of the default
on client modprobe ssi_core
loads_all_but ''

# claim_hooks calls ssi_core, which the other kernels lack here. loopback_pending calls a function of Linux 6.8,
# tcp_ecn calls one of Linux 6.4, unix_aliases needs Linux 6.7, and worker_state reads a field of Linux 6.9.
fetch_oldest_kernel
boot "$OLDEST"
loads_all_but 'claim_hooks|loopback_pending|tcp_ecn|unix_aliases|worker_state'
fetch_kernel
boot "$BACKPORT"
loads_all_but claim_hooks
