#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies a UNIX stream connection between an application and a host program on n1 while both write
# continuously. The application migrates between the nodes, including back home and away again. No byte may
# be lost, duplicated or reordered.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `peer PATH [idle]`: send sequence numbers and check the echo. When PATH.stop exists, shut down writing and
# keep reading.
cat >"$NETDIR/share/peer" <<'END'
import os, socket, struct, sys, threading, time
path, idle = sys.argv[1], len(sys.argv) > 2
s = socket.socket(socket.AF_UNIX); s.bind("\0two" if path == "/share/two" else path); s.listen()
c, _ = s.accept()
s.close()
sent = 0
def write():
    global sent
    while not os.path.exists(path + ".stop"):
        if idle and not os.path.exists(path + ".go"):
            time.sleep(0.01)
            continue
        c.sendall(b"".join(struct.pack(">Q", sent + i) for i in range(500)))
        sent += 500
        if idle:
            os.unlink(path + ".go")
    c.shutdown(socket.SHUT_WR)
threading.Thread(target=write).start()
came, rest = 0, b""
while d := c.recv(65536):
    rest += d
    n = len(rest) // 8
    for i, v in enumerate(struct.unpack(">%dQ" % n, rest[:n * 8])):
        if v != came + i:
            if v == 2**64 - 1 and came + i == sent:
                print("all", flush=True)
                sys.exit()
            print("at", came + i, "came", v, flush=True)
            os._exit(1)
    came += n
    rest = rest[n * 8:]
    if os.path.exists(path + ".look"):
        with open(path + ".new", "w") as f: print(came, file=f)
        os.rename(path + ".new", path + ".came")
        os.unlink(path + ".look")
print("the end after", came, "of", sent, flush=True)
os._exit(1)
END
cat >"$NETDIR/share/echo" <<'END'
import socket, sys
c = socket.socket(socket.AF_UNIX); c.connect("\0two" if sys.argv[1] == "/share/two" else sys.argv[1])
log = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); log.connect("/run/systemd/journal/dev-log")
while d := c.recv(65536):
    c.sendall(d)
c.sendall(b"\xff" * 8)
log.send(b"over")
END
# Every node has its own syslog socket, to which the application is also connected.
for n in n1 n2 n3; do
	on $n mkdir -p /run/systemd/journal
	on $n python3 -c 'import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind("/run/systemd/journal/dev-log")
while True: print(s.recv(99).decode(), flush=True)' >"$TMP/log-$n" &
	wait_for "the log of $n" 5 on $n test -S /run/systemd/journal/dev-log
done

begin() # NAME [idle]
{
	on n1 python3 /share/peer "/run/$1" ${2-} >"$TMP/$1" 2>&1 &
	wait_for "the program of n1" 5 on n1 test -S "/run/$1"
	on n1 ssi-run --detach --name "$1" python3 /share/echo "/run/$1"
	wait_get n1 apps ".[] | select(.app == \"$1\").state" running
}
came() { [ ! -s "$TMP/$1" ] || fail "$(cat "$TMP/$1")"; on n1 test -e "/run/$1.came"; }
check_progress() # NAME: wait until more data is echoed
{
	on n1 touch "/run/$1.look" "/run/$1.go"
	wait_for "$1 makes progress" 10 came "$1"
	on n1 rm "/run/$1.came"
}
end() # NAME
{
	on n1 touch "/run/$1.stop"
	wait_for "the end of $1" 10 grep -q . "$TMP/$1"
	assert_eq "$(cat "$TMP/$1")" all
	wait_get n1 apps "[.[] | select(.app == \"$1\")] | length" 0
}
# Print the process at the other end of the host program's socket.
other_end() { on n1 ss -Hxp | awk -v name="/run/$1" '$5 == name && $2 == "ESTAB" {peer = $8} {has[$6] = $NF} END {print has[peer]}'; }

VIA=n2

step "both ends write continuously"
begin busy
for to in n2 n3 n1 n2 n1 n3 n2 n1 n3 n1; do
	on n1 netctl migrate busy $to
	check_progress busy
	[ $to != n1 ] || assert_match "$(other_end busy)" python3
done

step "the transfer continues across a netd restart on either node and across an aborted migration"
on n1 netctl migrate busy $VIA
for n in n1 $VIA; do
	cluster netd $n stop
	cluster netd $n start
	wait_get $n nodes '[.[] | select(.state == "up")] | length' 3 20
	check_progress busy
