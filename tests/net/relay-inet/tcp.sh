#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies a loopback TCP connection between an application and a server on its home node while both write
# continuously. The application migrates between the nodes, including back home and away again. No byte may
# be lost, duplicated or reordered.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

# `serve ADDRESS PORT`: echo data on any number of connections and print the byte count of each.
cat >"$NETDIR/share/serve" <<'END'
import socket, sys, threading
family = socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET
s = socket.socket(family); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind((sys.argv[1], int(sys.argv[2]))); s.listen()
def serve(c):
    n = 0
    while d := c.recv(65536):
        c.sendall(d)
        n += len(d)
    c.close()
    print("served", n, flush=True)
while True: threading.Thread(target=serve, args=(s.accept()[0],)).start()
END
# `talk ADDRESS PORT NAME`: send sequence numbers and check the echo until NAME.stop exists.
cat >"$NETDIR/share/talk" <<'END'
import os, socket, struct, sys, threading
name = "/share/" + sys.argv[3]
c = socket.create_connection((sys.argv[1], int(sys.argv[2])))
sent = 0
def write():
    global sent
    while not os.path.exists(name + ".stop"):
        c.sendall(b"".join(struct.pack(">Q", sent + i) for i in range(500)))
        sent += 500
    c.shutdown(socket.SHUT_WR)
threading.Thread(target=write).start()
came, rest = 0, b""
while d := c.recv(65536):
    rest += d
    n = len(rest) // 8
    for i, v in enumerate(struct.unpack(">%dQ" % n, rest[:n * 8])):
        if v != came + i:
            print("at", came + i, "came", v, flush=True)
            os._exit(1)
    came += n
    rest = rest[n * 8:]
    if os.path.exists(name + ".look"):
        os.rename(name + ".look", name + ".came")
print("all" if came == sent and not rest else "%d of %d" % (came, sent), flush=True)
END

begin() # NAME ADDRESS PORT
{
	on n1 ssi-run --detach --name "$1" python3 /share/talk "$2" "$3" "$1"
	wait_get n1 apps ".[] | select(.app == \"$1\").state" running
}
check_progress() # NAME: wait until more data is echoed
{
	touch "$NETDIR/share/$1.look"
	wait_for "$1 makes progress" 10 test -e "$NETDIR/share/$1.came"
	rm "$NETDIR/share/$1.came"
}
end() # NAME NODE: NODE is the application's current node
{
	touch "$NETDIR/share/$1.stop"
	wait_get n1 apps "[.[] | select(.app == \"$1\")] | length" 0
	assert_eq "$(on "$2" cat "/run/netssi/log/$1.log")" all
}

# Connect to the server from the source port of the migrated application. This must fail, because the server
# could not tell the two clients apart.
from_its_port()
{
	on n1 python3 -c 'import os, socket, sys
port = next(int(f[3].rsplit(":", 1)[1]) for f in map(str.split, sys.stdin) if sys.argv[1] in f[2] and f[2].endswith(":5432"))
s = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.settimeout(5)
s.bind((sys.argv[1], port))
try: s.connect((sys.argv[1], 5432)); print("connected")
except OSError as e: print(os.strerror(e.errno or 0))' "$1" < <(on n1 ss -Htn state established)
}

for address in 127.0.0.1 ::1; do
	on n1 python3 /share/serve $address 5432 >"$TMP/served-$address" &
	listens() { on n1 ss -Hltn | has "$address.*:5432 "; }
	wait_for "the server" 5 listens
	step "both ends write continuously over $address"
	name=talk${address%%[.:]*}
	begin "$name" $address 5432
	for to in $(! full || echo n2 n3 n1 n2 n1 n3) n2 n1 n3; do
		check_progress "$name"
		on n1 netctl migrate "$name" $to
	done
	assert_eq "$(from_its_port $address)" "Cannot assign requested address"
	check_progress "$name"
	end "$name" n3
done

step "many relayed connections take the fast path, with unread and unacknowledged data"
cp "$TEST_TOP/tests/net/support/relay/loopback_crowd.py" "$NETDIR/share/"
crowd_does() # STEP WHO...
{
	local who
	touch "$NETDIR/share/crowd.$1"
	for who in "${@:2}"; do wait_for "$who: $1" 60 test -e "$NETDIR/share/crowd.$1.$who"; done
}
# crowd_sockets NODE [OPTION...]: list the application's ends of its connections with the peer.
crowd_sockets() { on "$1" ss -HOtn "${@:2}" state established '( sport = :6001 or dport = :6002 )'; }
crowd_has_queues() { [ "$(crowd_sockets "$1" | awk -v unacked="$2" '$1 == 3000 && $2 == unacked' | wc -l)" = 40 ]; }
crowd_migrates()
{
	assert_eq "$(get n1 "migrate crowd $1" '.[0].fast_sockets')" 40 "sockets on the fast path"
	assert crowd_has_queues "$1" 3000
}
on n1 python3 /share/loopback_crowd.py peer &
on n1 ssi-run --detach --name crowd python3 /share/loopback_crowd.py app
crowd_does listen app peer
crowd_does connect app peer
wait_for "unread data" 10 crowd_has_queues n1 0
on n1 nft 'table inet crowd { chain in { type filter hook input priority 0; tcp sport 6001 drop; tcp dport 6002 drop; }; }'
crowd_does send app
crowd_migrates n2
on n1 sh -c 'mkdir /run/netssi/faults; touch /run/netssi/faults/comparison'
assert_fails 1 on n1 netctl migrate crowd n1
on n1 rm -r /run/netssi/faults
wait_get n1 moves length 0 30
crowd_migrates n3
crowd_migrates n1
on n1 nft delete table inet crowd
assert_eq "$(crowd_sockets n1 -i --cgroup | grep 'cgroup:[^ ]*crowd' | grep -cE ' mss:[0-9]{5}')" 40 "sockets with the cgroup and a large MSS"
crowd_does compare app peer

full || exit 0
step "a local connection that reuses the ports of an earlier cross-node connection also survives migration"
cat >"$NETDIR/share/ports" <<'END'
import os, socket, struct, time
def call():
    c = socket.socket(); c.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    c.bind(("127.0.0.1", 40123)); c.connect(("127.0.0.1", 5433))
    c.sendall(b"x"); assert c.recv(1) == b"x"
    return c
def wait(name):
    while not os.path.exists("/share/" + name): time.sleep(0.01)
wait("apart")
c = call()
c.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)); c.close()  # skip TIME_WAIT to free the port immediately
print("called", flush=True)
wait("together")
c = call()
print("called again", flush=True)
wait("moved")
c.sendall(b"y"); print(c.recv(1).decode(), flush=True)
END
on n1 ssi-run --detach --name server python3 /share/serve 127.0.0.1 5433
on n1 ssi-run --detach --name ports python3 /share/ports
said() { on "$1" netctl logs ports | has "^$2\$"; }
wait_get n1 ports '.[] | select(.port == 5433).node' n1
on n1 netctl migrate server n2
touch "$NETDIR/share/apart"
wait_for "the first call" 10 said n1 called
on n1 netctl migrate server n1
touch "$NETDIR/share/together"
wait_for "the second call" 10 said n1 "called again"
on n1 netctl migrate ports n3
touch "$NETDIR/share/moved"
wait_for "its answer" 10 said n3 y
