#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that when two nodes listen on the same port simultaneously, exactly one gets the port and the
# other program ends, and that a new port refuses no client.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

listens() { on "$1" ss -Htln "sport = :$2" | has .; }
settled()
{
	local owner
	owner=$(get n2 "ports :$1" '.[0].node // ""')
	case $owner in
	n1) listens n1 "$1" && ! listens n3 "$1" ;;
	n3) listens n3 "$1" && ! listens n1 "$1" ;;
	*) false ;;
	esac
}

# race.py binds at a given wall-clock time, so that neither node has seen the other's claim yet.
cat >"$NETDIR/share/race.py" <<'EOF2'
import socket, sys, time
at, port = float(sys.argv[1]), int(sys.argv[2])
s = socket.socket()
while time.time() < at:
    if at - time.time() > 0.005:
        time.sleep(0.002)
s.bind(("0.0.0.0", port))
s.listen()
time.sleep(1000)
EOF2

ports=(7101 7102)
! full || ports+=(7103 7104 7105 7106)
for port in "${ports[@]}"; do
	at=$(($(date +%s) + 2))
	for n in n1 n3; do
		on $n ssi-run --name race-$port-$n python3 /share/race.py $at $port >/dev/null 2>&1 &
	done
	wait_for "one of two has port $port" 15 settled $port
	wait_get n3 "ports :$port" length 1
	wait_get n2 apps "map(select(.app | startswith(\"race-$port\"))) | length" 1
	assert on client nc -z -w 20 $VIP $port
	echo "port $port: $(get n2 "ports :$port" '.[0].node')"
