#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# reuses: pair
# Verifies that a kill by the OOM killer is named as such, that another kill is not, that a migration checks
# the huge pages of its target, and that a container sees its memory limit.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
reuse_cluster 2
last_line() { on n1 netctl logs "$1" 2>/dev/null | tail -n 1 | has "$2"; }

on n1 ssi-run --detach --name other sleep 1000
# Commands inherit the guest agent's protection from the OOM killer.
on n1 choom -n 0 -- ssi-run --detach --name hog \
	sh -c 'until [ -e /run/grow ]; do sleep 0.2; done; exec tail /dev/zero'
on n1 sh -c 'systemctl set-property --runtime ssi-hog.scope MemoryMax=32M MemorySwapMax=0 && touch /run/grow'
wait_for "the cause in the program's log" 30 last_line hog "killed by the kernel's OOM killer"
on n1 netctl signal other KILL
wait_for "the cause in the other log" 10 last_line other 'killed by signal 9'
on n1 journalctl -u netd | has "hog was killed by the kernel's OOM killer"

step "the target needs enough huge pages"
at_exit 'for node in n1 n2; do on $node sysctl -q vm.nr_hugepages=0; done'
on n1 sysctl -q vm.nr_hugepages=4
on n1 ssi-run --detach --name huge python3 -uc 'import mmap, time
MAP_HUGETLB = 0x40000
memory = mmap.mmap(-1, 4 << 20, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | MAP_HUGETLB)
memory.write(b"x" * len(memory))
print("ready")
time.sleep(1000)'
wait_for "the program has its pages" 60 last_line huge ready
assert_match "$(on n1 netctl migrate huge n2 --dry-run 2>&1 || :)" 'vm.nr_hugepages: n2: this limit is 0 .* needs 2'
on n2 sysctl -q vm.nr_hugepages=4
on n1 netctl migrate huge n2

step "a container sees its memory limit on every node"
images_begin busybox
on n1 ssi-run --detach --name limited --memory-max 64M --image oci:/share/layout:busybox sleep 1000
assert_eq "$(inside limited cat /sys/fs/cgroup/memory.max)" $((64 << 20))
on n1 netctl migrate limited n2
assert_eq "$(inside limited cat /sys/fs/cgroup/memory.max)" $((64 << 20))
