#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that a lease of ephemeral ports does not block servers. A server on any node can listen on an
# unused port that another node has leased, and such a port can be pinned. A port used by an outgoing
# connection is refused, and that connection continues. A port that is bound but not yet used migrates with
# its program.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
VIP_MODE=shared cluster_vip
tmpdir

leased() { get n1 ports ".[] | select(.state == \"leased\" and .node == \"$1\").ranges"; }
has_leased() { [ -n "$(leased "$1")" ]; }
# Print the first port of the leased ranges. The kernel starts at the beginning of a block when it assigns
# ports to outgoing connections.
first_of() { local r=${1%%,*}; echo "${r%-*}"; }
kept_from() { on "$1" sysctl -n net.ipv4.ip_local_reserved_ports | tr , '\n' | awk -F- -v p="$2" 'p >= $1 && p <= ($2 ? $2 : $1) { f = 1 } END { exit !f }'; }
given_back() { ! kept_from n2 "$1"; }
for n in n1 n2 n3; do
	wait_for "$n has source ports" 20 has_leased $n
done
port=$(first_of "$(leased n2)")
wait_for "n2 uses $port" 10 given_back "$port"

step "servers listen on ports in a block leased by another node"
answers() { on client curl -s -o /dev/null "http://$VIP:$1/"; }
echoes() { [ "$(on client sh -c "echo here | nc -u -W 1 -w 2 $VIP $1")" = here ]; }
on n1 ssi-run --detach --name web python3 -m http.server "$port"
on n3 ssi-run --detach --name echo socat "udp-recvfrom:$((port + 1)),fork" exec:cat
wait_for "an answer from the TCP server" 10 answers "$port"
wait_for "an answer from the UDP server" 10 echoes $((port + 1))
kept_from n2 "$port" || fail "n2 still uses port $port as an ephemeral port"

step "ports, explain and trace show the owner of the port"
explained() { get n3 "explain 10.77.0.250 $VIP:$port" ".[0] | $1"; }
assert_eq "$(get n2 "ports :$port" '[.[] | "\(.state) \(.node)"] | join(", ")')" "owned n1"
assert_eq "$(explained '"\(.node) \(.reason) \(.owner) \(.state)"')" "n1 OWNED n1 owned"
assert_eq "$(explained '.checks[] | select(.what == "listener").ok')" true
on n3 netctl trace 10.77.0.250 "$VIP:$port" -j --seconds 60 >"$TMP/trace" 2>/dev/null &
traced() { answers "$port" && jq -se "any(.[]; $1)" "$TMP/trace" >/dev/null 2>&1; }
wait_for "n1 accepts the packets" 15 traced '.node == "n1" and .verdict == "ACCEPT" and .reason == "OWNED"'
wait_for "n2 drops the packets for n1" 15 traced '.node == "n2" and .verdict == "DROP" and .reason == "REMOTE" and .for == "n1"'
on n1 netctl signal web KILL
wait_get n3 "ports :$port" '.[] | "\(.state) \(.node)"' "leased n2"
wait_for "n2 uses $port again" 10 given_back "$port"
assert_eq "$(explained '"\(.owner) \(.state)"')" "n2 leased"
assert_eq "$(explained '.checks[] | select(.what == "listener") | "\(.ok) \(.remedy)"')" \
	"false start the server with ssi-run on any node, or see \`netctl port add\`"
on n3 netctl explain 10.77.0.250 "$VIP:$port" | has "ephemeral port that n2 uses for outgoing connections; no server listens on it"

step "a range of leased ports is pinned for a server that runs outside ssi-run"
pins=$((port + 10))
on n3 nc -lk 0.0.0.0 $((pins + 1)) >/dev/null &
on n1 netctl port add ":$pins-$((pins + 2))" node n3
assert_eq "$(get n2 ports "[.[] | select(.state == \"pinned\") | \"\(.port - $pins)@\(.node)\"] | join(\" \")")" "0@n3 1@n3 2@n3"
wait_for "the server answers" 10 on client nc -z -w 2 $VIP $((pins + 1))
kept_from n2 $((pins + 2)) || fail "n2 still uses a pinned port as an ephemeral port"
on n1 netctl port del ":$pins-$((pins + 2))"
wait_for "n2 uses the unpinned ports again" 20 given_back $((pins + 1))

step "a port used by an outgoing connection cannot be claimed or pinned"
cat >"$NETDIR/share/caller" <<'END'
import socket, sys, time
s = socket.socket()
s.bind(("", int(sys.argv[1])))
s.connect(("10.77.0.250", 5000))
while True:
    s.send(b"still here\n")
    time.sleep(0.1)
END
used=$((port + 2))
on client sh -c "exec nc -l 5000" >"$TMP/heard" &
wait_for "the client's server" 10 on client sh -c "ss -tln | grep -q :5000"
on n2 ssi-run --detach --name caller python3 /share/caller $used
wait_for "the program connects" 10 has still <"$TMP/heard"
on n1 ssi-run --detach --name thief nc -lk 0.0.0.0 $used || : # The program may already have exited.
refused_here() { grep -q "port $used .* n2" "$NETDIR/log/n1/netd.log"; }
wait_for "n1 refuses it" 10 refused_here
assert_eq "$(get n3 "ports :$used" '.[] | "\(.state) \(.node)"')" "leased n2"
assert_fails 1 on n1 netctl port add ":$used-$((used + 2))" node n3 2>"$TMP/err"
has "port $used is in use by an outgoing connection on node n2" <"$TMP/err"
assert_eq "$(get n3 ports '[.[] | select(.state == "pinned")] | length')" 0 "pinned ports"
wait_for "n2 uses the rest" 10 given_back $((used + 1))
assert_eq "$(get n3 "explain 10.77.0.250:5000 $VIP:$used" '.[0].checks[] | select(.what == "listener").ok')" true
size=$(stat -c %s "$TMP/heard")
makes_progress() { [ "$(stat -c %s "$TMP/heard")" -gt "$size" ]; }
wait_for "the outgoing connection continues" 10 makes_progress

step "a program binds an ephemeral port, migrates, and then listens on that port"
cat >"$NETDIR/share/later" <<'END'
import signal, socket
s = socket.socket()
s.bind(("", 0))
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
with open("/share/port", "w") as f:
    f.write("%d\n" % s.getsockname()[1])
signal.sigwait([signal.SIGUSR1])
s.listen()
while True:
    c = s.accept()[0]
    c.send(b"%d" % s.getsockname()[1])
    c.close()
END
on n1 ssi-run --detach --name later python3 /share/later
wait_for "the program reports its port" 10 test -s "$NETDIR/share/port"
later=$(cat "$NETDIR/share/port")
for n in n2 n3; do
	on n1 netctl migrate later $n
	assert_eq "$(get n1 "ports :$later" '[.[] | select(.app == "later").node] | join(" ")')" $n "whose port $later is"
done
on n1 netctl signal later USR1
listens() { [ "$(on client nc -w 2 $VIP "$later" </dev/null)" = "$later" ]; }
wait_for "the server listens on port $later" 10 listens
