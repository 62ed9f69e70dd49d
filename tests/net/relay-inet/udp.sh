#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that UDP over localhost keeps working when an application migrates: on connected sockets, as a
# client and as a server.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `talk ADDRESS OWN OTHER`: two instances connect to each other and exchange requests and replies, retrying
# after a loss. Some datagrams exceed the network's MTU.
cat >"$NETDIR/share/talk" <<'END'
import os, socket, sys, time
address, own, other = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
s = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
s.bind((address, own)); s.connect((address, other)); s.settimeout(0.1)
n = 0
def answered(ask):
    s.send(b"?" + ask)
    until = time.monotonic() + 0.1
    while time.monotonic() < until:
        d = s.recv(65536)
        if d == b"!" + ask: return True
        if d[:1] == b"?": s.send(b"!" + d[1:])
while True:
    try:
        if not answered(b"%d:" % n + b"x" * (n * 997 % 60000)): continue
        n += 1
        if os.path.exists("/share/look%d" % own): os.rename("/share/look%d" % own, "/share/came%d" % own)
    except OSError: pass
END
# `name ADDRESS PORT NAME [DEVICE]`: reply to every datagram with NAME.
cat >"$NETDIR/share/name" <<'END'
import socket, sys
s = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
if len(sys.argv) > 4: s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, sys.argv[4].encode())
s.bind((sys.argv[1], int(sys.argv[2])))
while True: s.sendto(sys.argv[3].encode(), s.recvfrom(99)[1])
END
# `ask ADDRESS PORT...`: print the replies. `ask ADDRESS PORT NAME`: query continuously from one long-lived
# socket and from new connected and unconnected ones, and print every reply other than NAME.
cat >"$NETDIR/share/ask" <<'END'
import os, socket, sys, time
def new(connected):
    s = socket.socket(socket.AF_INET6 if ":" in at[0] else socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(0.5)
    if connected: s.connect(at)
    return s
def ask(s, connected):
    for _ in range(5): # retry, because datagrams may be lost
        try:
            s.send(b"who?") if connected else s.sendto(b"who?", at)
            return s.recv(99).decode()
        except TimeoutError: pass
        except OSError as e: return type(e).__name__
    return "nothing"
for i in range(1, len(sys.argv) - 1, 2):
    at = (sys.argv[i], int(sys.argv[i + 1]))
    if len(sys.argv) % 2: print(ask(new(True), True), end=" ")
if len(sys.argv) % 2: sys.exit()
same = new(False)
while True:
    for told in ask(same, False), ask(new(False), False), ask(new(True), True):
        if told != sys.argv[3]: print("was told", told, flush=True)
    if os.path.exists("/share/look" + sys.argv[2]): os.rename("/share/look" + sys.argv[2], "/share/came" + sys.argv[2])
    time.sleep(0.01)
END
ask() { on "$1" python3 /share/ask "${@:2}"; }
tells() { [ "$(ask "$1" "$2" "$3")" = "$4 " ]; } # NODE ADDRESS PORT REPLY
check_progress() # PORT...: wait until the client for each PORT gets another reply
{
	local port
	for port; do
		touch "$NETDIR/share/look$port"
	done
	for port; do
		wait_for "port $port goes on" 10 test -e "$NETDIR/share/came$port"
		rm "$NETDIR/share/came$port"
	done
}

step "every node runs its own servers on the same ports, including syslog"
for node in n1 n2 n3; do
	on $node python3 /share/name 127.0.0.1 5300 $node &
	on $node python3 /share/name ::1 5301 $node lo &
	on $node python3 /share/name 127.0.0.1 514 $node &
done
have_begun() { [ "$(ask "$1" 127.0.0.1 5300 ::1 5301 127.0.0.1 514)" = "$1 $1 $1 " ]; }
for node in n1 n2 n3; do
	wait_for "the servers of $node" 5 have_begun $node
done

step "an application with connected sockets, clients and servers migrates"
# `log` writes to the syslog port and reports on request which node answered. It also sends to an unused
# port, which must be refused.
cat >"$NETDIR/share/log" <<'END'
import os, socket, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.connect(("127.0.0.1", 514)); s.settimeout(1)
while True:
    try:
        s.send(b"a line")
        told = s.recv(99).decode()
        if os.path.exists("/share/look514"): os.rename("/share/look514", "/share/log-of-" + told)
    except OSError: pass
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as c:
        c.connect(("127.0.0.1", 5402)); c.settimeout(0.5)
        for _ in range(10): # a pending socket error is lost in a migration
            try:
                c.send(b"nobody?"); print("told", c.recv(99), flush=True)
            except TimeoutError: continue
            except ConnectionRefusedError: break
        else: print("not refused", flush=True)
    time.sleep(0.01)
END
cat >"$NETDIR/share/all" <<'END'
python3 /share/talk 127.0.0.1 5002 5001 &
python3 /share/talk ::1 5004 5003 &
python3 /share/ask 127.0.0.1 5300 n1 &
python3 /share/ask ::1 5301 n1 &
python3 /share/name 127.0.0.1 5400 server &
python3 /share/name :: 5401 server &
python3 /share/name 127.0.0.1 5403 bound lo &
python3 /share/log &
wait
END
on n1 python3 /share/talk 127.0.0.1 5001 5002 &
on n1 python3 /share/talk ::1 5003 5004 &
on n1 ssi-run --detach --name all sh /share/all
all_well() # NODE: the application's current node
{
	check_progress 5001 5002 5003 5004 5300 5301
	assert_eq "$(ask n1 127.0.0.1 5400 127.0.0.1 5401 ::1 5401 127.0.0.1 5403)" "server server server bound "
	touch "$NETDIR/share/look514"
	wait_for "the application logs on $1" 5 test -e "$NETDIR/share/log-of-$1"
	rm "$NETDIR/share/log-of-$1"
	assert_empty on n1 netctl logs all
}
wait_for "its servers" 10 tells n1 ::1 5401 server
wait_for "the one that is bound to lo" 10 tells n1 127.0.0.1 5403 bound
for to in n2 n1 n3; do
	on n1 netctl migrate all $to
	all_well $to
done

step "datagrams that the kernel fragments arrive whole, in both directions"
cat >"$NETDIR/share/large" <<'END'
import os, socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); s.settimeout(10)
s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
if sys.argv[1] == "echo":
    s.bind(("::", 5500)); s.settimeout(None)
    while True: s.sendto(*s.recvfrom(65536))
