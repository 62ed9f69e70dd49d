#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a server can reply, close its connections and migrate while slow clients are still reading.
# The source node's kernel sends the remaining data and answers late packets, so no client gets a reset or
# corrupt data.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
VIP6=fd77::100
on n1 netctl vip add $VIP6/64
tmpdir

# The server sends a file on each connection and closes it immediately, which leaves all data queued in the
# kernel.
head -c 3000000 /dev/urandom >"$NETDIR/share/file"
sum=$(sha256sum <"$NETDIR/share/file")
cat >"$NETDIR/share/server" <<'END_SERVER'
import socket
SNDBUFFORCE = 32
data = open("/share/file", "rb").read()
s = socket.socket(socket.AF_INET6)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("::", 8080))
s.listen(64)
while True:
    c, _ = s.accept()
    c.setsockopt(socket.SOL_SOCKET, SNDBUFFORCE, 8000000)
    try:
        c.sendall(data)
    except ConnectionError:
        pass
    c.close()
END_SERVER
on n1 ssi-run --detach --name files python3 /share/server
wait_get n3 "ports :8080" '[.[].vip] | join(" ")' "$VIP $VIP6"

closing() { on "$1" ss -Htan state fin-wait-1 sport = :8080 | wc -l; }
# The client that is reading may already have finished.
closing_all() { [ "$(closing "$1")" -ge 2 ]; }
closing_are() { [ "$(closing "$1")" = "$2" ]; }
# gated NAME ADDRESS: start a client that reads the first bytes and then waits for `open NAME`.
gated()
{
	on client bash -c 'exec 3<>"/dev/tcp/$1/8080"; head -c 1000 <&3; read -r <"$2"; cat <&3' - "$2" "/tmp/$1" >"$TMP/$1" 2>"$TMP/$1.err" &
	reader[$1]=$!
}
open() { on client sh -c "echo go >/tmp/$1"; }
whole()
{
	wait "${reader[$1]}" || fail "$1 broke: $(cat "$TMP/$1.err")"
	assert_eq "$(sha256sum <"$TMP/$1")" "$sum" "$1: $(wc -c <"$TMP/$1") bytes"
}
declare -A reader
on client mkfifo /tmp/four /tmp/six /tmp/new /tmp/lost

# from_port PORT: download the file from source port PORT. The client closes last, so TIME_WAIT is on the
# server and the client's port is free.
from_port()
{
	on client python3 -c 'import hashlib, socket, sys
s = socket.socket()
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("10.77.0.250", int(sys.argv[2])))
s.settimeout(20)
s.connect((sys.argv[1], 8080))
h = hashlib.sha256()
while d := s.recv(1 << 20): h.update(d)
print(h.hexdigest(), " -")' $VIP "$1"
}

# again_from PORT: keep a connection open after the server has closed it. On request, close it and reconnect
# from the same port.
on client mkfifo /tmp/again
again_from()
{
	on client python3 -c 'import errno, os, socket, sys, time
def call():
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(("10.77.0.250", int(sys.argv[2])))
    s.settimeout(20)
    end = time.monotonic() + 5  # the port is taken until the FIN of the old connection is acknowledged
    while error := s.connect_ex((sys.argv[1], 8080)):
        assert error == errno.EADDRNOTAVAIL and time.monotonic() < end, os.strerror(error)
    n = 0
    while d := s.recv(1 << 20): n += len(d)
    print(n, flush=True)
    return s
s = call()
open("/tmp/again").read()
s.close()
call()' $VIP "$1" >"$TMP/again" 2>&1 &
	reader[again]=$!
}
has_all() { [ -s "$TMP/again" ]; }

step "migrate with stalled clients and one client that reads slowly"
assert_eq "$(from_port 5005)" "$sum"
again_from 5006
wait_for "the client has the whole file" 10 has_all
gated four $VIP
gated six $VIP6
wait_for "the server closed them" 10 closing_are n1 2
port=$(on n1 ss -Htan state fin-wait-1 sport = :8080 | sed -n 's/.*10.77.0.250]:\([0-9]*\).*/\1/p') # of the client "four"
{ on client bash -c 'exec 3<>"/dev/tcp/$0/8080"; for ((i = 0; i < 60; i++)); do head -c 50000 <&3; sleep 0.05; done; cat <&3' $VIP >"$TMP/slow" 2>"$TMP/slow.err"; } &
reader[slow]=$!
reads() { [ -s "$TMP/slow" ]; }
wait_for "the reader receives data" 10 reads
# A host program that connects continuously from the node's own address.
on n1 python3 -c 'import os, socket, time
while not os.path.exists("/run/called"):
    try:
        s = socket.create_connection(("'$VIP'", 8080), 20)
        s.recv(1)
        s.close()
    except OSError as e:
        print(e, flush=True)
    time.sleep(0.002)' >"$TMP/host" 2>&1 &
