#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 600
# Verifies where localhost leads with the default setting `streams auto`: to the server of an open connection,
# otherwise to the current node's, otherwise to the home node's.
. "${TEST_TOP:?}/tests/net/lib.sh"
NODES=2
! full || NODES=3
cluster_up
. "$TEST_TOP/tests/net/support/localhost.sh"
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir

ONLY=(5001 5001/udp /run/only/socket /run/only.sock) # served by n1
BOTH=(5002 /run/both/socket)                         # served by n1 and n2
HELD=(5003 /run/held/socket)                         # the same, with a connection that stays open
OWN=(5004 /run/own.sock)                             # served by the application
shown() { get n1 "apps $1" '.[0] | "\(.streams) \(.localhost | join(",")) \(.local_tcp)"'; }
noted() { jq -r --arg text "$1" '[.[0].notes[] | select(.reason | contains($text)).path | split(", ")[]] | sort | join(" ")' "$TMP/result"; }
migrate() { on n1 netctl migrate "$@" -j >"$TMP/result"; }
serve n1 "${ONLY[@]}" "${BOTH[@]}" "${HELD[@]}" 5002/udp
serve n2 "${BOTH[@]}" "${HELD[@]}" 5002/udp
probe app 7300 -- "${OWN[@]}"
assert_eq "$(ask hold "${HELD[@]}")" "n1 n1"

step "--dry-run names what will lead to another server, and nothing runs for the mode yet"
CHANGES="/run/both/socket /run/held/socket localhost:5002 localhost:5002/udp localhost:5003"
assert_eq "$(on n1 netctl set streams)" auto
migrate app n2 --dry-run
assert_eq "$(noted 'the server on n2 instead of the one on n1')" "$CHANGES"
assert_eq "$(shown app)" "auto n1 auto"
for node in n1 n2; do
	assert_fails 1 on $node pgrep -x ssi-streams
done

step "the application reaches its home node's servers only where its current node has none"
migrate app n2
assert_eq "$(noted 'the server on n2 instead of the one on n1')" "$CHANGES"
assert_eq "$(ask new "${ONLY[@]}")" "n1 n1 n1 n1"
assert_eq "$(ask new "${BOTH[@]}" 5002/udp)" "n2 n2 n2"
wait_get n1 "apps app" '.[0].localhost | join(",")' n2,n1 30
assert_eq "$(get n1 "explain app localhost:5002" '.[0] | "\(.node) \(.reason)"')" "n2 CURRENT_NODE"
assert_eq "$(get n1 "explain app localhost:5001" '.[0] | "\(.node) \(.reason)"')" "n1 AT_HOME"

step "programs on both nodes reach the application"
assert_eq "$(reach n1 "${OWN[@]}")" "app app"
assert_eq "$(reach n2 "${OWN[@]}")" "app app"

step "new connections go to the server of an open connection until that is closed"
assert_eq "$(ask hold "${HELD[@]}")" "n1 n1"
assert_eq "$(ask new "${HELD[@]}")" "n1 n1"
assert_eq "$(reach n2 "${HELD[@]}")" "n2 n2"
ask drop "${HELD[@]}"
assert_eq "$(ask new "${HELD[@]}")" "n2 n2"

step "the same holds on the home node, for a connection to another node's server"
assert_eq "$(ask hold "${BOTH[@]}")" "n2 n2"
wait_get n1 streams '[.[] | select(.peer_address == "/run/held/socket")] | length' 0 30
migrate app n1
assert_eq "$(noted 'the server on n1 instead of the one on n2')" "$CHANGES"
assert_eq "$(ask hold "${BOTH[@]}")" "n2 n2"
assert_eq "$(ask new "${BOTH[@]}" "${HELD[@]}")" "n2 n2 n1 n1"
full || exit 0

step "and on a third node, which has no such server"
migrate app n3
assert_eq "$(ask hold "${BOTH[@]}")" "n2 n2"
assert_eq "$(ask new "${BOTH[@]}" "${HELD[@]}")" "n2 n2 n1 n1"
ask drop "${BOTH[@]}"
assert_eq "$(ask new "${BOTH[@]}")" "n1 n1"

step "a server that starts on the current node takes over when no connection is open"
assert_eq "$(ask hold 5001 /run/only/socket /run/only.sock)" "n1 n1 n1"
serve n3 5001 /run/only/socket /run/only.sock
wait_for "the home node's servers" 30 gets "n1 n1 n1" 5001 /run/only/socket /run/only.sock
ask drop 5001 /run/only/socket /run/only.sock
assert_eq "$(ask new 5001 /run/only/socket /run/only.sock)" "n3 n3 n3"

step "the home node does not answer while that server restarts"
unserve n3 5001
assert_eq "$(ask new 5001 /run/only/socket /run/only.sock)" "- - -"

