#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that the ephemeral ports of a failed node are leased again, except for those of connections that
# migrated before the failure.
#
# n3 leases 45184-45247. The application `out` connects from port P in that range and migrates to n1. After
# n3 fails, n2 leases the range but must not use P.
. "${TEST_TOP:?}/tests/net/lib.sh"
RANGE=45184-45247
cluster_up
tmpdir

leased() { get n1 ports ".[] | select(.state == \"leased\" and .node == \"$1\").ranges"; }
leases() { [[ ,$(leased "$1"), = *,$2,* ]]; }
in_use() { on "$1" ss -Htn state established src $VIP dport = :6379 | awk '{ sub(/.*:/, "", $3); print $3 }'; }
one_in_use() { [[ $(in_use "$1") =~ ^45[0-9]+$ ]]; }
port_range() { on "$1" sysctl -qw net.ipv4.ip_local_port_range="$2"; }
# Print the ports in RANGE that are reserved on node $1, one per line.
kept() { on "$1" sysctl -n net.ipv4.ip_local_reserved_ports | tr , '\n' | awk -F- '{ for (p = $1; p <= ($2 ? $2 : $1); p++) if (p >= 45184 && p <= 45247) print p }'; }
kept_is() { [ "$(kept "$1")" = "$2" ]; }
counted() { on n1 netctl logs out --lines 1 | cut -d, -f1; }
counts_beyond() { local now; now=$(counted); [[ $now =~ ^[0-9]+$ ]] && [ "$now" -gt "$1" ]; }

# fill.py opens connections until connect() fails, then prints the count, the error and the ports used.
cat >"$NETDIR/share/fill.py" <<'EOF'
import errno, socket, sys
held = []
try:
    while True:
        held.append(socket.create_connection((sys.argv[1], int(sys.argv[2]))))
except OSError as e:
    print(len(held), errno.errorcode.get(e.errno, str(e)), *sorted(s.getsockname()[1] for s in held))
EOF

step "each node leases its own block"
port_range n1 "45120 45183"
port_range n2 "45056 45119"
port_range n3 "${RANGE/-/ }"
cluster_form
on n1 netctl set source_block 64
on n1 netctl vip add $VIP/24
for lease in n1:45120-45183 n2:45056-45119 n3:$RANGE; do
	wait_for "${lease%:*} leases ${lease#*:}" 20 leases "${lease%:*}" "${lease#*:}"
done
wait_for "n3 uses its ports" 20 kept_is n3 ""

step "a connection migrates from n3 to n1, and n3 fails"
on client redis-server --port 6379 --protected-mode no --save '' --daemonize yes >/dev/null
wait_for "the server outside answers" 5 on client redis-cli ping
on n3 ssi-run --detach --name out count-client -i 20 -t 900 10.77.0.250
wait_for "the client is connected" 20 one_in_use n3
port=$(in_use n3)
[ "$port" -ge 45184 ] && [ "$port" -le 45247 ] || fail "unexpected source port $port"
on n1 netctl migrate out n1
wait_get n2 "ports :$port" '[.[] | select(.state == "connection").node] | join(" ")' n1
cluster kill n3
wait_get n1 'ports --node n3' length 0 20
was=$(counted)
wait_for "the client makes progress" 10 counts_beyond $((was + 3))

step "n2 leases the block but does not use the migrated connection's port"
port_range n2 "${RANGE/-/ }"
wait_for "n2 leases $RANGE" 20 leases n2 $RANGE
wait_for "n2 reserves only port $port" 20 kept_is n2 "$port"
on n2 ssi-run --name fill python3 /share/fill.py 10.77.0.250 6379 >"$TMP/filled"
read -r n why ports <"$TMP/filled"
assert_eq "$n $why" "63 EADDRNOTAVAIL"
[[ " $ports " != *" $port "* ]] || fail "$port was given out again"
was=$(counted)
wait_for "the migrated connection makes progress" 10 counts_beyond $((was + 3))

step "the port becomes available when the connection closes"
on n2 netctl signal out TERM
logged() { on n1 sh -c "cat /run/netssi/log/out.log" | has '^summary .*resets=0 reconnects=0 wrong=0'; }
wait_for "the client reports no errors" 5 logged
wait_for "n2 may use its port" 20 kept_is n2 ""
