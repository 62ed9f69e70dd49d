#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that netd tests the fast path when it starts, and warns if the hooks in CRIU do not work.
# The test pins nothing, because it may still run after netd has stopped and `netd --cleanup` has ended.
. "${TEST_TOP:?}/tests/net/lib.sh"
export NETD_FASTPATH_TEST=
cluster_up 1
cluster_form 1
logged() { cluster log n1 | has "$1"; }
wait_for "the test passes" 60 logged 'fast path for TCP connections works'
assert_empty on n1 find /sys/fs/bpf -name 'netssi-kept-*'
on n1 netctl check | has 'works with this CRIU'
assert_empty on n1 find /sys/fs/bpf -name 'netssi-kept-*'
# shellcheck disable=SC2016
on n1 sh -c 'cd /etc/netssi; real=$(sed -n "s/^criu = //p" netd.conf 2>/dev/null)
	printf "%s\n" "#!/bin/sh" "unset LD_PRELOAD" "exec ${real:-criu} \"\$@\"" >criu
	chmod +x criu; echo "criu = /etc/netssi/criu" >netd.conf'
cluster netd n1 stop
cluster netd n1 start
wait_for "the warning" 60 logged 'fast path for TCP connections does not work'
