#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that netd clearly reports a full, read-only or failing disk, does no harm meanwhile, and recovers
# when the disk works again.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
for n in n1 n2 n3; do
	on $n mount -t tmpfs -o size=40M,mode=700 disk /var/lib/netssi
done
cluster_vip

fill() { on "$1" sh -c 'dd if=/dev/zero of=/var/lib/netssi/fill bs=64k 2>/dev/null || :'; }

step "the disk is full when netd starts"
cluster netd n2 kill
fill n2
cluster netd n2 start
wait_for "n2 says that its disk is full" 10 status_matches n2 'failed: the replicated log cannot be written: .*not enough space'
assert_fails 3 on n2 netctl status --check
assert_match "$(get n2 status '.[0].problems[0].remedy')" 'free space'
assert_match "$(cluster log n2)" 'the replicated log cannot be written: .*not enough space'
get n1 status '.[0].leader' | lacks n2 || fail "n2 leads"

step "... which does not affect the other nodes"
redis n1
wait_for "an answer" 5 answers
assert cli SET fruit apple >/dev/null

step "... and the node recovers automatically when space is freed"
on n2 rm /var/lib/netssi/fill
wait_get n2 status '.[0].state' up 15
wait_get n2 "ports :6379" '.[0].node' n1
assert status_matches n2 healthy

step "the disk is read-only when netd starts"
cluster netd n3 kill
on n3 mount -o remount,ro /var/lib/netssi
cluster netd n3 start
wait_for "n3 says that its disk is read-only" 10 status_matches n3 'failed: the replicated log cannot be written'
assert_fails 3 on n3 netctl status --check
assert_eq "$(cli GET fruit)" apple
on n3 mount -o remount,rw /var/lib/netssi
wait_get n3 status '.[0].state' up 15
wait_get n1 nodes '[.[] | select(.state == "up" and .role == "voter")] | length' 3 15

step "the node stays healthy after another netd restart"
cluster netd n3 kill
cluster netd n3 start
wait_get n3 status '.[0].state' up 15
wait_get n3 "ports :6379" '.[0].node' n1

step "writes fail while netd runs: netd re-executes itself and waits for the disk"
id=$(on n2 cat /var/lib/netssi/raft/id) pid=$(on n2 pgrep -o -x netd)
on n2 prlimit --fsize=0: --pid "$pid"
on n1 netctl port add :7001 node n1
wait_for "n2 says that its disk fails" 10 status_matches n2 'failed: the replicated log cannot be written'
assert_match "$(get n2 status '.[0].problems[0].remedy')" '/var/lib/netssi'
assert_eq "$(cli GET fruit)" apple
wait_get n3 "ports :7001" '.[0].node' n1
assert_eq "$(on n2 pgrep -o -x netd)" "$pid" "the process: it did not crash"
on n2 prlimit --fsize=unlimited: --pid "$pid"
wait_get n2 status '.[0].state' up 15
wait_get n2 "ports :7001" '.[0].node' n1
assert_eq "$(on n2 cat /var/lib/netssi/raft/id)" "$id" "the raft id"

step "netctl check verifies the requirements of the Raft log"
# checked CHECK: print the result of CHECK in a private mount namespace with an unsuitable file system and
# an almost exhausted AIO limit.
checked()
{
	on n1 unshare -m sh -c 'echo 65530 >/tmp/nr; mount --bind /tmp/nr /proc/sys/fs/aio-nr
		echo 65536 >/tmp/max; mount --bind /tmp/max /proc/sys/fs/aio-max-nr
		mount --bind /sys/fs/cgroup /var/lib/netssi; netctl check --no-bpf -j || :' |
		jq -r --arg what "$1" '.[] | select(.what == $what) | "\(.ok): \(.text); \(.remedy)"'
}
assert_eq "$(on n1 sh -c 'netctl check --no-bpf -j || :' | jq -r '.[] | select(.what == "log" or .what == "aio").ok' | xargs)" \
	"ok ok"
assert_match "$(checked log)" 'warn: .*cannot be compacted.*; .*local disk'
assert_match "$(checked aio)" 'fail: 65530 of 65536 .*; raise fs.aio-max-nr'