data = os.urandom(int(sys.argv[2]))
s.sendto(data, (sys.argv[1], 5500))
sys.exit(s.recv(65536) != data)
END
on n1 python3 /share/large echo &
wait_for "the server" 10 on n1 python3 /share/large ::1 65527
on n2 ssi-run --home n1 python3 /share/large ::1 65527
on n2 ip link set lo mtu 1500
on n2 ssi-run --home n1 python3 /share/large ::ffff:127.0.0.1 65507
on n2 ip link set lo mtu 65536

step "of two nodes' clients with the same home and port, the second is refused while the first has its socket"
cat >"$NETDIR/share/fixed" <<'END'
import socket, sys, time
s = socket.socket(type=socket.SOCK_DGRAM); s.settimeout(10)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1) # or bind() would fail
s.bind(("127.0.0.1", 5601)); s.connect(("127.0.0.1", 5300)); s.send(b"who?")
try: print(s.recv(99).decode(), flush=True)
except ConnectionRefusedError: print("refused")
time.sleep(int(sys.argv[1]))
END
on n2 ssi-run --detach --name first --home n1 python3 /share/fixed 600
wait_for "the first client's reply" 10 log_has n2 first n1
assert_eq "$(on n3 ssi-run --home n1 python3 /share/fixed 0)" refused
on n2 netctl signal first KILL
wait_get n2 apps 'map(select(.app == "first")) | length' 0
assert_eq "$(on n3 ssi-run --home n1 python3 /share/fixed 0)" n1

step "other nodes cannot reach the application, and an unused port is refused on every node"
refused=ConnectionRefusedError
for node in n2 n3; do
	assert_eq "$(ask $node 127.0.0.1 5400 127.0.0.1 5401 127.0.0.1 5300)" "$refused $refused $node "
done
assert_eq "$(ask n1 127.0.0.1 5402)" "$refused "
on n1 netctl signal all KILL
wait_for "the home node sees the exit" 5 tells n1 127.0.0.1 5400 $refused
