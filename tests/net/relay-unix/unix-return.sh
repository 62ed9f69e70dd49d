#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that new connections still reach a server when the client has revisited the node on which an older, open
# connection to that server was made.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip

# The client answers each file /share/ask with the server's reply. It keeps its first connection open.
cat >"$NETDIR/share/client" <<'END'
import os, socket, time
kept = []
while True:
    if os.path.exists("/share/ask"):
        c = socket.socket(socket.AF_UNIX)
        try:
            c.connect("/run/server.sock"); c.sendall(b"echo"); reply = c.recv(4).decode()
        except OSError as e:
            reply = type(e).__name__
        c.close() if kept else kept.append(c)
        with open("/share/reply", "w") as f: f.write(reply)
        os.unlink("/share/ask")
    time.sleep(0.01)
END
reply()
{
	: >"$NETDIR/share/ask"
	wait_for "the reply" 10 test ! -e "$NETDIR/share/ask"
	cat "$NETDIR/share/reply"
}
released() { on n2 ss -Hxl | lacks server.sock; }

on n1 ssi-run --detach --name server socat unix-listen:/run/server.sock,fork pipe
wait_for "the server" 5 on n1 test -S /run/server.sock
on n1 ssi-run --detach --name client python3 /share/client
on n1 netctl migrate server n2
on n1 netctl migrate client n2
assert_eq "$(reply)" echo
on n1 netctl migrate server n1
on n1 netctl migrate client n3
wait_for "n2 has closed the server's socket" 5 released
for node in n2 n3 n2 n1; do
	step "the client is on $node"
	on n1 netctl migrate client $node
	assert_eq "$(reply)" echo
done
