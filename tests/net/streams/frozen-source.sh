#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# An application without connections migrates between two nodes that are not its home, and then connects to a UNIX
# socket of its home node. The source, which still has the frozen copy, must not report that connection as closed.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
on n1 netctl set pause_ms 60000
tmpdir

on n1 setsid -f socat unix-listen:/run/echo.sock,fork pipe
wait_for "the server" 10 on n1 test -S /run/echo.sock
on n3 touch /srv/arrived
on n1 ssi-run --detach --name client python3 -uc 'import os, socket, time
print("ready")
while not os.path.exists("/srv/arrived"): time.sleep(0.02)
connection = socket.socket(socket.AF_UNIX)
connection.connect("/run/echo.sock")
while True:
    connection.send(b"x")
    assert connection.recv(1)
    if os.path.exists("/share/over"): break
    time.sleep(0.02)
print("done")'
wait_for "the client" 20 log_has n1 client ready
on n1 netctl migrate client n2

step "the source's supervisor needs 2 s for each signal, and thus discards its copy late"
on n2 strace -p "$(on n2 pgrep -o -x ssi-run)" -e trace=kill,pidfd_send_signal \
	-e inject=kill,pidfd_send_signal:delay_enter=2s >"$TMP/trace" 2>&1 &
wait_for "strace attaches" 30 grep -qs attached "$TMP/trace"
on n1 netctl migrate client n3
wait_get n1 moves length 0 30
assert has DELAYED "$TMP/trace"

step "the connection has survived"
touch "$NETDIR/share/over"
wait_for "the result" 20 log_has n1 client 'done|Error'
assert log_has n1 client 'done'