done
# Without the netssi plugin, CRIU fails in the middle of the restore because the socket's peer is missing.
on n3 sh -c 'mkdir -p /var/empty; touch /run/bare'
gate_criu n3 true '[ ! -e /run/bare ] || export CRIU_LIBS_DIR=/var/empty'
wait_get n3 vips '.[0].nodes[] | select(.node == "n3").state' up 20
assert_fails 1 on n1 netctl migrate busy n3
check_progress busy
on n1 netctl migrate busy n1
assert_match "$(other_end busy)" python3
assert_fails 1 on n1 netctl migrate busy n3
check_progress busy
on n3 rm /run/bare
on n1 netctl migrate busy $VIA
end busy
wait_for "the final message in the log of $VIA" 5 grep -q over "$TMP/log-$VIA"

step "an idle connection is direct again, without a proxy, when the application returns home"
begin idle idle
for to in n2 n3 n1 n2 n1; do
	check_progress idle
	on n1 netctl migrate idle $to
	[ $to != n1 ] || assert_match "$(other_end idle)" python3
done
check_progress idle
end idle

step "if the application does not read, queued data is migrated, the writer blocks, and all data arrives in order"
cat >"$NETDIR/share/slow" <<'END'
import os, socket, sys, time
c = socket.socket(socket.AF_UNIX); c.connect(sys.argv[1])
while not os.path.exists("/share/read"):
    time.sleep(0.01)
while d := c.recv(65536):
    c.sendall(d)
c.sendall(b"\xff" * 8)
END
on n1 python3 /share/peer /run/slow >"$TMP/slow" 2>&1 &
wait_for "the program of n1" 5 on n1 test -S /run/slow
on n1 ssi-run --detach --name slow python3 /share/slow /run/slow
wait_get n1 apps '.[] | select(.app == "slow").state' running
waits() { [ "$(on n1 sh -c 'cat /proc/$(pgrep -f "^python3 /share/peer /run/slow")/task/*/wchan' | grep -c sock_alloc_send)" = 1 ]; }
for to in n2 n3 n1 n2 n1; do
	wait_for "the writer blocks" 10 waits
	on n1 netctl migrate slow $to
done
touch "$NETDIR/share/read"
check_progress slow
on n1 netctl migrate slow n3
on n1 netctl migrate slow n1
assert_match "$(other_end slow)" python3
end slow

step "a peer's exit is seen on the other node, and SO_PEERCRED still returns its credentials"
cat >"$NETDIR/share/ends" <<'END'
import socket, struct, sys, time
c = socket.socket(socket.AF_UNIX); c.connect(sys.argv[1])
try:
    while True:
        c.send(b"x")
        time.sleep(0.01)
except OSError as e:
    print(type(e).__name__, *struct.unpack("3i", c.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1:], flush=True)
time.sleep(1000)
END
on n1 python3 -c 'import os, socket
s = socket.socket(socket.AF_UNIX); s.bind("/run/ends"); os.setgroups([]); os.setgid(65534); os.setuid(65534); s.listen(); c, _ = s.accept()
while c.recv(99): pass' >/dev/null &
wait_for "the program of n1" 5 on n1 test -S /run/ends
on n1 ssi-run --detach --name ends python3 /share/ends /run/ends
wait_get n1 apps '.[] | select(.app == "ends").state' running
on n1 netctl migrate ends n2
on n1 pkill -f '^python3 -c import os, socket'
told() { on n2 netctl logs ends | has '^BrokenPipeError 65534 65534$'; }
wait_for "EPIPE" 10 told
on n1 netctl migrate ends n3
on n1 netctl signal ends KILL

step "two connected applications both migrate"
for two in peer echo; do
	on n1 ssi-run --detach --name $two python3 /share/$two /share/two
	wait_get n1 apps ".[] | select(.app == \"$two\").state" running
	listens() { on n1 ss -Hxa | has '@two'; }
	wait_for "the server listens" 5 listens
done
for move in "echo n2" "peer n3" "echo n3" "peer n2" "echo n1" "peer n1"; do
	# shellcheck disable=SC2086
	on n1 netctl migrate $move
	touch "$NETDIR/share/two.look"
	wait_for "the applications make progress after $move" 10 test -e "$NETDIR/share/two.came"
	rm "$NETDIR/share/two.came"
