#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# reuses: pair
# Verifies that the migrations of an idle Redis stay cheap on a kernel with transparent huge pages and soft-dirty tracking.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2

anonymous_kb() { on "$1" sh -c 'awk "/^RssAnon/ { print \$2 }" /proc/$(pgrep -x redis-server)/status'; }
scan_every() { on "$2" sh -c "echo $1 >/sys/kernel/mm/transparent_hugepage/khugepaged/scan_sleep_millisecs"; }
kept_programs() { on n2 sh -ec 'for pin in $(find /sys/fs/bpf -name "netssi-kept-*" ! -name "*-names-*" | sort); do bpftool -j prog show pinned $pin; done' | jq -se 'map(.id)'; }

on n1 grep -qF '[always]' /sys/kernel/mm/transparent_hugepage/enabled
redis n1
wait_for "an answer" 20 answers
before=$(anonymous_kb n1)

# Redis gets two huge pages before it disables them. Each further one would add nearly 2 MB.
step "a process with sparse memory does not grow, and an idle one needs only one iteration of pre-copy"
each_node scan_every 50 # khugepaged then finds every block that is unprotected during a restore
on n1 netctl migrate redis-server n2
on n1 netctl migrate redis-server n1
kept=$(kept_programs) # n2 has now been a target and a source, and each role loads its own programs
for node in n2 n1; do
	assert [ "$(get n1 "migrate redis-server $node" '.[0].rounds')" -le 2 ] # including the freeze
	assert [ "$(anonymous_kb $node)" -lt $((before + 512)) ]
done
each_node scan_every 10000

step "a node verifies the programs only once"
assert_eq "$(kept_programs)" "$kept" "the IDs of the pinned programs"
assert answers

step "a process with less than 4 MB needs no pre-copy"
on n1 ssi-run --detach sleep 1d
assert_eq "$(get n1 "migrate sleep n2" '.[0].rounds')" 1 "iterations, including the freeze"
