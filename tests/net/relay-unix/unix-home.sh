#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verifies that programs on the home node reach the UNIX sockets of an application on another node even if the
# home node has not kept them: after a reboot, after a crash of ssi-streams, and if they were bound elsewhere.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease

# The server answers with the name of the socket. The requests "bind NAME" and "close NAME" change its sockets.
cat >"$NETDIR/share/server" <<'END'
import os, select, socket, sys
sockets = {}
def bind(name):
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM if name.endswith("dgram") else socket.SOCK_STREAM)
    if name[0] == "/": os.makedirs(os.path.dirname(name), 0o750, exist_ok=True)
    s.bind(name.replace("@", "\0"))
    if name[0] == "/": os.chown(name, -1, os.getgid() or 33); os.chmod(name, 0o660)
    if s.type == socket.SOCK_STREAM: s.listen(7)
    sockets[name] = s
def close(name):
    sockets.pop(name).close()
    os.unlink(name)
for name in sys.argv[1:]: bind(name)
while True:
    s = select.select(sockets.values(), [], [])[0][0]
    name = s.getsockname()
    name = name.replace(b"\0", b"@") if isinstance(name, bytes) else name.encode()
    if s.type == socket.SOCK_DGRAM:
        s.sendto(name, s.recvfrom(100)[1])
        continue
    with s.accept()[0] as c:
        verb, *names = c.recv(100).decode().split()
        for each in names: globals()[verb](each)
        c.sendall(name)
END
cat >"$NETDIR/share/client" <<'END'
import socket, sys
name = sys.argv[1]
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM if name.endswith("dgram") else socket.SOCK_STREAM)
s.settimeout(5)
s.bind("")
s.connect(name.replace("@", "\0"))
s.send(" ".join(sys.argv[2:] or ["ask"]).encode())
sys.exit(s.recv(100).decode() != name)
END
send() { on n1 python3 /share/client "$@"; }
reaches() { send "$1" 2>/dev/null; }
reaches_all()
{
	local name
	for name; do
		wait_for "an answer from $name" 20 reaches "$name"
	done
}
access() { on n1 stat -c '%a %u %g' /run/db /run/db/socket | xargs; }
NAMES=(/run/db/socket /run/db.sock /run/db/log.dgram @db)

on n1 ssi-run --name db true
wait_get n1 apps length 0
on n1 ssi-run --detach --name db python3 /share/server "${NAMES[@]}"
reaches_all "${NAMES[@]}"
on n1 netctl migrate db n2

step "the exit of an earlier application with the same name does not count when netd restarts"
restart_netd n1
send /run/db/socket

step "the home node reboots"
cluster kill n1
cluster start n1
reaches_all "${NAMES[@]}"
assert_eq "$(access)" "750 0 0 660 0 33"

step "ssi-streams is killed on the home node"
on n1 pkill -KILL -x ssi-streams
reaches_all "${NAMES[@]}"

step "a socket that is bound on another node exists on the home node until it is closed"
send @db bind /tmp/late/socket
reaches_all /tmp/late/socket
send @db close /tmp/late/socket
wait_for "the socket and its directory are removed" 10 on n1 test ! -e /tmp/late

step "an application that is started on another node is reachable too, but takes no name that is in use"
on n1 setsid -f python3 /share/server @taken
reaches_all @taken
on n2 ssi-run --detach --home n1 --name second python3 /share/server @taken /run/second.sock
reaches_all /run/second.sock
assert_match "$(on n1 ss -Hxlp src @taken)" python3

step "the home node creates only the paths that the socket's user could create there"
on n1 mkdir -m 700 /tmp/private
on n1 mkdir -m 755 /run/fixed
on n2 install -d -o 1001 -g 1001 /tmp/private /run/fixed /run/service
on n2 ssi-run --detach --home n1 --name user setpriv --reuid 1001 --regid 1001 --clear-groups \
	python3 /share/server /tmp/private/socket /run/fixed/below/socket /run/service/socket /tmp/user.sock
reaches_all /run/service/socket /tmp/user.sock
assert_empty on n1 find /tmp/private /run/fixed -mindepth 1
on n2 netctl signal user KILL

step "the paths of a private mount namespace are not created"
on n2 ssi-run --detach --home n1 --calls all --name private unshare --mount sh -ec \
	'mount -t tmpfs tmpfs /run; exec python3 /share/server /run/unshared/socket @unshared'
reaches_all @unshared
on n1 test ! -e /run/unshared
on n2 netctl signal private KILL

step "the application gets these sockets when it returns"
on n1 netctl migrate db n1
for name in "${NAMES[@]}"; do
	send "$name"
done
assert_eq "$(access)" "750 0 0 660 0 33"
assert_match "$(on n1 ss -Hxlp src /run/db/socket)" 'LISTEN +0 +7 .*python3'

step "the sockets are removed when the application exits"
on n2 netctl signal second KILL
wait_for "the socket is removed" 10 on n1 test ! -e /run/second.sock
