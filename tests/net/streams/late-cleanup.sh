#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a connecting localhost client is not refused when it repeats its SYN from the target, while the
# source still has the frozen copy of its socket.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
on n1 netctl set pause_ms 60000
tmpdir

# The server fills its own accept queue, so that the kernel ignores further SYNs until /share/go appears.
on n1 python3 -c 'import os, socket, time
server = socket.create_server(("127.0.0.1", 7000), backlog=0)
filler = socket.create_connection(("127.0.0.1", 7000))
open("/share/full", "w")
while not os.path.exists("/share/go"): time.sleep(0.02)
held = [server.accept() for _ in range(2)]
time.sleep(1000)' &
wait_for "the accept queue is full" 10 test -e "$NETDIR/share/full"
on n1 ssi-run --detach --name client python3 -c 'import socket, time
result = socket.socket().connect_ex(("127.0.0.1", 7000))
open("/share/result", "w").write(str(result))
time.sleep(1000)'
connecting() { on n1 ss -Htn state syn-sent | has :7000; }
wait_for "the client connects" 10 connecting

step "the source's supervisor needs 2 s for each signal, and thus discards its copy late"
: >"$TMP/trace"
on n1 strace -p "$(on n1 pgrep -o -x ssi-run)" -e trace=kill,pidfd_send_signal \
	-e inject=kill,pidfd_send_signal:delay_enter=2s >"$TMP/trace" 2>&1 &
wait_for "strace attaches" 30 grep -q attached "$TMP/trace"
on n1 netctl migrate client n2
wait_for "the delay" 30 grep -q DELAYED "$TMP/trace"
wait_get n1 moves length 0 30

step "the connection succeeds"
touch "$NETDIR/share/go"
wait_for "connect() returns" 60 test -s "$NETDIR/share/result"
assert_eq "$(cat "$NETDIR/share/result")" 0 "the error of connect()"
