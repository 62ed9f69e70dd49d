#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Verifies that the kernel tunnels localhost TCP and UDP over ESP after the client migrates away from its
# server. If ESP is blocked, traffic must fall back to ssi-streams without a loss. `netd --cleanup` must
# remove all tunnel state.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 2
share=$VMDIR/share
at_exit "rm -rf '$share/talk'"
cluster_vip 2

# `talk/program NAME ADDRESS PORT` opens connections, sends numbered messages and datagrams, and verifies each echo. It never
# repeats a datagram, so it stops after a loss. The sizes vary while `talk/large` exists.
# `talk/NAME.close` makes the server close its UDP socket.
mkdir -p "$share/talk"
cat >"$share/talk/serve" <<'END'
import itertools, socket, sys, threading, time
at = sys.argv[1], int(sys.argv[2])
family = socket.AF_INET6 if ":" in at[0] else socket.AF_INET
u = socket.socket(family, socket.SOCK_DGRAM)
u.bind(at)
def echo_datagrams():
    with u:
        while (got := u.recvfrom(1 << 16))[0] != b"close": u.sendto(*got)
threading.Thread(target=echo_datagrams).start()
t = socket.socket(family, socket.SOCK_DGRAM)
t.bind((at[0], at[1] + 100))
def tick(): # The client orders 25 ticks at a time, so that no queue overflows during a long freeze.
    for n in itertools.count():
        if n % 25 == 0: client = t.recvfrom(9)[1]
        t.sendto(b"%d" % n, client)
        time.sleep(0.02)
threading.Thread(target=tick).start()
s = socket.create_server(at, family=family)
c, _ = s.accept()
def greet():
    while True:
        with s.accept()[0] as new: new.sendall(b"!")
threading.Thread(target=greet).start()
while d := c.recv(1 << 20): c.sendall(d)
END
cat >"$share/talk/program" <<'END'
import itertools, os, socket, sys, threading, time
name, at = "/share/talk/" + sys.argv[1], (sys.argv[2], int(sys.argv[3]))
c = socket.create_connection(at)
u = socket.socket(c.family, socket.SOCK_DGRAM)
u.connect(at)
def check_ticks(): # They also arrive while this program migrates.
    t = socket.socket(c.family, socket.SOCK_DGRAM)
    t.connect((at[0], at[1] + 100))
    for _ in range(3): t.send(b"")
    for n in itertools.count():
        if n % 25 == 0: t.send(b"")
        if (got := int(t.recv(9))) != n: print("tick", got, "instead of", n, flush=True); os._exit(1)
threading.Thread(target=check_ticks, daemon=True).start()
def exchange(*sizes):
    words = [b"%07d%d" % (n, i) * size for i, size in enumerate(sizes)]
    for word in words: u.send(word)
    for word in words: assert u.recv(1 << 16) == word, n
def close_server():
    u.send(b"close")
    try:
        while True: time.sleep(0.1); u.send(b"more")
    except ConnectionRefusedError: os.rename(name + ".close", name + ".refused"); exit()
n = 0
while True:
    n += 1
    large = os.path.exists("/share/talk/large")
    word = b"%08d" % n * (n * 977 % 9000 if large else 8)
    c.sendall(word)
    back = b""
    while len(back) < len(word): back += c.recv(1 << 20) or exit("unexpected EOF")
    assert back == word, n
    with socket.socket(c.family) as new:
        new.connect(at)
        assert new.recv(9) == b"!", n
    for size in 1, 2, 4, 8, 16, 150: exchange(size)
    if n % 16 == 0 and large: exchange(1, 2, 4000, 3, 4)
    if n % 16 == 0 and os.path.exists(name + ".close"): close_server()
    if n % 16 == 0:
        with open(name + ".new", "w") as f: print(n, file=f)
        os.rename(name + ".new", name + ".count")
