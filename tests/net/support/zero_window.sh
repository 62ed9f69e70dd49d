# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers to migrate a connection on which neither end reads, so that both buffers are full and both windows
# are zero. The caller must have a cluster, $VIP and $TMP.
#
#   full_begin NODE    start the server as the application "full"
#   full_move NODE...  migrate it to each node in turn with such a connection, and check the data

full_begin()
{
	local share=$NETDIR/share
	at_exit "rm -rf '$share'/{full.py,full-server,full-client}"
	# Code for both ends. Each sends immediately, starting with small writes, which fill the buffer
	# before the window is used up. MSG_EOR keeps a busy kernel from merging these writes into segments
	# that would fill the restored buffer too. Each end reads only on command.
	cat >"$share/full.py" <<'END_FULL'
import random, socket, threading
SIZE, SMALL, BUFFER = 1000000, 100000, 60000

def data(whose):
    return random.Random(whose).randbytes(SIZE)

def send(s, whose):
    all = data(whose)
    for i in range(0, SMALL, 100):
        s.sendall(all[i:i + 100], socket.MSG_EOR)
    s.sendall(all[SMALL:])

def begin(s, whose):
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    threading.Thread(target=send, args=(s, whose), daemon=True).start()

def read(s, whose):
    want, got = data(whose), bytearray()
    while len(got) < SIZE:
        part = s.recv(1 << 20)
        if not part:
            return "ended after %d bytes" % len(got)
        got += part
    return "whole" if got == want else "other data"
END_FULL
	cat >"$share/full-server" <<'END_SERVER'
import socket, sys
sys.path.insert(0, "/share")
import full
def listen(port):
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, full.BUFFER)
    s.bind(("0.0.0.0", port))
    s.listen(4)
    return s
control, clients = listen(7001), listen(7002)
f = control.accept()[0].makefile("rw")
for line in f:
    if line == "accept\n":
        s = clients.accept()[0]
        full.begin(s, "server")
    else:
        f.write(full.read(s, "client") + "\n")
    f.write(".\n")
    f.flush()
END_SERVER
	cat >"$share/full-client" <<'END_CLIENT'
import socket, sys
sys.path.insert(0, "/share")
import full
s = socket.socket()
s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, full.BUFFER)
s.connect((sys.argv[1], 7002))
full.begin(s, "client")
sys.stdin.readline()
print(full.read(s, "server"), flush=True)
sys.stdin.readline()
END_CLIENT
	on "$1" ssi-run --detach --name full python3 -B /share/full-server
	wait_get "$1" "ports :7002" length 1 20
	talk_to full 7001
}

# Succeed if the client's zero-window probe timer (persist) or retransmission timer (on) is far enough away
# to tell whether a window update arrives first. Sets `timer` and `left` (seconds).
_waits()
{
	read -r timer left < <(on client ss -Htno "dport = :7002" |
		sed -nE 's/.*timer:\((persist|on),([0-9]+).*sec.*/\1 \2/p') && [ "$left" -ge $((2 * ${SLACK:-5})) ]
}

_arrived() { on client ss -Htin "dport = :7002" | sed -nE 's/.*bytes_acked:([0-9]+).*/\1/p'; }

# Wait for the client to resume sending. Data restored by CRIU takes less memory, so the window opens. The
# client needs a window update, although the restored socket assumes that it has already sent one.
_told()
{
	until [ "$(_arrived)" != "$1" ]; do
		[ "$(now_ms)" -lt "$2" ] || fail "the client got no window update and resumes only after its zero-window probe"
		sleep 0.05
	done
}

full_move()
{
	local node client go timer left before at
	for node; do
		step "migrate to $node with full buffers"
		rm -f "$TMP/go" "$TMP/client"
		mkfifo "$TMP/go"
		on client python3 -B /share/full-client $VIP <"$TMP/go" >"$TMP/client" 2>&1 &
		client=$!
		exec {go}>"$TMP/go"
		ask accept
		wait_for "both ends wait for a window" 20 _waits
		at=$(now_ms)
		before=$(_arrived)
		on n1 netctl migrate full "$node" | tee "$TMP/move"
		if [ "$timer" = persist ] && has "by CRIU" "$TMP/move"; then
			_told "$before" $((at + (left - 1) * 1000))
		fi
		assert_eq "$(ask read)" whole "data sent by the client"
		echo >&"$go"
		wait_for "the client has read" 20 test -s "$TMP/client"
		assert_eq "$(cat "$TMP/client")" whole "data sent by the server"
		exec {go}>&-
		wait "$client"
	done
}
