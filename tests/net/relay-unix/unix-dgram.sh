#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies a server with a bound, unconnected UNIX datagram socket, such as a syslog daemon. Senders on its
# home node must reach it on any node and receive its replies.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `serve PATH`: log every datagram and reply if the sender is bound. A leading @ marks an abstract name.
cat >"$NETDIR/share/serve" <<'END_SERVE'
import os, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1].replace("@", "\0"))
next_one = 0
if sys.argv[1][0] == "/": os.chmod(sys.argv[1], 0o666)
while True:
    d, who = s.recvfrom(200000)
    if d[:7] == b"number-":
        if int(d[7:]) != next_one: print("wrong", d, "for", next_one, flush=True)
        next_one = int(d[7:]) + 1
        continue
    print(d[:20].decode(), len(d), flush=True)
    if who: s.sendto(d.upper(), who)
END_SERVE
# `ask PATH OWN WORD...`: bind to OWN, send each word and print the replies. If OWN is "-", stay unbound and
# expect no replies.
cat >"$NETDIR/share/ask" <<'END_ASK'
import os, socket, sys
path, own = [a.replace("@", "\0") for a in sys.argv[1:3]]
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.settimeout(20)
if own != "-": s.bind(own)
for word in sys.argv[3:]:
    try:
        s.sendto(word.encode(), path)
        if own != "-": print(s.recv(99).decode(), flush=True)
    except OSError as e: print(type(e).__name__, flush=True)
if own[0] == "/": os.unlink(own)
END_ASK
ask() { on n1 python3 /share/ask "$@"; }
heard() { on n1 netctl logs "$1" | has "^$2 "; }

for name in /run/box @box; do
	app=${name#?run/} app=${app/@/abstract-}
	step "$name: bound and unbound senders reach the server on every node"
	on n1 ssi-run --detach --name "$app" python3 /share/serve $name
	bound() { on n1 ss -Hxa | has "$name "; }
	wait_for "the server binds its socket" 10 bound
	for to in n1 n2 n3 n1 n2; do
		[ $to = n1 ] && [ "${at-}" != n3 ] || on n1 netctl migrate "$app" $to
		at=$to
		assert_eq "$(ask $name /run/client first second)" "FIRST
SECOND"
		assert_eq "$(ask $name @client third)" THIRD
		ask $name - "silent-$to"
		wait_for "the server receives from an unbound sender" 10 heard "$app" "silent-$to"
	done
	at=
done

step "all datagrams of a connected, continuous sender arrive once and in order"
cat >"$NETDIR/share/flood" <<'END_FLOOD'
import os, socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.connect("/run/box")
n = 0
while not os.path.exists("/share/enough"):
    s.send(b"number-%d" % n); n += 1
s.send(b"all")
END_FLOOD
on n1 netctl migrate box n1
on n1 python3 /share/flood &
flood=$!
for to in n2 n3 n1 n2; do
	on n1 netctl migrate box $to
done
touch "$NETDIR/share/enough"
wait $flood
wait_for "the last one" 20 heard box all
on n1 netctl logs box | lacks -m 10 wrong || fail "wrong datagrams have arrived"

step "the list of connections names the senders"
on n1 ssi-run --detach --name sender python3 -Sc 'import socket, time
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind("/run/sender"); s.sendto(b"listed", "/run/box"); time.sleep(1000)'
wait_for "its datagram" 10 heard box listed
wait_get n1 streams 'map(select(.app == "box" and .peer_app == "sender")) | length' 1
on n1 ssi-run --detach --name local python3 /share/serve /run/local
wait_for "the second server" 10 on n1 test -S /run/local
on n1 ssi-run --detach --name connected python3 -Sc 'import socket, time
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.connect("/run/local"); s.send(b"connected"); time.sleep(1000)'
wait_for "its datagram" 10 heard local connected
on n1 netctl migrate connected n3
wait_get n1 streams 'map(select(.app == "connected") | .peer_app) | join(" ")' local

step "senders are refused after the server exits"
on n1 netctl signal box KILL
refused() { [ "$(ask /run/box @client last)" = ConnectionRefusedError ] || [ "$(ask /run/box @client last)" = FileNotFoundError ]; }
wait_for "senders are refused" 10 refused
