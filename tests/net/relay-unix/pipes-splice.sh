#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# splice() keeps a pipe locked while it waits for a socket. Verifies that this stalls no other connection
# of ssi-streams on either node, and that the pipe loses no data.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease

# `splice in|out NAME`: splice between a pipe and a TCP connection to this process. `in` fills stdout with
# single bytes from a socket that is otherwise quiet. `out` empties stdin into a socket that is not read.
# The splicing starts when /share/NAME.go exists, and ends when /share/NAME.end exists.
cat >"$NETDIR/share/splice" <<'END'
import os, socket, sys, threading, time
way, mark = sys.argv[1], "/share/" + sys.argv[2]
def until(ready):
    while not ready(): time.sleep(0.01)
def sleeps(thread):
    return open("/proc/self/task/%d/stat" % thread.native_id).read().split()[2] == "S"
until(lambda: os.path.exists(mark + ".go"))
server = socket.create_server(("127.0.0.1", 0))
near = socket.create_connection(server.getsockname())
far = server.accept()[0]
def pump():
    while os.splice(*((near.fileno(), 1) if way == "in" else (0, near.fileno())), 65536): pass
    near.close()
thread = threading.Thread(target=pump)
thread.start()
for _ in range(50): # the relay and splice() race for the lock after each chunk
    if way == "in": far.send(b"x")
    time.sleep(0.01)
until(lambda: sleeps(thread))
open(mark + ".locked", "w").close()
until(lambda: os.path.exists(mark + ".end"))
if way == "in":
    far.close()
else:
    print(len(far.makefile("rb").read()))
END
cat >"$NETDIR/share/echo" <<'END'
import socket
server = socket.create_server("/run/echo", family=socket.AF_UNIX)
while True:
    client = server.accept()[0]
    client.sendall(client.recv(9))
    client.close()
END
echoes() { [ "$(on n1 sh -c 'echo hi | timeout 20 socat -t 20 - unix:/run/echo' 2>/dev/null)" = hi ]; }
runs() { same_value n1 apps ".[] | select(.app == \"$1\").state" running; }
on n1 ssi-run --detach --name echo python3 /share/echo
wait_for "the server answers" 10 echoes
on n1 netctl migrate echo n2

# try NAME PIPELINE RESULT [NODE]: migrate the application NAME of the pipeline, and let the splicing begin.
# Migrate it on to NODE while the pipe is locked.
try()
{
	local shell

	rm -f "$NETDIR/share/$1".*
	on n1 sh -c "$2 >/share/$1.out" &
	shell=$!
	wait_for "$1 runs" 10 runs "$1"
	on n1 netctl migrate "$1" n2
	touch "$NETDIR/share/$1.go"
	wait_for "the pipe is locked" 10 test -e "$NETDIR/share/$1.locked"
	echoes || fail "another application's connection stalls"
	[ -z "${4-}" ] || on n1 netctl migrate "$1" "$4"
	echoes || fail "another application's connection stalls after the migration"
	touch "$NETDIR/share/$1.end"
	wait $shell
	assert_eq "$(cat "$NETDIR/share/$1.out")" "$3" "the number of bytes"
}

much=30000000 # more than the socket buffers hold
step "a program on the home node splices from a quiet socket, and the application returns"
try a 'python3 /share/splice in a | ssi-run --name a wc -c' 50 n1
step "the application splices from a quiet socket"
try b 'ssi-run --name b python3 /share/splice in b | wc -c' 50
step "a program on the home node splices into a full socket, and the application migrates on"
try c "ssi-run --name c head -c $much /dev/zero | python3 /share/splice out c" $much n3
step "the application splices into a full socket"
try d "head -c $much /dev/zero | ssi-run --name d python3 /share/splice out d" $much

step "a program splices into a named pipe while another writer and the reader arrive on its node"
on n1 mkfifo /run/spliced
on n1 ssi-run --detach --name counts sh -c 'wc -c </run/spliced; exec sleep 1000'
on n1 ssi-run --detach --name adds sh -c 'exec 3>/run/spliced; echo >&3; echo ready; until [ -e /share/e.end ]; do sleep 0.1; done; echo >&3'
wait_for "the writer is ready" 10 log_has n1 adds ready
on n1 netctl migrate counts n2
on n1 netctl migrate adds n3
rm -f "$NETDIR"/share/e.*
touch "$NETDIR/share/e.go"
on n1 sh -c 'python3 /share/splice in e >/run/spliced' &
wait_for "the pipe is locked" 10 test -e "$NETDIR/share/e.locked"
on n1 timeout 60 netctl migrate adds n1
on n1 timeout 60 netctl migrate counts n1
touch "$NETDIR/share/e.end"
wait_for "the reader has all bytes" 10 log_has n1 counts '^52$'
