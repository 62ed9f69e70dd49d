#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the inter-node connection for split streams depends only on the two ssi-streams processes.
# An application's connections to its home node must continue without a pause while netd is down on both
# nodes.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
on n1 netctl set lease_ms 60000 # a node may be without netd for this long
tmpdir

# `serve`: echo data over TCP and over a UNIX socket.
cat >"$NETDIR/share/serve" <<'END'
import socket, threading
def serve(c):
    while d := c.recv(65536): c.sendall(d)
def listen(s):
    s.listen()
    while True: threading.Thread(target=serve, args=(s.accept()[0],)).start()
u = socket.socket(socket.AF_UNIX); u.bind("/run/served")
threading.Thread(target=listen, args=(u,)).start()
t = socket.socket(); t.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); t.bind(("127.0.0.1", 5432))
listen(t)
END
# `talk KIND`: send sequence numbers one at a time and check each echo until KIND.stop exists. KIND.count
# holds the number of round trips.
cat >"$NETDIR/share/talk" <<'END'
import os, socket, struct, sys, time
name = "/share/" + sys.argv[1]
if sys.argv[1] == "unix":
    c = socket.socket(socket.AF_UNIX); c.connect("/run/served")
else:
    c = socket.create_connection(("127.0.0.1", 5432))
n = 0
try:
    while not os.path.exists(name + ".stop"):
        n += 1
        word = struct.pack(">Q", n)
        c.sendall(word)
        back = b""
        while len(back) < 8:
            back += c.recv(8 - len(back)) or sys.exit("the end")
        if back != word: sys.exit("not what was sent")
        if n % 16 == 0:
            with open(name + ".new", "w") as f: print(n, file=f)
            os.rename(name + ".new", name + ".count")
    print("all", flush=True)
except OSError as e:
    print("broken:", e.strerror, flush=True)
    time.sleep(1000)
END

count() { cat "$NETDIR/share/$1.count" 2>/dev/null || echo 0; }
is_beyond() { [ "$(count "$1")" -gt "$2" ]; }
check_progress()
{
	local kind
	for kind in unix tcp; do
		wait_for "$kind makes progress" 5 is_beyond $kind $(($(count $kind) + 100))
	done
}

on n1 python3 /share/serve &
listens() { on n1 ss -Hltn | has '127.0.0.1:5432 '; }
wait_for "the server" 5 listens
for kind in unix tcp; do
	on n1 ssi-run --detach --name $kind python3 /share/talk $kind
	wait_for "$kind is connected" 10 is_beyond $kind 0
	on n1 netctl migrate $kind n2
done
check_progress

step "traffic continues when netd is killed on one node and then on both"
cluster netd n1 kill
check_progress
cluster netd n2 kill
check_progress
check_progress
cluster netd n1 start
cluster netd n2 start
for n in n1 n2; do
	wait_get $n nodes '[.[] | select(.state == "up")] | length' 3 20
done
check_progress

step "a key rotation replaces the inter-node connection, and traffic continues"
joined() { on n1 ss -Htnp state established | awk '/ssi-streams/ && $3 !~ /^127/ {print $3, $4}' | sort; }
was=$(joined)
[ -n "$was" ] || fail "there is no inter-node connection"
wait_get n1 status '.[0].state' up 20
on n1 netctl key rotate --overlap 0
is_reconnected() { [ -n "$(joined)" ] && joined | lacks -xF "$was"; }
wait_for "the inter-node connection is replaced" 15 is_reconnected
check_progress

step "the applications return to their home node"
for kind in unix tcp; do
	on n1 netctl migrate $kind n1
	wait_for "$kind makes progress" 5 is_beyond $kind $(($(count $kind) + 100))
	touch "$NETDIR/share/$kind.stop"
	wait_get n1 apps "[.[] | select(.app == \"$kind\")] | length" 0
	assert_eq "$(on n1 cat /run/netssi/log/$kind.log)" all
done

step "ssi-streams is killed while netd is down: localhost clients wait, then reach the home node and never the current node"
for n in n1 n2; do
	on $n python3 -c 'import socket, sys
s = socket.create_server(("127.0.0.1", 6000))
while True:
    c, _ = s.accept()
    try: c.sendall(sys.argv[1].encode())
    except OSError: pass
    c.close()' $n &
done
# `calls`: print which node answers. calls.count holds the number of replies from n1, and tries.count the
# number of attempts.
cat >"$NETDIR/share/calls" <<'END'
import os, socket
def note(name, n):
    with open("/share/new", "w") as f: print(n, file=f)
    os.rename("/share/new", "/share/" + name + ".count")
tries = answers = 0
while True:
    tries += 1
    note("tries", tries)
    try:
        with socket.create_connection(("127.0.0.1", 6000), timeout=0.3) as c: who = c.recv(9)
    except OSError: continue
    if who: print(who.decode(), flush=True)
    answers += who == b"n1"
    note("calls", answers)
END
is_answered() { wait_for "$1" 15 is_beyond calls $(($(count calls) + 10)); }
on n1 ssi-run --detach --name calls python3 /share/calls
is_answered "the application gets replies on its home node"
on n1 netctl migrate calls n2
is_answered "the migrated application gets replies from n1"
cluster netd n2 kill
on n2 pkill -KILL -x ssi-streams
wait_for "the application's connections fail" 15 is_beyond tries $(($(count tries) + 5))
cluster netd n2 start
is_answered "netd restarts ssi-streams"
for _ in 1 2; do
	on n2 pkill -KILL -x ssi-streams
	is_answered "netd restarts ssi-streams again"
done
assert_eq "$(on n2 netctl logs calls | sort -u)" n1

step "... and if netd does not return, netd --cleanup removes all state"
settings() { on n2 cat /proc/sys/net/ipv4/conf/lo/{accept_local,route_localnet} | tr '\n' ' '; }
assert_eq "$(settings)" "1 1 "
on n2 netctl signal calls KILL
cluster netd n2 kill
on n2 pkill -KILL -x ssi-streams
on n2 netd --cleanup
assert_eq "$(settings)" "0 0 "
on n2 ls /sys/fs/bpf | lacks netssi || fail "pins are left"
