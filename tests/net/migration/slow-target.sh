#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a target receives the images although its supervisor is slow to start CRIU. The source stops
# waiting after 2 s, and a stream that nobody reads is closed a few seconds later.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000
on n1 netctl set pause_ms 60000
tmpdir
# A foreground supervisor stays on n1. The memory exceeds the socket buffers, and is too small for pre-copy.
on n1 ssi-run --name big python3 -c 'import os, time; data = os.urandom(8 << 20); print("ready", flush=True); time.sleep(1000)' >"$TMP/out" &
wait_for "the program" 60 grep -q ready "$TMP/out"
on n1 netctl migrate big n2
wait_get n1 moves length 0 30
: >"$TMP/trace"
on n1 strace -p "$(on n1 pgrep -o -x ssi-run)" -e trace=perf_event_open -e inject=perf_event_open:delay_enter=12s:when=1 2>"$TMP/trace" &
wait_for "strace attaches" 30 grep -q attached "$TMP/trace"
on n1 netctl migrate big n1
grep -q DELAYED "$TMP/trace" || fail "the supervisor was not delayed"
