#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that no client is refused or gets a wrong reply while a server migrates between the nodes under
# several hundred new connections per second. This includes clients that connect during the freeze and
# clients that reuse a port whose previous connection ended on another node.
. "${TEST_TOP:?}/tests/net/lib.sh"
: "${MOVES:=30}"
cluster_up
cluster_vip
tmpdir

# The server closes each connection first, so the TIME_WAIT sockets are on its node.
cat >"$NETDIR/share/serve" <<'END'
import socketserver
class Answer(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            self.wfile.write(line * 100)
            if line == b"last\n":
                return
class Server(socketserver.ThreadingTCPServer):
    request_queue_size = 200
    allow_reuse_address = True
    daemon_threads = True
Server(("", 7000), Answer).serve_forever()
END
cat >"$NETDIR/share/call" <<'END'
import os, socket, sys, threading, time
calls, longest = 0, 0
def ask(s, line):
    s.sendall(line)
    got = b""
    while len(got) < 100 * len(line) and (d := s.recv(9999)):
        got += d
    if got != line * 100:
        raise OSError("a wrong answer of %d bytes" % len(got))
def call():
    s = socket.create_connection((sys.argv[1], 7000), 30)
    ask(s, b"first\n")
    ask(s, b"last\n")
    if s.recv(1):
        raise OSError("more than was asked for")
    s.close()
def call_on():
    global calls, longest
    while not os.path.exists("/run/over"):
        began = time.monotonic()
        try:
            call()
        except OSError as e:
            print("%.3f s after it began:" % (time.monotonic() - began), e, flush=True)
        longest = max(longest, time.monotonic() - began)
        calls += 1
        time.sleep(0.002)
callers = [threading.Thread(target=call_on) for i in range(16)]
for c in callers: c.start()
for c in callers: c.join()
print("%d calls, the longest of %.3f s" % (calls, longest), file=sys.stderr)
END
on n1 ssi-run --detach --name serve python3 /share/serve
port_open() { on client nc -z -w 2 $VIP 7000; }
wait_for "port 7000" 10 port_open
on client python3 /share/call $VIP >"$TMP/calls" &
calls=$!
for ((i = 1; i <= MOVES; i++)); do
	on n1 netctl migrate serve "n$((i % 3 + 1))" -j >"$TMP/move"
	[ ! -s "$TMP/calls" ] || fail "move $i: $(cat "$TMP/calls")"
done
on client touch /run/over
wait $calls
assert_empty cat "$TMP/calls"
