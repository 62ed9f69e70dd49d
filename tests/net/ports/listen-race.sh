#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that when two nodes listen on the same port simultaneously, exactly one gets the port and the
# other program ends.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease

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

step "a program that has bound a port before another node took it fails with the reason"
on n1 ssi-run --name late python3 -Sc 'import os, socket, time
s = socket.socket()
s.bind(("", 7100))
open("/share/bound", "w").close()
while not os.path.exists("/share/taken"):
    time.sleep(0.01)
s.listen()
time.sleep(1000)' 2>"$NETDIR/share/late" &
late=$!
wait_for "the bind" 10 test -e "$NETDIR/share/bound"
on n3 ssi-run --detach --name early nc -lk 7100
wait_get n1 "ports :7100" '.[0].node' n3
touch "$NETDIR/share/taken"
wait_for "the program to end" 10 app_is_gone late
assert_fails 125 wait $late
has 'error: address in use: TCP port 7100 belongs to early on node n3' <"$NETDIR/share/late"

# Such a program exits before the log entry that publishes its PID is applied.
step "a program that exits immediately leaves no application record"
for i in {1..30}; do
	assert on n1 ssi-run --name "brief-$i" true
done
none_left() { [ "$(get n2 apps '[.[] | select(.app | startswith("brief-"))] | length')" = 0 ]; }
wait_for "no application to be left" 5 none_left