step "nor does it answer on the other address of localhost"
serve n1 5005/6
serve n3 5005
assert_eq "$(ask new 5005/6 5005)" "- n3"

step "a server can be moved by hand from the home node to the current node"
serve n1 /run/moved/socket
wait_for "the new server" 30 gets n1 /run/moved/socket
unserve n1 /run/moved/socket
wait_for "the proxy socket is closed" 30 gets - /run/moved/socket
serve n3 /run/moved/socket
wait_for "the moved server" 30 gets n3 /run/moved/socket

step "the application follows a server with the same home, also after they have shared a node"
DB=(5006 5006/udp /run/db/socket)
on n1 ssi-run --detach --name db --local-tcp plain python3 /share/localhost.py serve db "${DB[@]}"
wait_for "the server" 30 gets "db db db" "${DB[@]}"
assert_eq "$(shown db)" "auto n1 plain"
for node in n3 n2 n1 n2; do
	migrate db $node
	wait_for "the server on $node" 30 gets "db db db" "${DB[@]}"
done
assert_eq "$(ask hold 5006)" db
for node in n3 n1 n2; do
	migrate db $node
	assert_eq "$(ask new 5006)" db "with an idle connection, on $node"
done
ask drop 5006

step "the home node can reuse the ports of a server that has left"
serve n1 5006/udp 5006
on n1 netctl signal db KILL

step "the result names the servers that become unreachable"
migrate app n2
assert_eq "$(noted 'no longer reach the server on n3')" /run/moved/socket

step "a restart after failed health checks keeps the home node"
on n1 ssi-run --detach --name sick --health '! test -e /share/sick' --health-interval 1 --health-failures 1 \
	sh -c 'rm -f /share/sick; exec sleep 1000'
migrate sick n2
wait_get n1 "apps sick" '.[0] | "\(.node) \(.state)"' "n2 running"
touch "$NETDIR/share/sick"
wait_get n1 "apps sick" '.[0] | "\(.origin) \(.state)"' "n2 running" 60
assert_eq "$(shown sick)" "auto n2,n1 auto"

step "a connected datagram socket is reconnected if the target has its own server, and relayed otherwise"
migrate app n1
serve n1 /run/only.dgram /run/both.dgram
serve n2 /run/both.dgram
assert_eq "$(ask hold /run/only.dgram /run/both.dgram 5001/udp 5002/udp)" "n1 n1 n1 n1"
migrate app n2
assert_match "$(noted 'the server on n2 instead of the one on n1')" /run/both.dgram
assert_eq "$(ask hold /run/only.dgram /run/both.dgram 5001/udp 5002/udp)" "n1 n2 n1 n2"

step "with --home, an application uses only that node's localhost"
on n1 netctl signal app KILL
wait "${CONTROL_PID-}" 2>/dev/null || :
probe strict 7301 --home n1
migrate strict n2
assert_empty noted 'new connections'
assert_eq "$(ask new "${BOTH[@]}")" "n1 n1"
assert_eq "$(shown strict)" "follow n1 auto"
on n1 netctl signal strict KILL
wait "${CONTROL_PID-}" 2>/dev/null || :

step "the cluster setting selects the mode"
assert_fails 2 on n1 netctl set streams sometimes 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'must be auto, follow or stay'
probe plain 7302
on n1 netctl set streams stay
on n1 netctl export | has 'set streams stay'
wait_get n2 "set streams" '.[0].value' stay
assert_eq "$(ask hold 5001)" n1
assert_fails 1 on n1 netctl migrate plain n2 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'outside the application.*netctl set streams auto'
ask drop 5001
migrate plain n2
assert_eq "$(ask new 5001 5002)" "- n2"
assert_eq "$(shown plain)" "stay n2 auto"
migrate plain n1
on n1 netctl set streams follow
wait_get n2 "set streams" '.[0].value' follow
migrate plain n2
assert_eq "$(ask new 5001 5002)" "n1 n1"
migrate plain n1

step "netd.conf overrides the cluster setting"
on n1 netctl set streams auto
on n3 sh -c 'echo "streams = stay" >>/etc/netssi/netd.conf'
cluster netd n3 stop
cluster netd n3 start
wait_get n3 nodes 'map(select(.state == "up")) | length' 3 30
assert_eq "$(ask hold 5002)" n1
assert_fails 1 on n1 netctl migrate plain n3 --dry-run
ask drop 5002
migrate plain n3
assert_eq "$(ask new 5002)" -

step "netd --cleanup stops ssi-streams"
on n2 ip link show ssi-lo0 >/dev/null
on n1 netctl signal sick KILL
wait_get n2 apps 'map(select(.node == "n2")) | length' 0 30
cluster netd n2 stop
on n2 netd --cleanup | has 'ssi-streams'
assert_fails 1 on n2 ip link show ssi-lo0
