#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# reuses: pair
# With real memory: a migration respects the limit of ssi.slice, ends when another program takes the memory, and
# loses its copy if the kernel has to kill a process.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 2
tmpdir
fill='import os, sys, time
memory = os.urandom(1 << 20) * int(sys.argv[1])
print("ready", flush=True)
time.sleep(86400)'
available() { on n2 awk '/^MemAvailable/ { print int($2 / 1024) }' /proc/meminfo; }
is_ready() { on n1 netctl logs "$1" | has ready; }
# start NODE NAME MB. Commands inherit the guest agent's protection from the OOM killer.
start()
{
	on "$1" choom -n 0 -- ssi-run --detach --name "$2" python3 -Sc "$fill" "$3"
	wait_for "the memory of $2" 90 is_ready "$2"
}
limit() { on n2 systemctl set-property --runtime ssi.slice "MemoryMax=$1"; }
receiver() { on n2 pgrep -o -x criu; }
is_receiving() { [ "$(on n2 sh -c 'ps -o rss= -C criu | sort -n | tail -n 1')" -gt 20000 ] 2>/dev/null; }
begin_slowly()
{
	on n1 netctl migrate visitor n2 --bandwidth 2M >"$TMP/out" 2>&1 &
	migration=$!
	wait_for "pre-copy" 120 is_receiving
}
rolls_back()
{
	if wait "$migration"; then fail "the migration has succeeded"; fi
	assert_match "$(<"$TMP/out")" "still running on the source node.*$1"
}
kills() { on n2 awk '/^oom_kill/ { print $2 }' /proc/vmstat; }

kills=$(kills)
start n1 visitor 160

step "the limit of ssi.slice refuses the migration"
at_exit 'limit infinity'
limit 150M
assert_match "$(on n1 netctl migrate visitor n2 2>&1 || :)" 'the limit of ssi.slice leaves only 1[45][0-9] MB'
limit infinity

step "a program that grows on the target ends the migration"
begin_slowly
start n2 resident $(($(available) - 70))
rolls_back 'memory is running out'
assert_eq "$(kills)" "$kills"

step "the kernel prefers the incoming copy to a larger program"
on n1 netctl signal resident KILL
wait_get n1 apps length 1 30
start n2 larger 220
begin_slowly
criu=$(receiver)
on n2 sh -c 'echo f >/proc/sysrq-trigger'
rolls_back ''
on n2 dmesg | has "Killed process $criu "

step "a migration that fits succeeds, and the program has its own score again"
on n1 netctl migrate visitor n2
assert_eq "$(on n2 sh -c 'cat /proc/$(pgrep -f "^python3 .* 160$")/oom_score_adj')" 0
assert_eq "$(get n1 apps '[.[].node] | join(" ")')" 'n2 n2'
