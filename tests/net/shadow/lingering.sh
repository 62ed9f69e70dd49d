#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# With SO_LINGER, close() waits under rounds until its data is delivered or its time is over, and it blocks a migration.
# A thread whose call is being continued neither counts as debugged nor hides its process's exit, and gets late data.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
cluster_up 2
cluster_vip 2
long_lease
on n1 netctl set shadow_freeze_percent 100
tmpdir

cat >"$NETDIR/share/linger.py" <<'END'
import os, socket, struct, sys, threading, time
def await_file(name):
    while not os.path.exists("/share/" + name):
        time.sleep(0.05)
def serve(peer):
    await_file("read-" + peer.recv(4).decode())
    while peer.recv(1 << 20):
        pass
if sys.argv[1] == "peer":
    listener = socket.create_server(("", 9003))
    print("listening", flush=True)
    while True:
        threading.Thread(target=serve, args=listener.accept()[:1]).start()
for name, seconds in zip(sys.argv[1::2], map(int, sys.argv[2::2])):
    await_file("go-" + name)
    s = socket.create_connection(("10.77.0.250", 9003))
    s.send(name.encode())
    for _ in range(5):
        try:
            while s.send(bytes(65536), socket.MSG_DONTWAIT):
                pass
        except BlockingIOError:
            time.sleep(0.05)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, seconds))
    print(name, "closing", flush=True)
    began = time.monotonic()
    s.close()
    print(name, "expired" if time.monotonic() - began > seconds - 0.05 else "delivered", flush=True)
time.sleep(999)
END
on client python3 /share/linger.py peer >"$TMP/peer" &
wait_for "the peer" 20 grep -q listening "$TMP/peer"
on n1 netctl service add app --node n1 --shadow 300ms -- python3 /share/linger.py read 900 deaf 3 move 900
shadow_usable n1 app
begin() { touch "$NETDIR/share/go-$1" && wait_for "close()" 20 log_has n1 app "$1 closing"; }

step "close() returns when the peer has read everything, and rounds continue meanwhile"
begin read
shadow_current n1 app
on n1 netctl logs app | lacks 'read (delivered|expired)' || fail "close() has returned early"
touch "$NETDIR/share/read-read"
wait_for "the delivery" 20 log_has n1 app "read delivered"

step "close() returns when its time is over"
begin deaf
wait_for "the end of close()" 20 log_has n1 app "deaf (delivered|expired)"
log_has n1 app "deaf expired"

step "a migration would end the wait"
begin move
shadow_current n1 app
on n1 netctl service set app --unset shadow
loses blocked-call app n2 'SO_LINGER'

step "the parent gets the exit of a child that was killed in a continued call"
on n1 ssi-run --detach --name killed sh -c 'python3 -c "
import os
print(\"writing\", flush=True), os.write(os.pipe()[1], bytes(1 << 20))"; echo "status $?"; sleep inf'
child() { on n1 sh -c 'cat /proc/$(pgrep -nf "^python3 -c")/$0' "$1"; }
is_writing() { child syscall | has '^1 '; }
is_traced() { child status | has '^TracerPid:\s*[1-9]'; }
wait_for "the start" 20 log_has n1 killed writing
wait_for "the write" 20 is_writing
on n1 netctl freeze killed
on n1 netctl thaw killed
wait_for "the continued call" 20 is_traced
on n1 netctl migrate killed n2 --dry-run
on n1 pkill -TERM -nf '^python3 -c'
wait_for "the exit status" 20 log_has n1 killed 'status 143'

step "data that arrives during a freeze is received, although the freeze outlasts the timeout"
cat >"$NETDIR/share/late.py" <<'END'
import os, socket, struct
s = socket.create_server(("", 7000)).accept()[0]
s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 3, 0))
print("receiving", flush=True)
print("received", s.recv(9).decode(), flush=True)
os.read(os.pipe()[0], 1)
END
on n1 ssi-run --detach --name late python3 /share/late.py
wait_get n1 'ports :7000' 'length > 0' true
on client sh -c "{ until [ -e /share/send ]; do sleep 0.1; done; printf data; sleep 60; } | socat -u - tcp:$VIP:7000,retry=50" &
wait_for "the call" 20 log_has n1 late receiving
on n1 netctl freeze late
touch "$NETDIR/share/send"
sleep 4
on n1 netctl thaw late
wait_for "the data" 20 log_has n1 late 'received data'
