#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# Verifies that the kernel tunnels a localhost connection over ESP after the client migrates away from its
# server. If ESP is blocked, traffic must fall back to ssi-streams transparently. `netd --cleanup` must
# remove all tunnel state.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 2
share=$VMDIR/share
at_exit "rm -rf '$share/talk'"
cluster_vip 2

# `talk/program NAME ADDRESS PORT` sends numbered messages and verifies each echo. The message size varies
# while `talk/large` exists.
mkdir -p "$share/talk"
cat >"$share/talk/serve" <<'END'
import socket, sys
address = sys.argv[1]
s = socket.create_server((address, int(sys.argv[2])), family=socket.AF_INET6 if ":" in address else socket.AF_INET)
c, _ = s.accept()
while d := c.recv(1 << 20): c.sendall(d)
END
cat >"$share/talk/program" <<'END'
import os, socket, sys
name = "/share/talk/" + sys.argv[1]
c = socket.create_connection((sys.argv[2], int(sys.argv[3])))
n = 0
while True:
    n += 1
    word = b"%08d" % n * (n * 977 % 9000 if os.path.exists("/share/talk/large") else 8)
    c.sendall(word)
    back = b""
    while len(back) < len(word): back += c.recv(1 << 20) or exit("unexpected EOF")
    assert back == word, n
    if n % 16 == 0:
        with open(name + ".new", "w") as f: print(n, file=f)
        os.rename(name + ".new", name + ".count")
END
count() { cat "$share/talk/$1.count" 2>/dev/null || echo 0; }
is_beyond() { [ "$(count "$1")" -gt "$2" ]; }
wait_for_progress() { wait_for "$1 makes progress" 30 is_beyond "$1" $(($(count "$1") + ${2:-100})); }
# sent NODE INTERFACE: prints the number of transmitted packets.
sent() { on "$1" sh -c "cat /sys/class/net/$2*/statistics/tx_packets"; }
carried_by() { wait_get n1 "streams $1" '.[0].way' "$2" 60; }
listens() { on n1 ss -Hltn | has ":$1 "; }
start() # NAME ADDRESS PORT
{
	# Restrict the server to localhost, like a hardened service. The restriction must not affect the
	# tunnelled packets.
	on n1 systemd-run -q -p IPAddressDeny=any -p IPAddressAllow=localhost python3 /share/talk/serve "$2" "$3"
	wait_for "the server" 20 listens "$3"
	on n1 ssi-run --detach --name "$1" python3 /share/talk/program "$@"
	wait_for_progress "$1"
	on n1 netctl migrate "$1" n2
	carried_by "$1" kernel
}

step "small packets are tunnelled by the kernel, not by ssi-streams"
past() # NAME
{
	local n esp lo
	for n in n1 n2; do
		esp=$(sent $n ssi-esp) lo=$(sent $n ssi-lo)
		wait_for_progress "$1" 300
		esp=$(($(sent $n ssi-esp) - esp)) lo=$(($(sent $n ssi-lo) - lo))
		[ $esp -ge 200 ] && [ $((lo * 10)) -lt $esp ] || fail "$n: $esp packets by the kernel, $lo by ssi-streams"
	done
}
start six ::1 7001
past six
on n1 netctl signal six KILL
start four 127.0.0.1 7000
past four

step "messages of all sizes survive migrations in both directions"
touch "$share/talk/large"
for to in n1 n2; do
	wait_for_progress four
	on n1 netctl migrate four $to
done
wait_for_progress four
rm "$share/talk/large"
carried_by four kernel

step "traffic falls back to ssi-streams while a firewall on one node drops ESP"
on n1 nft 'add table inet t; add chain inet t in { type filter hook input priority 0; }; add rule inet t in meta l4proto esp drop'
wait_for_progress four
carried_by four ssi-streams
wait_for_progress four
on n1 nft delete table inet t
carried_by four kernel
wait_for_progress four

step "netd --cleanup removes all tunnel state"
on n1 netctl signal four KILL
for n in n1 n2; do
	on $n systemctl stop netd
	on $n pkill -KILL -x ssi-streams
	on $n netd --cleanup
	assert_empty on $n sh -c 'ip xfrm state; ip xfrm policy; ip -o link show | sed -n /ssi-/p'
done
