#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies access control for a migrating server that listens on localhost and on UNIX sockets. Exactly the
# clients that could reach it before, by node and by credentials, must reach it afterwards. On its current
# node, root and the socket's owner may also reach its UNIX sockets, as may permitted datagram senders.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

cat >"$NETDIR/share/serve" <<'END'
import os, selectors, socket
def listen(family, type, at, mode=0):
    s = socket.socket(family, type)
    if type == socket.SOCK_STREAM: s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(at)
    if mode: os.chmod(at, mode); os.chown(at, 0, 33)
    if type != socket.SOCK_DGRAM: s.listen(64)
    on.register(s, selectors.EVENT_READ, type)
on = selectors.DefaultSelector()
os.umask(0)
os.mkdir("/run/shut", 0o750); os.chown("/run/shut", 0, 33)
listen(socket.AF_INET, socket.SOCK_STREAM, ("127.0.0.1", 8080))
listen(socket.AF_INET6, socket.SOCK_STREAM, ("::1", 8080))
listen(socket.AF_INET, socket.SOCK_DGRAM, ("127.0.0.1", 8080))
listen(socket.AF_UNIX, socket.SOCK_STREAM, "/run/shut/x.sock", 0o666)
listen(socket.AF_UNIX, socket.SOCK_STREAM, "/run/group.sock", 0o660)
listen(socket.AF_UNIX, socket.SOCK_SEQPACKET, "/run/packets.sock", 0o600)
listen(socket.AF_UNIX, socket.SOCK_DGRAM, "/run/letters.sock", 0o660)
while True:
    for key, _ in on.select():
        if key.data == socket.SOCK_DGRAM:
            _, who = key.fileobj.recvfrom(9)
            if who: key.fileobj.sendto(b"served", who)
        else:
            c, _ = key.fileobj.accept(); c.sendall(b"served"); c.close()
END
# `try UID GID`: connect to each socket with these credentials and print one result per line.
cat >"$NETDIR/share/try" <<'END'
import os, socket, sys
uid, gid = map(int, sys.argv[1:])
os.setgroups([gid]); os.setgid(gid); os.setuid(uid)
def get(family, type, at, own=None):
    with socket.socket(family, type) as s:
        s.settimeout(20)
        try:
            if own: s.bind(own)
            s.connect(at)
            if type == socket.SOCK_DGRAM: s.send(b"who?")
            return s.recv(9).decode() or "nothing"
        except OSError as e: return e.__class__.__name__
for name, *how in (("tcp4", socket.AF_INET, socket.SOCK_STREAM, ("127.0.0.1", 8080)),
                   ("tcp6", socket.AF_INET6, socket.SOCK_STREAM, ("::1", 8080)),
                   ("udp", socket.AF_INET, socket.SOCK_DGRAM, ("127.0.0.1", 8080)),
                   ("shut", socket.AF_UNIX, socket.SOCK_STREAM, "/run/shut/x.sock"),
                   ("group", socket.AF_UNIX, socket.SOCK_STREAM, "/run/group.sock"),
                   ("packets", socket.AF_UNIX, socket.SOCK_SEQPACKET, "/run/packets.sock"),
                   ("letters", socket.AF_UNIX, socket.SOCK_DGRAM, "/run/letters.sock", "\0%s-%d-%d" % (os.uname().nodename, uid, gid))):
    print(sys.argv[1:], name, get(*how))
END
tries() { for who in "0 0" "1000 33" "1000 34"; do on "$1" python3 /share/try $who || return; done | sort; }

step "record which clients have access before the migration"
on n1 ssi-run --detach --name server python3 /share/serve
serves() { tries n1 | has "'0'.*letters served"; }
wait_for "the server" 10 serves
for node in n1 n2 n3; do
	tries $node >"$TMP/$node"
done
cat "$TMP/n1"
assert_eq "$(grep -c served "$TMP/n1")" $((7 + 6 + 3))
assert_fails 1 grep served "$TMP/n2" "$TMP/n3"

served() { grep served || :; }
# Print the access that is allowed on the server's current node. Set GUARDED=1 on a kernel with BPF LSM.
more() { grep -v "tcp\|udp" "$TMP/n1" | served | if [ "${GUARDED-}" = 1 ]; then grep "^\['0'\|letters"; else cat; fi; }

step "the same clients have access after each migration"
for to in ${TO-n2 n3 n1 n2}; do
	on n1 netctl migrate server $to
	for node in n1 n2 n3; do
		[ $node != n1 ] && [ $node = $to ] && continue
		assert_eq "$(tries $node | served)" "$(served <"$TMP/$node")" "on $node, while it is on $to"
		[ $node = n1 ] || assert_empty on $node sh -c 'ls -d /run/*.sock /run/shut/* 2>/dev/null || :'
	done
	[ $to = n1 ] || tries $to | served | lacks -vxFf <(more) || fail "more clients have access on $to"
done
