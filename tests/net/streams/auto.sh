#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 600
# Verifies where localhost leads with the default setting `streams auto`: to the home's servers, except for the
# per-node services.
. "${TEST_TOP:?}/tests/net/lib.sh"
NODES=2
! full || NODES=3
cluster_up
. "$TEST_TOP/tests/net/support/localhost.sh"
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir

ONLY=(5001 5001/udp /run/only/socket /run/only.sock 514) # served by n1
BOTH=(5002 5002/udp /run/both/socket)                    # served by n1 and n2
PER_NODE=(25 8126/udp 53 53/udp)                         # the same
OWN=(5004 127.0.0.2:5005 /run/own.sock)                  # served by the application
shown() { get n1 "apps $1" '.[0] | "\(.streams) \(.localhost | join(",")) \(.local_tcp)"'; }
explains() { assert_eq "$(get n2 "explain $1 $2" '.[0] | [.node, .app, .reason] | map(select(. != "")) | join(" ")')" "$3" "$1 to $2"; }
migrate() { on n1 netctl migrate "$@" -j >"$TMP/result"; }
serve n1 "${ONLY[@]}" "${BOTH[@]}" "${PER_NODE[@]}"
serve n2 "${BOTH[@]}" "${PER_NODE[@]}" 5003
probe app 7300 --per-node 25,8126/udp -- "${OWN[@]}"
on n1 ssi-run --detach --name twin python3 /share/localhost.py serve twin 127.0.0.3:5005 5004/6
wait_for "the second application" 30 gets "twin twin" 127.0.0.3:5005 5004/6

step "nothing runs for the mode before a migration"
assert_eq "$(on n1 netctl set streams)" auto
migrate app n2 --dry-run
assert_eq "$(shown app)" "auto n1 auto"
for node in n1 n2; do
	assert_fails 1 on $node pgrep -x ssi-streams
done

step "a migrated application reaches its home's servers, except for the per-node services that its node has"
migrate app n2
assert_eq "$(ask new "${ONLY[@]}")" "n1 n1 n1 n1 n1"
assert_eq "$(ask new "${BOTH[@]}" 5003)" "n1 n1 n1 -"
assert_eq "$(ask new "${PER_NODE[@]}")" "n2 n2 n2 n2"
assert_eq "$(shown app)" "auto n1 auto"

step "a series of connections needs few queries to netd"
on n2 sh -c 'echo $$ >/run/strace.pid; exec strace -p "$(pgrep -o -x ssi-streams)" -e trace=sendmsg,sendto,write -s 200' >"$TMP/calls" 2>&1 &
wait_for "strace attaches" 30 grep -q attached "$TMP/calls"
mapfile -t series < <(yes 5001 | head -n 60)
assert_eq "$(ask new "${series[@]}" 5003)" "${series[*]/5001/n1} -"
on n2 kill "$(on n2 cat /run/strace.pid)"
wait $! || :
queries=$(grep -c stream-port "$TMP/calls")
((queries > 0 && queries < 30)) || fail "$queries queries for 60 connections"

step "only the programs of its home reach it, and each loopback address leads to its own server"
assert_eq "$(reach n1 "${OWN[@]}" 127.0.0.3:5005 5005 5004/6)" "app app app twin - twin"
assert_eq "$(ask new 127.0.0.2:5005 127.0.0.3:5005 5004 5004/6)" "app twin app twin"
assert_eq "$(reach n2 5004)" -

step "explain agrees"
explains app localhost:5002 "n1 AT_HOME"
explains app localhost:5002/udp "n1 AT_HOME"
explains app '[::1]:5002' NOBODY
explains app localhost:5003 NOBODY
explains app localhost:25 "n2 OWN_SERVICE"
explains app localhost:514 "n1 AT_HOME"
explains app 127.0.0.3:5005 "n1 twin SAME_HOME"
explains n1 127.0.0.2:5005 "n2 app SAME_HOME"
explains n2 localhost:5004 NOBODY
explains app /run/both/socket "n1 AT_HOME"
explains app /run/none NOBODY
explains app /run/only/..//both/./socket "n1 AT_HOME"
explains app @none NOBODY
on n1 mkfifo /run/explained
explains app /run/explained "n1 AT_HOME"
assert_command 2 'relative to an unknown directory' n1 netctl explain app own.sock
assert_fails 125 on n1 ssi-run --per-node 25,mail true
full || exit 0

step "the application follows a server with the same home, also after they have shared a node"
DB=(5006 5006/udp /run/db/socket)
on n1 ssi-run --detach --name db --local-tcp plain python3 /share/localhost.py serve db "${DB[@]}"
wait_for "the server" 30 gets "db db db" "${DB[@]}"
assert_eq "$(shown db)" "auto n1 plain"
for node in n3 n2 n1 n2; do
	migrate db $node
	wait_for "the server on $node" 30 gets "db db db" "${DB[@]}"
done

step "the home node can reuse the ports of a server that has left"
serve n1 5006/udp 5006
on n1 netctl signal db KILL

step "connected datagram sockets keep their servers"
migrate app n1
serve n1 /run/both.dgram
serve n2 /run/both.dgram
assert_eq "$(ask hold /run/both.dgram 5002/udp)" "n1 n1"
migrate app n2
assert_eq "$(ask hold /run/both.dgram 5002/udp)" "n1 n1"
on n1 netctl signal app KILL
wait "${CONTROL_PID-}" 2>/dev/null || :

step "after a restart on another node, the first connection already reaches the home's server"
on n1 ssi-run --detach --name sick --health '! test -e /share/sick' --health-interval 1 --health-failures 1 --per-node 25 \
	sh -c 'rm -f /share/sick; python3 /share/localhost.py reach 5002 25 >>/share/reached; exec sleep 1000'
wait_for "the first start" 30 grep -sx 'n1 n1' "$NETDIR/share/reached"
migrate sick n2
touch "$NETDIR/share/sick"
wait_for "the second start" 60 grep -x 'n1 n2' "$NETDIR/share/reached"
assert_eq "$(shown sick)" "auto n1 auto"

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
