#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a node of release 0.1 gets the current routing rules under traffic when it is upgraded release by
# release, and that sockets with either mark keep the VIP as their source.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release release-0.1
need_release release-0.2
cluster_up
cluster_vip
long_lease
on n1 netctl vip add $VIP6/64
tmpdir

# An unconnected socket relies on its mark for the source of each reply.
cat >"$NETDIR/share/mark.py" <<'END'
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
if len(sys.argv) == 2:
    s.bind(("", int(sys.argv[1])))
    while True:
        s.sendto(b"%x" % s.getsockopt(socket.SOL_SOCKET, socket.SO_MARK), s.recvfrom(9)[1])
s.settimeout(2)
s.connect((sys.argv[1], int(sys.argv[2])))
s.send(b"?")
print(s.recv(9).decode())
END
has_mark() { [ "$(on client python3 /share/mark.py $VIP "$1" 2>/dev/null)" = "$2" ]; }
marked() { wait_for "port $1 answers from the VIP with the mark $2" 20 has_mark "$@"; }

redis n2
on n1 ssi-run --detach --name old python3 /share/mark.py 7001
marked 7001 535349
wait_for "an answer" 20 answers
count_begin -i 2
on n1 count-client -k inside -i 2 $VIP >"$TMP/inside" 2>&1 &
inside=$!
wait_for "a program of n1 counts" 20 grep -q '^[0-9]' "$TMP/inside"

step "the nodes get the new rules while clients outside and on a node count"
for node in n1 n2 n3; do
	on $node ip rule | has '^100:.*lookup local'
	upgrade $node release-0.2
	for family in -4 -6; do
		assert_eq "$(on $node ip $family rule | cut -d: -f1 | uniq | head -n 2 | xargs)" "0 32764" "preferences"
	done
done
upgrade_to_previous release-0.2 n1 n2 n3
for node in n1 n2; do upgrade $node; done
on n1 pkill -TERM -x count-client
wait $inside || fail "the connection from n1 broke: $(tail -n 2 "$TMP/inside")"
count_end

step "sockets keep working across the versions"
marked 7001 535349
on n1 ssi-run --detach --name new python3 /share/mark.py 7002
marked 7002 68
on n1 netctl migrate new n3
marked 7002 68
on n1 netctl migrate new n2
marked 7002 68

step "the tests of the VIPs raise no alarm"
cluster segment timeout 120 tcpdump -qnc 4 -i br0 'proto 253' >/dev/null
wait_for "the cluster is healthy" 20 on n1 netctl status --check
assert_fails 1 grep 'clients cannot reach' "$NETDIR"/log/n?/netd.log
