#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that two applications connected over loopback can migrate separately and simultaneously, and that
# one sees the connection close when the other's node fails.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

cat >"$NETDIR/share/echo" <<'END'
import socket
s = socket.create_server(("127.0.0.1", 5432)); c, _ = s.accept(); s.close()
while d := c.recv(65536): c.sendall(d)
END
# The client sends one request after another, and stays idle while /share/quiet exists.
cat >"$NETDIR/share/ask" <<'END'
import os, socket, time
c = socket.create_connection(("127.0.0.1", 5432))
n = 0
try:
    while True:
        if os.path.exists("/share/quiet"):
            c.settimeout(0.1)
            try: c.recv(1)
            except TimeoutError: continue
            break
        c.settimeout(None)
        c.sendall(b"%08d" % n * 1000)
        d = b""
        while len(d) < 8000: d += c.recv(8000)
        assert d == b"%08d" % n * 1000, (n, d)
        n += 1
        if os.path.exists("/share/look"): os.rename("/share/look", "/share/came")
except ConnectionResetError: pass
print("the end", flush=True)
time.sleep(1000)
END
for app in echo ask; do
	on n1 ssi-run --detach --name $app python3 /share/$app
	wait_get n1 apps ".[] | select(.app == \"$app\").state" running
	listens() { on n1 ss -Htan "sport = :5432" | has .; }
	wait_for "the server listens" 5 listens
done
check_progress()
{
	touch "$NETDIR/share/look"
	wait_for "the applications make progress" 10 test -e "$NETDIR/share/came"
	rm "$NETDIR/share/came"
}
check_progress

step "the applications migrate one at a time"
for move in "echo n2" "ask n3" "echo n3" "ask n2" "echo n1" "ask n1"; do
	# shellcheck disable=SC2086
	on n1 netctl migrate $move
	check_progress
done

step "the applications migrate simultaneously"
for moves in "n2 n3" "n3 n2" "n1 n1" "n2 n2" "n3 n1"; do
	on n1 netctl migrate echo "${moves% *}" &
	one=$!
	on n1 netctl migrate ask "${moves#* }"
	wait $one
	check_progress
done

step "an idle connection is closed when the peer's node fails"
touch "$NETDIR/share/quiet"
on n1 netctl migrate ask n2
cluster kill n3
ended() { on n2 netctl logs ask | has '^the end$'; }
wait_for "the connection ends" 40 ended
