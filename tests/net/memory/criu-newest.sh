#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that all kinds of shared memory migrate between Debian's newest CRIU, which fills memfds in a separate
# process, and the tree's CRIU.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
export NEWEST_CRIU=1 NETD_VERIFY=0 # the program itself must find the memory unchanged
cluster_up 2
cluster_vip 2
long_lease
tmpdir
version=$(on n1 /opt/criu-testing/criu --version | sed -n 's/^Version: //p')
echo "CRIU $version"
for node in n1 n2; do
	echo "untested_criu = $version" | on $node tee -a /etc/netssi/netd.conf >/dev/null
done
program_begin hooked "$TEST_TOP/tests/net/support/memory/hooked.py"

# There and back, with the memory in the stream and then in CRIU's images.
migrate_on_both_paths()
{
	local path
	for path in auto auto criu criu; do
		use_path $path
		migrate
		[ $path = criu ] || assert_eq "$(result ".memory_stream_bytes > $((47 << 20))")" true "the memory was streamed"
	done
}

step "both nodes have the newest CRIU"
migrate_on_both_paths

step "one node has the tree's CRIU"
on n2 cp /opt/criu-testing/previous /opt/criu-testing/criu
migrate_on_both_paths