END
count() { cat "$share/talk/$1.count" 2>/dev/null || echo 0; }
is_beyond() { [ "$(count "$1")" -gt "$2" ]; }
wait_for_progress() { wait_for "$1 makes progress" 30 is_beyond "$1" $(($(count "$1") + ${2:-32})); }
# sent NODE INTERFACE: prints the number of transmitted packets.
sent() { on "$1" sh -c "cat /sys/class/net/$2*/statistics/tx_packets"; }
carried_by() { wait_get n1 "streams $1" '.[0].way' "$2" 60; }
listens() { on n1 ss -Hltn | has ":$1 "; }
start() # NAME ADDRESS PORT
{
	# Restrict the server to localhost, like a hardened service. The restriction must not affect the
	# tunnelled packets.
	on n1 systemd-run -q -p IPAddressDeny=any -p IPAddressAllow=localhost python3 /share/talk/serve "$2" "$3"
	wait_for "the server" 20 listens "$3"
	on n1 ssi-run --detach --name "$1" python3 /share/talk/program "$@"
	wait_for_progress "$1"
	on n1 netctl migrate "$1" n2
	carried_by "$1" kernel
}

step "small packets are tunnelled by the kernel, not by ssi-streams"
# is_past NODE NAME: a round of the program passes no packet to ssi-streams, apart from a few in each second.
is_past()
{
	local esp lo rounds began=$SECONDS
	esp=$(sent "$1" ssi-esp) lo=$(sent "$1" ssi-lo) rounds=$(count "$2")
	wait_for_progress "$2" 96
	rounds=$(($(count "$2") - rounds)) esp=$(($(sent "$1" ssi-esp) - esp)) lo=$(($(sent "$1" ssi-lo) - lo))
	echo "$1: $rounds rounds in $((SECONDS - began)) s, $esp packets by the kernel, $lo by ssi-streams"
	[ $esp -ge $((rounds * 3)) ] && [ $lo -lt $((rounds / 4 + (SECONDS - began) * 8)) ]
}
past() # NAME
{
	for n in n1 n2; do wait_for "the tunnel of $n" 90 is_past $n "$1"; done
}
start six ::1 7001
past six

step "a closed port refuses datagrams"
touch "$share/talk/six.close"
wait_for "the refusal" 30 test -e "$share/talk/six.refused"

step "an unprivileged program cannot send through the tunnel"
start four 127.0.0.1 7000
past four
on n2 setpriv --reuid nobody python3 - <<'END'
import socket
tunnel = next(name for _, name in socket.if_nameindex() if name.startswith("ssi-esp"))
u = socket.socket(type=socket.SOCK_DGRAM)
u.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, tunnel.encode())
u.sendto(b"close", ("127.0.0.1", 7000))
END

step "messages of all sizes survive migrations in both directions"
touch "$share/talk/large"
for to in n1 n2; do
	wait_for_progress four
	on n1 netctl migrate four $to
done
wait_for_progress four
rm "$share/talk/large"
carried_by four kernel

step "a replaced link gets a new tunnel"
spis() { on n2 ip xfrm state | grep -o 'spi [^ ]*'; }
spis >"$TMP/spis"
has_new_keys() { spis | grep -vFf "$TMP/spis"; }
on n1 netctl key rotate --overlap 0
wait_for "a new tunnel" 60 has_new_keys
past four

step "traffic falls back to ssi-streams while a firewall on one node drops ESP"
on n1 nft 'add table inet t; add chain inet t in { type filter hook input priority 0; }; add rule inet t in meta l4proto esp drop'
wait_for_progress four
carried_by four ssi-streams
wait_for_progress four
on n1 nft delete table inet t
carried_by four kernel
wait_for_progress four

step "netd --cleanup removes all tunnel state"
on n1 netctl signal four KILL
for n in n1 n2; do
	on $n systemctl stop netd
	on $n pkill -KILL -x ssi-streams
	on $n netd --cleanup
	assert_empty on $n sh -c 'ip xfrm state; ip xfrm policy; ip -o link show | sed -n /ssi-/p'
done