host=$!
on n2 netctl migrate files n2
on n1 touch /run/called
wait $host
assert_empty cat "$TMP/host"
assert_eq "$(on n1 pgrep -c python3 || :)" 0 "copies on n1"
wait_get n3 flows '[.[] | "\(.vip) \(.port) \(.node) \(.app)"] | unique | join(", ")' "$VIP 8080 n1 files, $VIP6 8080 n1 files"
wait_get n3 flows '[.[] | .client] | sort | unique | join(" ")' "10.77.0.250 fd77::250"
assert_eq "$(from_port 5005)" "$sum" "from the port of a connection that ended on n1"
open again
wait "${reader[again]}" || fail "from the port of a connection that has just ended on n1: $(cat "$TMP/again")"
assert_eq "$(xargs <"$TMP/again")" "3000000 3000000"
unset "reader[again]"
closing_all n1 || fail "closed connections were migrated: $(on n1 ss -tan)"

if full; then
	step "new connections go to the target node, and netctl shows which node handles the old ones"
	gated new $VIP
	wait_for "n2 serves the new connection" 10 closing_are n2 1
	assert_eq "$(get n3 "explain 10.77.0.250:$port $VIP:8080" '.[0].node')" n1
	assert_eq "$(get n3 "explain 10.77.0.250 $VIP:8080" '.[0].node')" n2

	step "after a second migration, two nodes have closed connections on the same port"
	on n2 netctl migrate files n3
	wait_get n1 flows '[.[].node] | unique | join(" ")' "n1 n2"
fi

step "every byte arrives"
on client ethtool -K eth0 tx off >/dev/null # so that captured packets have valid checksums
# Data segments are omitted, because they would overflow tcpdump's buffer on a busy host.
on client tcpdump -i eth0 --immediate-mode -U -s 200 -B 16384 -w - tcp port 8080 and less 200 >"$TMP/pcap" 2>"$TMP/tcpdump" &
at_exit 'on client pkill -x tcpdump || :' # in a VM, tcpdump would keep running and occupy an agent channel
wait_for "tcpdump listens" 5 grep -q 'listening on' "$TMP/tcpdump"
for name in "${!reader[@]}"; do
	[ "$name" = slow ] || open "$name"
done
for name in "${!reader[@]}"; do
	whole "$name"
done
full || exit 0

step "a late packet from a client is answered by the node on which the connection ended"
wait_for "the clients confirmed" 10 closing_are n1 0
frames() { tcpdump -e -n -r "$TMP/pcap" "$@" 2>/dev/null; }
resets() { frames 'tcp[tcpflags] & tcp-rst != 0 or (ip6 and ip6[53] & 4 != 0)'; }
fin() { frames -c 1 -xx "src host 10.77.0.250 and src port $port and tcp[tcpflags] & tcp-fin != 0" | grep "^[[:blank:]]*0x"; }
wait_for "the client's FIN" 5 fin >/dev/null
assert_empty resets
answers_are() { [ "$(frames "src host $VIP and dst port $port and tcp[tcpflags] = tcp-ack" | tee "$TMP/answers" | wc -l)" -gt "$1" ]; }
answers_are 100000 || before=$(wc -l <"$TMP/answers")
fin | sed 's/^[[:blank:]]*0x[0-9a-f]*://' | tr -d '\n' >"$TMP/fin"
on client rawsend eth0 <"$TMP/fin"
wait_for "an answer" 5 answers_are "$before"
tail -n 1 "$TMP/answers" | has " $(on n1 cat /sys/class/net/eth0/address) >" || fail "answered by another node: $(tail -n 1 "$TMP/answers")"

step "a flow entry is removed with its socket"
on n1 ss -Kt state time-wait sport = :8080 >/dev/null
wait_get n3 flows '[.[] | select(.node == "n1")] | length' 0
assert_eq "$(get n1 "explain 10.77.0.250:$port $VIP:8080" '.[0].node')" n3

step "a node failure also removes flow entries, and an aborted migration leaves none"
wait_get n3 flows '[.[] | select(.node == "n2")] | length' 1
gated lost $VIP
wait_for "the closed connection is on n3" 10 closing_are n3 1
cluster kill n2
wait_get n3 flows length 0 20
assert_fails 1 on n1 netctl migrate files n2
assert_eq "$(get n1 flows length)" 0
open lost
whole lost
