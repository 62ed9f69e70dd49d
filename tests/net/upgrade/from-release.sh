#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies a rolling upgrade from the previous release under load, as described in docs/how-to/operate.md. That release has
# started the applications. At each stage, the mixed cluster must handle port claims, services, migrations in every
# direction, relayed connections, shadows and checkpoints, and no client may see more than a delay.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release released
cluster_up
cluster_vip
long_lease
tmpdir
NODES='n1 n2 n3'

# The server answers each TCP or UDP request with the next value of a counter. The client keeps one TCP
# connection open throughout.
cat >"$NETDIR/share/numbers" <<'END'
import select, socket, sys
port = int(sys.argv[1])
tcp = socket.create_server(("", port))
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind(("", port))
clients, n = [], 0
while True:
    for s in select.select([tcp, udp] + clients, [], [])[0]:
        if s is tcp:
            clients.append(s.accept()[0])
            continue
        data, at = s.recvfrom(100)
        if s is not udp and not data:
            clients.remove(s)
            s.close()
            continue
        n += 1
        s.sendto(b"%d\n.\n" % n, at) if s is udp else s.sendall(b"%d\n.\n" % n)
END
datagram() { on client python3 -c 'import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.settimeout(20)
s.connect((sys.argv[1], int(sys.argv[2])))
s.send(b"?")
print(s.recv(100).decode().split()[0])' $VIP "$1"; }
n=0
counts() { n=$((n + 1)); assert_eq "$(ask '?')" $n "its number by TCP"; n=$((n + 1)); assert_eq "$(datagram 7500)" $n "its number by UDP"; }

# This application stays connected to a server on the localhost of n1. relays.sh covers UNIX sockets.
cat >"$NETDIR/share/chat" <<'END'
import itertools, os, socket, time
stream = socket.create_connection(("127.0.0.1", 5432)).makefile("rwb")
for n in itertools.count():
    stream.write(b"%d\n" % n)
    stream.flush()
    assert stream.readline() == b"%d\n" % n
    if os.path.exists("/share/look"):
        os.remove("/share/look")
    time.sleep(0.01)
END
chats() { touch "$NETDIR/share/look" && wait_for "the relayed connection carries data" 10 test ! -e "$NETDIR/share/look"; }
on n1 setsid -f socat TCP-LISTEN:5432,bind=127.0.0.1 PIPE &>/dev/null </dev/null
wait_for "the server listens" 5 on n1 sh -c 'ss -Htl "sport = :5432" | grep -q .'
on n1 ssi-run --detach --name chat python3 /share/chat
chats
on n1 netctl migrate chat n3

on n1 netctl service add redis-server --node n1 --shadow 2s -- redis-server --protected-mode no --save ''
wait_for "an answer" 5 answers
count_begin -i 2 -c 5
on n2 ssi-run --detach --name numbers python3 /share/numbers 7500
for node in $NODES; do
	wait_get "$node" "ports --app numbers" length 2
done
talk_to numbers 7500
counts

# ---- Checks that run at each stage. ----
alike()
{
	local first
	first=$(get n1 "$1" "$2") && [ -n "$first" ] && same_value n2 "$1" "$2" "$first" && same_value n3 "$1" "$2" "$first"
}
same_everywhere() { wait_for "netctl $1 to say the same on all nodes" 20 alike "$@"; }
all_agree()
{
	local node
	for node in $NODES; do
		wait_for "$node is healthy" 20 on "$node" netctl status --check
	done
	same_everywhere nodes '[.[] | "\(.node) \(.state) \(.role) \(.epoch)"] | sort | join(", ")'
	same_everywhere vips '[.[] | "\(.addr) \(.nodes | map("\(.node) \(.state)") | sort)"] | sort | join(", ")'
	same_everywhere ports '[.[] | "\(.port) \(.proto) \(.node) \(.app) \(.state) \(.epoch)"] | sort | join(", ")'
	same_everywhere apps '[.[] | "\(.app) \(.node) \(.state) \(.pid)"] | sort | join(", ")'
}

claims()
{
	local node other
	for node in $NODES; do
		on "$node" ssi-run --detach --name here socat TCP-LISTEN:7510,fork,reuseaddr "SYSTEM:read request; hostname"
		for other in $NODES; do
			wait_get "$other" "ports :7510" '.[0].node' "$node"
		done
		assert_eq "$(on client nc -w 20 $VIP 7510 <<<request)" "$node"
		other=n1
		[ "$node" != n1 ] || other=n3
		assert_fails 1 on "$other" ssi-run --name there socat TCP-LISTEN:7510 - 2>"$TMP/err"
		assert_match "$(cat "$TMP/err")" 'Address already in use'
		on "$other" netctl signal here KILL
		wait_get "$other" "ports :7510" length 0
	done
}

# Migrate the applications in both directions between every pair of nodes. The service gets a shadow after each migration.
moves()
{
	local node app
	for app in numbers chat redis-server; do
		node=$(get n1 apps ".[] | select(.app == \"$app\").node")
		for node in $(case $node in n1) echo n2 n3 n1 n3 n2 n1 ;; n2) echo n3 n1 n2 n1 n3 n2 ;; n3) echo n1 n2 n3 n2 n1 n3 ;; esac); do
			on n1 netctl migrate $app "$node"
			counts
			chats
			[ $app != redis-server ] || shadow_usable "$node" $app
		done
	done
}

