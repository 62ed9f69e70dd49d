#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A server keeps the empty directory of its sockets when proxy sockets are removed. Away from home, the applications of a home
# share the directories below /run.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 3
cluster_vip 3
on n1 ssi-run --detach --name server sh -c 'mkdir -p /run/server/pool; socat UNIX-LISTEN:/run/server/pool/a,fork PIPE; exec sleep 1d'
wait_for "the socket" 10 on n1 test -S /run/server/pool/a
on n1 ssi-run --detach --name neighbour sleep 1d
on n1 netctl migrate server n2
on n1 netctl migrate neighbour n2

step "the socket and the neighbour end"
on n2 rm /run/server/pool/a
on n1 netctl migrate neighbour n1
on n2 netctl streams # ssi-streams has then handled the departure
assert on n2 test -d /run/server/pool

step "a server that keeps replacing its socket does not get a private directory"
on n1 ssi-run --detach --name restless python3 -Sc 'import itertools, os, socket, time
os.makedirs("/run/restless/pool")
for path in map("/run/restless/pool/{}".format, itertools.count()):
    with socket.create_server(path, family=socket.AF_UNIX):
        time.sleep(0.002)
        os.unlink(path)'
wait_for "the directory" 10 on n1 test -d /run/restless/pool
on n1 netctl migrate restless n3
# shellcheck disable=SC2016
on n3 sh -c 'cat "/proc/$(pgrep -x python3)/mounts"' | lacks /run/restless
on n3 netctl signal restless KILL

step "an application leaves another program's new directory in place, although it has a file beside it"
on n2 mkdir /run/common
on n2 ssi-run --detach --name guest sh -c 'touch /run/common/guest; exec sleep 1d'
wait_for "the file" 10 on n2 test -e /run/common/guest
on n2 mkdir /run/common/pool
on n1 netctl migrate guest n3
wait_for "the cleanup" 10 on n2 test ! -e /run/common/guest
on n1 netctl migrate guest n1 # the first migration has then ended on n2
assert on n2 test -d /run/common/pool
on n1 netctl migrate guest n2 # and the second one on n3, where that program could have started
assert on n3 test -d /run/common/pool

step "the mount point of a proxy socket does not make its directory part of the application"
on n1 sh -c 'mkdir /run/daemon; setsid -f socat UNIX-LISTEN:/run/daemon/socket,fork PIPE' </dev/null >/dev/null 2>&1
wait_for "the socket" 10 on n1 test -S /run/daemon/socket
on n2 mkdir -p /run/daemon/pool
on n1 netctl migrate neighbour n2
assert on n2 netctl enter neighbour -- test -S /run/daemon/socket
on n1 netctl migrate neighbour n1
assert on n1 test ! -e /run/daemon/pool

step "files that an application creates in a private directory migrate with it"
on n1 ssi-run --detach --name writer sh -c 'until [ -e /share/away ]; do sleep 0.1; done
	mkdir /run/daemon/own; echo kept >/run/daemon/own/file; exec 5<>/run/daemon/own/open; exec socat UNIX-LISTEN:/run/daemon/own/socket,fork PIPE'
on n1 netctl migrate writer n3
touch "$NETDIR/share/away"
wait_for "its socket" 10 on n3 netctl enter writer -- test -S /run/daemon/own/socket
for node in n2 n1; do
	on n1 netctl migrate writer $node
	assert_eq "$(on $node netctl enter writer -- cat /run/daemon/own/file)" kept "the file on $node"
done

step "a server with a relative name across a mount point leaves its home again"
on n1 ssi-run --detach --name relative sh -c 'cd /; exec socat UNIX-LISTEN:run/relative,fork PIPE'
wait_for "its socket" 10 on n1 test -S /run/relative
for node in n2 n1 n2 n1; do
	on n1 netctl migrate relative $node
done
assert_eq "$(echo reached | on n1 socat -t 10 - UNIX-CONNECT:/run/relative)" reached

step "the applications of a home share such a directory on one node, so a reply reaches a client that has just bound its path"
inside() { on "$1" netctl enter "$2" -- "${@:3}"; }
cat >"$NETDIR/share/echo" <<'END'
import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("/run/daemon/echo")
while True:
    s.sendto(*s.recvfrom(9))
