#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The kernel lets two applications use the same source port for different destinations. Verify that all
# connections survive when such applications migrate in any order.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

cat >"$NETDIR/share/echo" <<'END_ECHO'
import asyncio
async def echo(r, w):
    while d := await r.read(100):
        w.write(d)
async def main():
    for port in range(9001, 9011):
        await asyncio.start_server(echo, "", port, backlog=1000)
    print("listening", flush=True)
    await asyncio.sleep(100000)
asyncio.run(main())
END_ECHO
# calls N FIRST LAST [PORT MB]: open N connections to ports FIRST to LAST on the client host, and exchange
# data on them in a loop. Optionally bind to source port PORT and allocate MB megabytes of memory.
cat >"$NETDIR/share/calls" <<'END_CALLS'
import itertools, socket, sys, time
n, first, last, port, mb = map(int, (sys.argv[1:] + [0, 0])[:5])
memory = b"x" * (mb << 20)
def call(to):
    c = socket.socket()
    if port:
        c.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        c.bind(("10.77.0.100", port))
    c.settimeout(10)
    c.connect(("10.77.0.250", to))
    return c
s = [call(first + i % (last - first + 1)) for i in range(n)]
for round in itertools.count(1):
    for i, c in enumerate(s):
        text = b"%d %d" % (round, i)
        try:
            c.settimeout(20)
            c.sendall(text)
            if (got := c.recv(100)) != text:
                sys.exit(f"broken: {c.getsockname()}: {got}")
        except OSError as e:
            sys.exit(f"broken: {c.getsockname()}: {e}")
    print(round, flush=True)
    time.sleep(0.02)
END_CALLS
on client python3 /share/echo >"$TMP/echo" &
at_exit 'on client pkill -x python3 || :'
wait_for "the client listens" 10 grep -q listening "$TMP/echo"
leased() { [ "$(get "$1" ports '[.[] | select(.state == "leased")] | length')" = 3 ]; }
uses_them() { [ -n "$(on "$1" sysctl -n net.ipv4.ip_local_reserved_ports)" ]; }
for n in n1 n2 n3; do
	wait_for "$n has source ports" 10 leased $n
	wait_for "$n uses its leased ports" 10 uses_them $n
done

mover=()
round() { on n1 netctl logs "$1" --lines 1; }
beyond() { local now; now=$(round "$1"); [[ $now != broken* ]] || fail "$1: $now"; [[ $now =~ ^[0-9]+$ ]] && [ "$now" -gt "$2" ]; }
# Wait until both applications have used all their connections again.
both_progress()
{
	local app was
	for app in a b; do
		was=$(round $app)
		wait_for "$app makes progress" 30 beyond $app $((was + 1))
	done
}
ports_of() { on client ss -Htn state established "( $1 )" | awk '{print $4}' | sort -u; }
shared=0
# both N: start two applications with N connections each. They have only one destination port in common.
both()
{
	local app ports
	on n1 ssi-run --detach --name a python3 /share/calls "$1" 9001 9005
	on n1 ssi-run --detach --name b python3 /share/calls "$1" 9005 9010
	for app in a b; do
		wait_for "$app connects" 20 beyond $app 1
	done
	ports=$(comm -12 <(ports_of 'sport >= :9001 and sport <= :9004') <(ports_of 'sport >= :9006 and sport <= :9010') | wc -l)
	echo "$ports ports that both call from"
	shared=$((shared + ports))
}
# Kill both applications and remove their TIME_WAIT sockets, which would otherwise last a minute.
end_both()
{
	local n
	on n1 netctl signal a KILL
	on n1 netctl signal b KILL
	wait_get n1 apps length 0
	for n in n1 n2 n3; do
		on $n ss -Kt state time-wait >/dev/null
	done
}

step "a third application migrates with the source port of one that has just migrated"
port=$(on n1 python3 -c 'kept = set()
for r in open("/proc/sys/net/ipv4/ip_local_reserved_ports").read().split(","):
    kept |= set(range(int(r.split("-")[0]), int(r.split("-")[-1]) + 1))
print([p for p in range(32768, 61000) if p not in kept][20])')
on n1 ssi-run --detach --name c python3 /share/calls 1 9001 9001 "$port"
on n1 ssi-run --detach --name a python3 /share/calls 1 9002 9002 "$port" 400 # 400 MB keep the source node busy for a while.
on n1 ssi-run --detach --name b python3 /share/calls 1 9003 9003 "$port"
both_progress
on n1 netctl migrate c n2
for try in 1 2 3; do
	on n1 netctl migrate a n2 >"$TMP/a" 2>&1 &
	first=$!
	sleep 0.$((2 * try))
	on n1 netctl migrate b n3
	wait "$first" || fail "migration failed: $(cat "$TMP/a")"
	both_progress
	on n1 netctl migrate a n1
	on n1 netctl migrate b n1
	both_progress
done
on n1 netctl signal c KILL
end_both

for n in 5 30 100; do
	step "$n connections each: migrate one application at a time between all nodes, then drain a node"
	both $n
	for move in 'a n2' 'b n3' 'a n3' 'b n2' 'a n1' 'b n1' 'b n2' 'b n1'; do
		# shellcheck disable=SC2086
		on n2 netctl migrate $move
		both_progress
	done
	on n2 netctl drain n1
	assert_eq "$(get n2 apps '[.[] | select(.node == "n1")] | length')" 0 "applications on n1"
	both_progress
	on n2 netctl resume n1
	[ $n = 100 ] || end_both
done
[ $shared -gt 0 ] || fail "no port was shared"

step "both applications migrate at the same time"
for node in n1 n2 n3 n1; do
	for app in a b; do
		on n2 netctl migrate $app $node >"$TMP/$app" 2>&1 &
		mover[${#mover[@]}]=$!
	done
	for i in "${!mover[@]}"; do
		wait "${mover[i]}" || fail "migration failed: $(cat "$TMP/a" "$TMP/b")"
	done
	mover=()
	both_progress
done

step "failed migrations are rolled back"
on n2 sh -c 'printf "%s\n" "#!/bin/sh" "exit 1" >/etc/netssi/criu && chmod +x /etc/netssi/criu && echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf'
cluster netd n2 stop
cluster netd n2 start
wait_get n2 vips '.[0].nodes[] | select(.node == "n2") | .state' up
for app in a b; do
	assert_fails 1 on n1 netctl migrate $app n2
	both_progress
done
on n1 netctl migrate b n3
both_progress
on n1 netctl migrate a n3
both_progress

step "no claims or flows remain after both exit"
end_both
wait_get n1 ports '[.[] | select(.state == "connection")] | length' 0
wait_get n1 flows length 0