done
touch "$NETDIR/share/two.stop"
both_read() { on n1 cat /run/netssi/log/peer.log | has '^all$'; }
wait_for "both ends have read all data" 10 both_read

# In the following steps the home node is n2.
cat >"$NETDIR/share/waits" <<'END'
import socket, sys, time
c = socket.socket(socket.AF_UNIX); c.connect(sys.argv[1])
try:
    while c.recv(99): pass
except ConnectionResetError: pass
print("the end", flush=True)
time.sleep(1000)
END
connected() { on "$1" ss -Hx | has "ESTAB.* /run/$2 " && same_value "$1" apps ".[] | select(.app == \"$2\").state" running; }
leave() # NAME: connect an application to a program on n2 and migrate it to n3
{
	on n2 python3 -c 'import socket, sys, time
s = socket.socket(socket.AF_UNIX); s.bind(sys.argv[1]); s.listen(); c, _ = s.accept(); time.sleep(1000)' "/run/$1" >/dev/null &
	wait_for "the program of n2" 5 on n2 test -S "/run/$1"
	on n2 ssi-run --detach --name "$1" python3 /share/waits "/run/$1"
	wait_for "the application is connected" 5 connected n2 "$1"
	on n2 netctl migrate "$1" n3
}
saw_end() { on "$1" netctl logs "$2" | has '^the end$'; }

step "final data arrives if the application migrates again and exits before its home node reconnects"
cat >"$NETDIR/share/last" <<'END'
import os, socket, sys, time
c = socket.socket(socket.AF_UNIX); c.connect(sys.argv[1])
while not os.path.exists("/share/say"): time.sleep(0.01)
c.sendall(b"last word")
END
on n1 python3 -c 'import socket
s = socket.socket(socket.AF_UNIX); s.bind("/run/last"); s.listen(); c, _ = s.accept()
while d := c.recv(99): print(d.decode())
print("the end")' >"$TMP/last" &
wait_for "the program of n1" 5 on n1 test -S /run/last
on n1 ssi-run --detach --name last python3 /share/last /run/last
wait_for "the application is connected" 5 connected n1 last
on n1 netctl migrate last n2
on n1 pkill -STOP -x ssi-streams
on n1 netctl migrate last n3
touch "$NETDIR/share/say"
wait_get n1 apps '[.[] | select(.app == "last")] | length' 0
on n1 pkill -CONT -x ssi-streams
wait_for "the connection ends" 10 grep -q 'the end' "$TMP/last"
assert_eq "$(head -n 1 "$TMP/last")" "last word"

step "if the supervisor is killed during the freeze, the application resumes on the target node or its peer gets EOF"
for app in moved lost; do
	on n1 python3 -c 'import socket, sys
s = socket.socket(socket.AF_UNIX); s.bind(sys.argv[1]); s.listen(); c, _ = s.accept()
while c.recv(99): pass
print("the end")' /run/$app >"$TMP/$app" &
	wait_for "the program of n1" 5 on n1 test -S /run/$app
	on n1 ssi-run --detach --name $app python3 /share/waits /run/$app
	wait_for "the application is connected" 5 connected n1 $app
	on n3 touch /run/shut
	on n1 netctl migrate $app n3 >/dev/null 2>&1 &
	move=$!
	wait_get n1 moves "map(select(.app == \"$app\").step)[0]" image-complete 10
	on n1 pkill -KILL -f "^ssi-run --detach --name $app"
	[ $app = moved ] || on n3 touch /run/bare # make the restore fail
	on n3 rm /run/shut
	wait $move || :
	if [ $app = moved ]; then
		[ ! -s "$TMP/moved" ] || fail "the peer got EOF although the application runs on n3"
		on n1 netctl signal moved KILL
	fi
	wait_for "the connection ends" 10 grep -q 'the end' "$TMP/$app"
done
on n3 rm /run/bare

step "the application gets EOF when ssi-streams on its peer's node is killed"
leave killed
on n2 pkill -KILL -x ssi-streams
wait_for "the connection ends" 10 saw_end n3 killed

step "the application gets EOF when its peer's node fails before reconnecting to the new node"
leave dead
on n2 pkill -STOP -x ssi-streams
on n3 netctl migrate dead n1
! saw_end n1 dead || fail "the application got EOF although its peer is running"
cluster kill n2
wait_for "the connection ends" 20 saw_end n1 dead
