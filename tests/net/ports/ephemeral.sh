#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that outgoing connections from the VIP use ephemeral ports from the node's leased blocks, and that
# replies reach that node.
. "${TEST_TOP:?}/tests/net/lib.sh"
need jq
THEIRS=8080,40000-40010
cluster_up
tmpdir
has_no_rule() { on "$1" ip "$2" rule | lacks 'proto 77'; }

reserved() { on "$1" sysctl -n net.ipv4.ip_local_reserved_ports; }
leased() { get "$1" ports ".[] | select(.state == \"leased\" and .node == \"$2\").ranges"; }
# count_ports RANGES LOW HIGH: print the number of ports in RANGES between LOW and HIGH.
count_ports()
{
	awk -F- -v low="$2" -v high="$3" 'BEGIN { RS = "," } {
		a = $1 < low ? low : $1 + 0
		b = $2 ? $2 + 0 : $1 + 0
		if (b > high) b = high
		if (b >= a) n += b - a + 1
	} END { print n + 0 }' <<<"$1"
}
has_leased() { [ -n "$(leased n1 "$1")" ]; }
# within PORT RANGES: succeed if PORT is in RANGES.
within() { awk -F- -v p="$1" 'BEGIN { RS = "," } p >= $1 && p <= ($2 ? $2 : $1) { f = 1 } END { exit !f }' <<<"$2"; }
inside() { count_ports "$(leased n1 "$1")" 45056 45631; }
leased_share() { [ "$(inside "$1")" -ge 64 ]; }

. "$TEST_TOP/tests/net/support/sources.sh"
# fill.py opens connections until connect() has failed for two seconds, then writes the count and the error
# to a file. On SIGUSR1, it closes the half of the connections with the highest ports.
cat >"$NETDIR/share/fill.py" <<'EOF'
import errno, signal, socket, struct, sys, time
held, why, since = [], 0, 0
while not since or time.monotonic() - since < float(sys.argv[3]):
    s = socket.socket()
    s.settimeout(5)
    try:
        s.connect((sys.argv[1], int(sys.argv[2])))
        held.append(s)
        since = 0
    except OSError as e:
        why = errno.errorcode.get(e.errno, str(e))
        since = since or time.monotonic()
        time.sleep(0.05)
