#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that no data is lost and no process hangs on a migrated UNIX connection when a supervisor is
# killed or a socket is closed at the worst moment.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# A program on n1 echoes the application's requests. /share/NAME.count holds the number of correct replies.
cat >"$NETDIR/share/answers" <<'END'
import socket, sys
s = socket.socket(socket.AF_UNIX); s.bind(sys.argv[1]); s.listen(); c, _ = s.accept()
try:
    while d := c.recv(99): c.sendall(d)
except (BrokenPipeError, ConnectionResetError): pass
print("the end", flush=True)
END
cat >"$NETDIR/share/asks" <<'END'
import os, socket, sys, time
c = socket.socket(socket.AF_UNIX); c.connect("/run/" + sys.argv[1])
n = 0
while True:
    c.sendall(b"%08d" % n)
    assert c.recv(8, socket.MSG_WAITALL) == b"%08d" % n
    n += 1
    with open("/share/new", "w") as f: f.write(str(n))
    os.rename("/share/new", "/share/%s.count" % sys.argv[1])
    time.sleep(0.01)
END
runs() { same_value n1 apps ".[] | select(.app == \"$1\").state" running; }
begin() # NAME
{
	on n1 python3 /share/answers "/run/$1" >"$TMP/$1" &
	wait_for "the program of n1" 5 on n1 test -S "/run/$1"
	on n1 ssi-run --detach --name "$1" python3 /share/asks "$1"
	wait_for "$1 runs" 10 runs "$1"
	check_progress "$1"
}
count() { cat "$NETDIR/share/$1.count" 2>/dev/null || echo 0; }
more() { [ "$(count "$1")" -gt "$2" ]; }
check_progress() { wait_for "$1 makes progress" 10 more "$1" $(($(count "$1") + 3)); }

FAULTS=/run/netssi/faults
# move_and_kill NAME NODE...: migrate NAME to the last NODE, and kill the supervisors on all of them after the restore,
# before the application resumes.
move_and_kill()
{
	local name=$1 to=${*: -1} node
	shift
	on "$to" sh -c "mkdir $FAULTS && touch $FAULTS/stdio.wait"
	on n1 netctl migrate "$name" "$to" >/dev/null 2>&1 &
	wait_for "the restore" 10 on "$to" grep -qsx stdio $FAULTS/trace
	for node; do on "$node" pkill -KILL -o -f '^ssi-run --keeper'; done
	on "$to" rm -r $FAULTS
	wait $! || :
}
# Print the number of UNIX connections that ssi-streams holds on a node.
held() { on "$1" ss -Hxp state established | grep -c '^u_str.*"ssi-streams"' || :; }

step "the target supervisor is killed after the restore: the application resumes on the source node"
begin away
on n1 netctl migrate away n3
on n1 netctl migrate away n2
check_progress away
before=$(held n3)
move_and_kill away n3
check_progress away
as_before() { [ "$(held n3)" = "$before" ]; }
wait_for "n3 releases the connection" 10 as_before
move_and_kill away n1
check_progress away
on n1 netctl migrate away n1
on n1 netctl signal away KILL
wait_for "the connection ends" 10 grep -q 'the end' "$TMP/away"

step "both supervisors are killed during the freeze: the peer receives the final data and then EOF"
cat >"$NETDIR/share/says" <<'END'
import os, socket, sys, time
c = socket.socket(socket.AF_UNIX); c.connect("/run/" + sys.argv[1])
while not os.path.exists("/share/say"): time.sleep(0.01)
c.setsockopt(socket.SOL_SOCKET, 32, 1 << 20)  # SO_SNDBUFFORCE
c.sendall(b"last word" * 40000)  # exceeds the in-flight window
open("/share/said", "w")
time.sleep(1000)
END
on n1 python3 -c 'import os, socket, time
s = socket.socket(socket.AF_UNIX); s.bind("/run/says"); s.listen(); c, _ = s.accept()
while not os.path.exists("/share/hear"): time.sleep(0.01)
said = b""
while d := c.recv(65536): said += d
print(said == b"last word" * 40000)' >"$TMP/says" &
wait_for "the program of n1" 5 on n1 test -S /run/says
on n1 ssi-run --detach --name says python3 /share/says says
connected() { on n1 ss -Hx | has "ESTAB.* /run/says "; }
wait_for "the application is connected" 10 connected
on n1 netctl migrate says n3
on n1 netctl migrate says n2
touch "$NETDIR/share/say"
wait_for "the application writes its final data" 10 test -e "$NETDIR/share/said"
move_and_kill says n2 n3
touch "$NETDIR/share/hear"
wait_for "the connection ends" 20 grep -q . "$TMP/says"
assert_eq "$(cat "$TMP/says")" True

step "data written to a connection that is closed just before a migration still arrives"
cat >"$NETDIR/share/closes" <<'END'
import os, socket, sys, time
a = socket.socket(socket.AF_UNIX); a.connect("/run/closes")
b = socket.socket(socket.AF_UNIX); b.connect("/run/closes")
while not os.path.exists("/share/close"): time.sleep(0.01)
a.setsockopt(socket.SOL_SOCKET, 32, 1 << 20)  # SO_SNDBUFFORCE
a.sendall(b"last word" * 40000)  # exceeds the in-flight window
a.close()
open("/share/closed", "w")
print(b.recv(99), flush=True)
END
on n1 python3 -c 'import os, socket, time
s = socket.socket(socket.AF_UNIX); s.bind("/run/closes"); s.listen(); a, _ = s.accept(); b, _ = s.accept()
while not os.path.exists("/share/read"): time.sleep(0.01)
said = b""
while d := a.recv(65536): said += d
print(said == b"last word" * 40000, flush=True)
b.sendall(b"heard")
b.recv(1)' >"$TMP/closes" &
wait_for "the program of n1" 5 on n1 test -S /run/closes
on n1 ssi-run --detach --name closes python3 /share/closes
both() { [ "$(on n1 ss -Hx | grep -c "ESTAB.* /run/closes ")" = 2 ]; }
wait_for "both are connected" 10 both
on n1 netctl migrate closes n2
touch "$NETDIR/share/close"
wait_for "the application closes one connection" 10 test -e "$NETDIR/share/closed"
on n1 netctl migrate closes n3
touch "$NETDIR/share/read"
wait_for "the final data" 10 grep -q . "$TMP/closes"
assert_eq "$(cat "$TMP/closes")" True
heard() { on n3 netctl logs closes | has "b'heard'"; }
wait_for "the second connection still works" 10 heard

step "a connection opened after the migration has started is migrated"
# shellcheck disable=SC2016
on n1 sh -c 'real=$(sed -n "s/^criu = //p" /etc/netssi/netd.conf); printf "%s\n" "#!/bin/sh" "touch /share/connect" \
	"until [ -e /share/late.count ]; do sleep 0.05; done" "exec ${real:-criu} \"\$@\"" >/etc/netssi/criu
	chmod +x /etc/netssi/criu; echo "criu = /etc/netssi/criu" >>/etc/netssi/netd.conf'
cluster netd n1 stop
cluster netd n1 start
wait_get n1 vips '.[0].nodes[] | select(.node == "n1").state' up 20
on n1 python3 /share/answers /run/late >"$TMP/late" &
wait_for "the program of n1" 5 on n1 test -S /run/late
on n1 ssi-run --detach --name late sh -c 'until [ -e /share/connect ]; do sleep 0.01; done; exec python3 /share/asks late'
wait_for "late runs" 10 runs late
on n1 netctl migrate late n2
check_progress late