done
told()
{
	lost=$(cat "$NETDIR"/log/n[13]/netd.log | grep -c 'closing the socket of race-' || :)
	refused=$(cat "$NETDIR"/log/n[13]/netd.log | grep -c 'race-.* address in use' || :)
	[ $((lost + refused)) = ${#ports[@]} ]
}
wait_for "each loser to be told" 5 told
echo "$refused refused at once, $lost ended after the race"

cat >"$NETDIR/share/late.py" <<'EOF2'
import os, socket, sys, time
s = socket.socket()
s.bind(("", int(sys.argv[1])))
open("/share/bound" + sys.argv[1], "w").close()
while not os.path.exists("/share/taken" + sys.argv[1]):
    time.sleep(0.01)
s.listen()
time.sleep(1000)
EOF2
# lose PORT STATUS MESSAGE [OPTION...]: n3 takes the port between a program's bind() and listen().
lose()
{
	on n1 ssi-run --name late "${@:4}" python3 -S /share/late.py "$1" 2>"$NETDIR/share/late" &
	local late=$!
	wait_for "the bind" 10 test -e "$NETDIR/share/bound$1"
	on n3 ssi-run --detach --name "early$1" nc -lk "$1"
	wait_get n1 "ports :$1" '.[0].node' n3
	touch "$NETDIR/share/taken$1"
	wait_for "the program to end" 10 app_is_gone late
	assert_fails "$2" wait $late
	has "$3" <"$NETDIR/share/late"
}

step "listen() fails if another node has taken the port since the bind"
lose 7100 1 'OSError: .* Address already in use'

step "a program whose listen() cannot wait is ended with the reason"
lose 7099 125 'error: address in use: TCP port 7099 belongs to early7099 on node n3' --calls all

step "a client that learns of a new port at once is served, also after a migration"
cat >"$NETDIR/share/passive.py" <<'EOF2'
import socket
control = socket.create_server(("", 7098))
while True:
    with control.accept()[0] as session:
        while port := session.recv(9):
            with socket.socket() as data:
                if port != b"unbound":
                    data.bind(("", int(port)))
                data.listen()
                session.send(b"%d" % data.getsockname()[1])
                data.accept()[0].close()
EOF2
# fetch FIRST: use ten ports from that number on, and then ports that the kernel chooses.
fetch()
{
	on client python3 -Sc 'import socket, sys
vip, first = sys.argv[1], int(sys.argv[2])
session = socket.create_connection((vip, 7098), 30)
for port in [*range(first, first + 10), 0, "unbound"]:
    session.send(str(port).encode())
    assert socket.create_connection((vip, int(session.recv(9))), 30).recv(1) == b""' $VIP "$1"
}
on n1 ssi-run --detach --name passive python3 -S /share/passive.py
wait_get n2 "ports :7098" '.[0].node' n1
fetch 7200
on n1 netctl migrate passive n2
fetch 7300
assert refused 7400

step "a client that binds its port connects from the VIP, and the connection migrates"
on client socat TCP-LISTEN:7500,fork,reuseaddr EXEC:cat &
wait_for "the server outside" 10 on client nc -z 10.77.0.250 7500
cat >"$NETDIR/share/bound.py" <<'EOF2'
import socket, sys, time
s = socket.create_connection(("10.77.0.250", 7500), source_address=("", int(sys.argv[1])))
while s.send(b".") and s.recv(1):
    print(*s.getsockname(), flush=True)
    time.sleep(0.1)
EOF2
echoes() { on n1 netctl logs "$1" | grep -c "^$VIP $2"; }
echoes_beyond() { [ "$(echoes "$1" "$2")" -gt "$3" ]; }
leased=$(get n1 ports 'map(select(.state == "leased" and .node == "n3"))[0].ranges')
for port in 720 "${leased%%-*}"; do
	on n1 ssi-run --detach --name "from$port" python3 -S /share/bound.py "$port"
	wait_for "echoes to port $port" 10 echoes_beyond "from$port" "$port" 0
	on n1 netctl migrate "from$port" n2
	wait_for "further echoes" 10 echoes_beyond "from$port" "$port" $(($(echoes "from$port" "$port") + 3))
	assert_eq "$(get n3 "ports :$port" '[.[] | select(.state == "connection").node] | join(" ")')" n2
done

step "such a client fails if a connection of another node has the port, and a backend claims only its own port"
on n3 ssi-run --detach --name any python3 -S /share/bound.py 0
wait_for "echoes" 10 echoes_beyond any '' 0
port=$(on n1 netctl logs any | sed -n "1s/^$VIP //p")
assert_command 1 ConnectionAbortedError n1 ssi-run --name thief python3 -S /share/bound.py "$port"
on n1 ssi-run --detach --share --name backend python3 -S /share/bound.py 721
wait_for "echoes to a backend" 10 echoes_beyond backend@n1 721 0

# Such a program exits before the log entry that publishes its PID is applied.
step "a program that exits immediately leaves no application record"
for i in {1..30}; do
	assert on n1 ssi-run --name "brief-$i" true
done
none_left() { [ "$(get n2 apps '[.[] | select(.app | startswith("brief-"))] | length')" = 0 ]; }
wait_for "no application to be left" 5 none_left
full || exit 0

step "a signal handler does not interrupt a listen() that waits for its claim"
cat >"$NETDIR/share/signalled.py" <<'EOF2'
import ctypes, os, signal, socket, time
signal.signal(signal.SIGALRM, lambda *_: None)
s = socket.socket()
s.bind(("", 7600))
open("/share/bound", "w").close()
while not os.path.exists("/share/stopped"):
    time.sleep(0.01)
signal.alarm(1)
print("listen:", ctypes.CDLL(None).listen(s.fileno(), 1), flush=True)
time.sleep(1000)
EOF2
on n1 ssi-run --detach --name signalled python3 -S /share/signalled.py
wait_for "the bind" 10 test -e "$NETDIR/share/bound"
netd=$(on n1 pgrep -x netd)
on n1 kill -STOP "$netd"
touch "$NETDIR/share/stopped"
wait_for "a pending SIGALRM" 10 on n1 sh -c 'grep -q "^ShdPnd.*2000$" /proc/$(pgrep -f "^python3 .*signalled")/status'
on n1 kill -CONT "$netd"
wait_for "the call to succeed" 10 log_has n1 signalled 'listen: 0'

step "an old program is ended if it keeps a UDP socket that lacks its port"
cat >"$NETDIR/share/datagrams.py" <<'EOF2'
import socket, sys, time
s = socket.socket(type=socket.SOCK_DGRAM)
if sys.argv[1] == "owner":
    s.bind(("", 0))
    print(s.getsockname()[1], file=open("/share/used", "w"), flush=True)
else:
    time.sleep(62)
    s.bind(("", int(open("/share/used").read())))
    try:
        s.recv(1)
    except ConnectionAbortedError:
        if sys.argv[1] == "closes":
            s.close()
time.sleep(1000)
EOF2
on n3 ssi-run --detach --name owner python3 -S /share/datagrams.py owner
on n2 ssi-run --detach --name closes python3 -S /share/datagrams.py closes
assert_fails 125 on n1 timeout 120 ssi-run --name keeps python3 -S /share/datagrams.py keeps
on n2 netctl logs closes | has 'address in use'
assert_eq "$(get n2 "apps closes" '.[0].state')" running