# Checkpoint on each node in turn and restore on the next.
checkpoints()
{
	local from to
	for from in $NODES; do
		to=n$((${from#n} % 3 + 1))
		rm -rf "$NETDIR/share/kept"
		mkdir -m 700 "$NETDIR/share/kept"
		on "$from" ssi-run --detach --name kept python3 /share/numbers 7520
		wait_get "$from" "ports --app kept" length 2
		assert_eq "$(datagram 7520)" 1
		on "$from" netctl checkpoint kept /share/kept
		on "$to" netctl restore /share/kept
		wait_get "$from" "ports --app kept" length 2
		assert_eq "$(datagram 7520)" 2 "the counter after a checkpoint on $from and a restore on $to"
		on "$to" netctl signal kept KILL
		wait_get "$from" apps '[.[] | select(.app == "kept")] | length' 0
	done
}

# Each node declares a service that starts on the next one, and that the remaining node deletes.
services()
{
	local from to
	for from in $NODES; do
		to=n$((${from#n} % 3 + 1))
		on "$from" netctl service add idle --node "$to" -- sleep 1d
		wait_get "$from" 'apps idle' '.[0] | "\(.node) \(.state)"' "$to running"
		on "n$((${to#n} % 3 + 1))" netctl service del idle
		wait_get "$to" apps '[.[] | select(.app == "idle")] | length' 0
	done
}

stage()
{
	step "$1"
	all_agree
	claims
	moves
	checkpoints
	services
	all_agree
}

on n1 ssi-run --detach --name before python3 /share/numbers 7530
wait_get n1 "ports --app before" length 2
mkdir -m 700 "$NETDIR/share/before"
on n1 netctl checkpoint before /share/before
on n1 netctl service add lasting --node n2 --env KEPT=yes -- sleep 1d
lasting=$(get n1 'apps lasting' '.[0].pid')
shadow_usable n1 redis-server

for node in n3 n1 n2; do
	on n1 netctl migrate chat n1 # a node of release 0.6 must not relay during its upgrade
	upgrade $node
	on n1 netctl migrate chat n3
	stage "$node is upgraded"
done

step "a service has kept its process, and starts again from the stored definition"
assert_eq "$(get n1 'apps lasting' '.[0] | "\(.node) \(.pid)"')" "n2 $lasting"
on n1 netctl service restart lasting
wait_get n1 'apps lasting' ".[0] | .state == \"running\" and .pid != $lasting" true
assert_eq "$(on "$(app_node n1 lasting)" sh -c 'grep -az ^KEPT= /proc/$(pgrep -xf "sleep 1d")/environ | tr -d "\0"')" KEPT=yes

step "new applications get the new ssi-init"
assert_eq "$(on n1 ssi-run --pre 'echo before' true)" before

step "the released version's checkpoint and Raft log remain usable"
on n1 netctl set lease_ms 20000 # on a busy machine, a netd restart may outlast the default lease
on n2 netctl restore /share/before
wait_get n1 "ports --app before" length 2
assert_eq "$(datagram 7530)" 1
for node in $NODES; do
	cluster netd "$node" kill
	cluster netd "$node" start
	wait_get "$node" status '.[0].state' up 20
done
all_agree
chats
count_end

step "the service resumes from its shadow"
on n1 netctl migrate redis-server n3
assert_eq "$(cli SET key kept)" OK
shadow_current n1 redis-server
on n1 netctl set lease_ms 4000
cluster kill n3
wait_get n1 'history redis-server' 'map(select(.event == "failover"))[-1].detail // "" | test("resumed from")' true 30
assert_eq "$(cli GET key)" kept
