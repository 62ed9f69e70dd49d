#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that netd tries CRIU when it starts and when CRIU changes, and refuses beforehand while the hooks do not work.
# The test pins nothing, because it may still run after netd has stopped and `netd --cleanup` has ended.
. "${TEST_TOP:?}/tests/net/lib.sh"
export NETD_FASTPATH_TEST=
export NETD_VERIFY=0
cluster_up 2
cluster_vip 2
long_lease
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
wait_for "the warning" 60 logged "does not run netssi's hooks"

step "the node is refused as a source and as a target"
refused()
{
	local said
	! said=$(on n2 netctl "$@" 2>&1) || fail "netctl $* has succeeded: $said"
	assert_match "$said" "CRIU does not run netssi's hooks on n1"
}
wait_get n1 vips 'all(.state == "up")' true 20
on n1 ssi-run --detach --name here sleep 1d
on n2 ssi-run --detach --name there sleep 1d
assert status_matches n1 "does not run netssi's hooks"
refused migrate here n2 --dry-run
refused migrate there n1 --dry-run
refused checkpoint here /share/here

step "a corrected script needs no restart"
on n1 sed -i /^unset/d /etc/netssi/criu
wait_for "the dry run" 60 on n2 netctl migrate here n2 --dry-run
on n2 netctl migrate there n1