open(sys.argv[4], 'w').write('%d %s\n' % (len(held), why))
def close_half(*_):
    ports = sorted(s.getsockname()[1] for s in held)
    for s in held:
        if s.getsockname()[1] > ports[len(ports) // 2]:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
            s.close()
signal.signal(signal.SIGUSR1, close_half)
while True:
    signal.pause()
EOF

step "each node leases blocks and reserves all others, in addition to the operator's reserved ports"
on n1 sysctl -qw net.ipv4.ip_local_reserved_ports=$THEIRS
cluster_vip
for n in n1 n2 n3; do
	wait_for "$n has source ports" 10 has_leased $n
done
wait_for "n1 uses its leased ports" 10 on n1 sh -c "[ \"\$(sysctl -n net.ipv4.ip_local_reserved_ports)\" != $THEIRS ]"
wait_for "n2 uses its leased ports" 10 sh -c "[ -n \"\$($CLUSTER exec n2 -- sysctl -n net.ipv4.ip_local_reserved_ports)\" ]"
wait_for "n3 uses its leased ports" 10 sh -c "[ -n \"\$($CLUSTER exec n3 -- sysctl -n net.ipv4.ip_local_reserved_ports)\" ]"
assert_eq "$(on n1 sysctl -n net.ipv4.ip_local_port_range | tr '\t' ' ')" "32768 60999" "the range"
within 40005 "$(reserved n1)" || fail "the operator's ports are not kept"
within 8080 "$(reserved n1)" || fail "the operator's ports are not kept"
ranges=$(leased n1 n1)
# Print the last port of the first range. That port is unlikely to be busy: connections get even ports
# first, and a closed connection keeps its port for a while.
last_of() { local r=${1%%,*}; echo "${r#*-}"; }
own=$(($(last_of "$ranges") - 1))
foreign=$(last_of "$(leased n1 n2)")
for n in n2 n3; do
	within "$own" "$(reserved $n)" || fail "$n may use a port of n1"
	within "$own" "$(leased n1 $n)" && fail "a port has two owners" || :
done
assert_eq "$(get n3 "ports :$own" '.[] | "\(.state) \(.node)"')" "leased n1"
on n2 netctl ports | has "^ephemeral ports of n1: "
assert_eq "$(get n2 sets '.[] | select(.set == "blocks").objects')" "$(get n1 sets '.[] | select(.set == "blocks").objects')"

step "an application uses the VIP as source address with every kind of socket"
on client sh -c 'exec python3 /share/who.py 5000 5001' &
on n2 ssi-run --detach --name who python3 /share/who.py 6000 6001
for port in 6000 6001/udp; do
	wait_get n1 "ports :$port" '.[0].node' n2
done
wait_for "the client's server listens" 10 on client sh -c "ss -tln | grep -q :5000 && ss -uln | grep -q :5001"
VIP6=fd77::100
calls_from_vip()
{
	local how from port vip=$VIP
	[ "${3#*:}" = "$3" ] || vip=$VIP6
	on "$1" ssi-run --name "$2" python3 /share/call.py "$3" "$4" "$5" >"$TMP/calls"
	while read -r how from port; do
		assert_eq "$from" $vip "$1 to $3: $how: from"
		within "$port" "$(leased n1 "$1")" || fail "$1: $how: port $port is not of $1"
	done <"$TMP/calls"
	assert_eq "$(wc -l <"$TMP/calls")" 5 "calls"
}
for n in n1 n2 n3; do
	calls_from_vip $n call 10.77.0.250 5000 5001
done

step "the same holds for connections to applications on any node"
calls_from_vip n1 inside $VIP 6000 6001
calls_from_vip n2 inside $VIP 6000 6001
calls_from_vip n3 inside 10.77.0.250 5000 5001

full || exit 0
step "the same holds for IPv6: to an external host, another node and the local node"
on n1 netctl vip add $VIP6/64 --publish-all
# Wait until the `who` server has claimed its port on the new VIP and the source routes are installed.
wait_get n1 "ports :6001/udp" '[.[].vip] | sort | join(" ")' "$VIP $VIP6"
leads6() { on "$1" ip -6 route get fd77::250 mark 0x68 | has "src $VIP6 "; }
for n in n1 n2 n3; do
	wait_for "$n uses the new VIP as source address" 10 leads6 $n
done
calls_from_vip n1 outside6 fd77::250 5000 5001
calls_from_vip n2 inside6 $VIP6 6000 6001
calls_from_vip n3 inside6 $VIP6 6000 6001
on n1 ssi-run --name plain6 --source node python3 /share/call.py fd77::250 5000 5001 >"$TMP/calls"
assert_eq "$(cut -d' ' -f2 "$TMP/calls" | sort -u)" fd77::1
on n1 ip -6 route get fe80::1 oif eth0 mark 0x68 | lacks "src $VIP6 " || fail "the VIP is the source address for link-local destinations"
on n1 netctl vip del $VIP6
for n in n1 n2 n3; do
	wait_for "$n has no IPv6 rule for the VIP" 5 has_no_rule $n -6
	wait_for "$n has no IPv6 route for the VIP" 5 on $n sh -c '! ip -6 route show table 7948 2>/dev/null | grep -q .'
done

step "--source node and programs outside ssi-run use the node's address"
on n1 ssi-run --name plain --source node python3 /share/call.py 10.77.0.250 5000 5001 >"$TMP/calls"
assert_eq "$(cut -d' ' -f2 "$TMP/calls" | sort -u)" 10.77.0.1
on n1 python3 /share/call.py 10.77.0.250 5000 5001 >"$TMP/calls"
assert_eq "$(cut -d' ' -f2 "$TMP/calls" | sort -u)" 10.77.0.1
assert_empty on n1 ss -Htn src $VIP dport = :7946
rc=0
on n1 ssi-run --source nowhere true 2>"$TMP/err" || rc=$?
assert_eq $rc 125
has "use vip or node" <"$TMP/err"

step "host sockets bound to a leased port are not reachable through the VIP"
on n1 nc -lk 0.0.0.0 "$own" >/dev/null &
on n1 socat "UDP-RECVFROM:$((own + 1)),fork" EXEC:cat &
wait_for "both servers listen" 5 on n1 sh -c "ss -tuln | grep -c ':$own \|:$((own + 1)) ' | grep -q 2"
assert_fails 1 on client nc -z -w 2 $VIP "$own"
assert_empty on client sh -c "echo x | nc -u -w 1 $VIP $((own + 1)) || [ \$? = 1 ]"

step "a server can listen on a port in its own node's block"
on n2 ssi-run --detach --name own nc -lk 0.0.0.0 "$foreign"
wait_get n1 "ports :$foreign" '[.[] | select(.state == "owned").node] | join(" ")' n2
wait_for "the server answers" 5 on client nc -z -w 2 $VIP "$foreign"
on n2 netctl signal own KILL
wait_get n1 "ports :$foreign" '.[] | .state' leased

step "a node leases more blocks at 50 % usage until 1/8 of the range is free, then EADDRNOTAVAIL and a warning follow"
assert_fails 1 on n1 netctl set source_block 40000
on n1 netctl set source_block 64
for n in n1 n2 n3; do
	on $n sysctl -qw net.ipv4.ip_local_port_range="45056 45631" # Nine blocks of 64 ports.
done
assert_fails 1 on n1 netctl set source_block 1024 2>"$TMP/err"
has "larger than this node's ephemeral port range, 45056 to 45631" <"$TMP/err"
for n in n1 n2 n3; do
	wait_for "$n leases a block in the new range" 20 leased_share $n
done
# A block stays leased as long as a connection uses it.
few_outside() { [ "$(count_ports "$(leased n2 n1)" 32768 60999)" -lt $(("$(count_ports "$ranges" 32768 60999)" / 2)) ]; }
wait_for "n1 releases the blocks outside the new range" 20 few_outside
# n1 may have held most of the new range by chance. It can return a block only while no connection uses it.
free_for_others() { [ $((576 - $(inside n1) - $(inside n2) - $(inside n3))) -ge 64 ]; }
wait_for "one block is free" 20 free_for_others
on n1 ssi-run --detach --name fill python3 /share/fill.py 10.77.0.250 5000 2 /share/filled
wait_for "the program gave up" 30 test -s "$NETDIR/share/filled"
read -r n why <"$NETDIR/share/filled"
assert_eq "$why" EADDRNOTAVAIL
had=$(inside n1)
[ "$had" -ge 128 ] || fail "n1 has $had source ports, less than its share"
[ "$n" -ge $((had - 20)) ] && [ "$n" -le "$had" ] || fail "$n connections with $had source ports"
free_for_others || fail "$had, $(inside n2) and $(inside n3) ports are leased: none are free"
wait_get n1 status '[.[0].problems[] | select(.problem | test("ephemeral ports are in use"))] | length' 1
get n1 status '.[0].problems[].problem'
assert_eq "$(get n2 status '[.[0].problems[] | select(.problem | test("ephemeral ports"))] | length')" 0

step "the blocks of a failed node are leased again"
cluster kill n3
wait_get n1 "ports --node n3" length 0
has_half() { [ "$(inside n1)" -ge 256 ]; }
wait_for "n1 leases its share of a two-node cluster" 10 has_half
cluster start n3
wait_for "n3 has some again" 20 has_leased n3
on n1 netctl signal fill USR1
wait_for "n1, which still has many connections, gives some back" 20 free_for_others

step "when another program overwrites the reserved ports, netd keeps the new entries and restores its own"
long=9090,$(seq -s, 10001 2 10801) # The list is too long for a short read of the sysctl.
on n2 sysctl -qw net.ipv4.ip_local_reserved_ports=$long
wait_for "the operator's and netd's reserved ports are both listed" 5 sh -c "$CLUSTER exec n2 -- sysctl -n net.ipv4.ip_local_reserved_ports | grep -q '^$long,45'"

step "reserved ports survive a netd restart, and cleanup restores the original list"
cluster netd n1 stop
# netd may have been releasing blocks until it stopped, so read the list again.
before=$(reserved n1)
# Skip ports outside ip_local_port_range, which are never assigned and need not be reserved.
for port in $(echo "$(leased n2 n2),$(leased n2 n3)" | tr ,- '  '); do
	[ "$port" -lt 45056 ] || [ "$port" -gt 45631 ] || within "$port" "$before" ||
		fail "without netd port $port, which is another node's, is open: $before"
done
cluster netd n1 start
wait_get n1 status '.[0].quorum' true 20
# netd reserves a block before releasing it, and lifts the reservation if the block turns out to be in use.
all_ours()
{
	local port
	kept=$(reserved n1)
	for port in $(on n1 ss -Htn src $VIP | awk '{ sub(/.*:/, "", $4); print $4 }'); do
		! within "$port" "$kept" || { echo "port $port is in use; before: $before, now: $kept, $(leased n1 n1)" >"$TMP/foreign"; return 1; }
	done
}
(wait_for "all ports in use are n1's" 10 all_ours) || fail "$(cat "$TMP/foreign")"
kept=$(reserved n1)
within 40005 "$kept" || fail "the operator's ports are not kept"
on n1 netctl signal fill KILL
cluster netd n1 kill
on n1 netd --cleanup | has "source ports"
assert_eq "$(reserved n1)" $THEIRS "after --cleanup"
on n1 ip rule | lacks 'proto 77' || fail "a rule is left"
on n2 netctl vip del $VIP
wait_for "n2 has the operator's list again" 5 sh -c "[ \"\$($CLUSTER exec n2 -- sysctl -n net.ipv4.ip_local_reserved_ports)\" = $long ]"
wait_for "no rule is left" 5 has_no_rule n2 -4
wait_get n2 sets '.[] | select(.set == "blocks").objects' 0