END
cat >"$NETDIR/share/ping" <<'END'
import os, socket
for path in ["/run/daemon/client", "/tmp/client"] * 200:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.settimeout(10), s.bind(path), s.sendto(b"ping", "/run/daemon/echo"), s.recv(9), os.unlink(path)
END
on n1 ssi-run --detach --name echo python3 -S /share/echo
wait_for "the server" 10 on n1 test -S /run/daemon/echo
on n1 netctl migrate writer n3
on n1 netctl migrate echo n3
inside n3 writer python3 -S /share/ping
assert_eq "$(inside n3 echo cat /run/daemon/own/file)" kept "the neighbour's file"

step "each file, and a named pipe that nobody has open, migrates with the application that has created it"
inside n3 writer mkfifo /run/daemon/pipe
inside n3 echo touch /run/daemon/stays
on n1 netctl migrate writer n2
assert inside n2 writer sh -c 'test -p /run/daemon/pipe && test ! -e /run/daemon/stays'
wait_for "the cleanup" 10 inside n3 echo test ! -e /run/daemon/own/file
assert inside n3 echo test -e /run/daemon/stays

step "an open named pipe in such a directory is one file for its reader and its writer"
on n1 ssi-run --detach --name reader sh -c 'mkfifo /run/daemon/lines; exec 3<>/run/daemon/lines; exec cat <&3 >/share/lines'
wait_for "the pipe" 10 on n1 test -p /run/daemon/lines
on n1 ssi-run --detach --name talker sh -c 'exec 3>/run/daemon/lines; while sleep 0.1; do echo line >&3; done'
on n1 netctl migrate talker n3
on n1 netctl migrate reader n3
# shellcheck disable=SC2016
assert_eq "$(inside n3 talker sh -c 'stat -Lc %d:%i "/proc/$(pgrep -of "^sh -c exec 3>")/fd/3"')" "$(inside n3 reader stat -c %d:%i /run/daemon/lines)"
on n3 netctl signal talker KILL
wait_get n1 apps 'map(select(.app == "talker")) | length' 0
on n1 timeout 20 sh -c 'echo last >/run/daemon/lines'
wait_for "the line from the home node" 10 grep -q last "$NETDIR/share/lines"
on n3 netctl signal reader KILL

step "a datagram server arrives beside its client and leaves, and no request fails"
cat >"$NETDIR/share/steady" <<'END'
import os, select, socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.settimeout(10), s.bind("/run/daemon/steady")
while not os.path.exists("/share/enough"):
    s.sendto(b"ping", "/run/daemon/echo")
    for _ in range(20000):
        if os.stat("/run/daemon/echo") and select.select([s], [], [], 0.0005)[0]:
            break
    s.recv(9)
os.unlink("/run/daemon/steady")
END
inside n2 writer python3 -S /share/steady &
for node in n2 n3 n2 n3; do
	on n1 netctl migrate echo $node
done
touch "$NETDIR/share/enough"
wait $!

step "the directory is still shared after ssi-streams has restarted"
on n3 pkill -KILL -x ssi-streams
wait_for "the proxy socket" 20 inside n3 echo socat -u /dev/null UNIX-CONNECT:/run/daemon/socket
on n1 netctl migrate writer n3
inside n3 writer python3 -S /share/ping

step "a server takes over the path of one that has exited on another node, also if its own node has a socket there"
for node in n1 n3; do
	on $node sh -c 'mkdir -p /run/daemon; setsid -f socat UNIX-LISTEN:/run/daemon/taken,fork PIPE' </dev/null >/dev/null 2>&1
done
on n1 setsid -f socat UNIX-LISTEN:/run/daemon/free,fork PIPE </dev/null >/dev/null 2>&1
wait_for "the proxy sockets" 10 inside n3 echo sh -c 'test -S /run/daemon/taken && test -S /run/daemon/free'
on n1 pkill -KILL -f '^socat UNIX-LISTEN:/run/daemon/(taken|free)'
for name in free taken; do
	wait_for "the path $name" 10 inside n3 echo rm -f /run/daemon/$name
	inside n3 echo python3 -Sc "import socket; socket.socket(socket.AF_UNIX).bind('/run/daemon/$name')"
done
