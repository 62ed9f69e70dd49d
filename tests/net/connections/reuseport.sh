#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test UDP sockets that share a port with SO_REUSEPORT and keep per-client state, as coturn, QUIC servers
# and the nginx stream module do. Each client must reach the same socket after migrations, after a netd
# restart, and when other sockets are added, closed or connected. An application with its own reuseport BPF
# program keeps that program, and cannot be migrated or checkpointed.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# The server replies with the index of the socket that received the request. The requests "join", "leave N"
# and "connect N" add, close and connect a socket.
cat >"$NETDIR/share/shared" <<'END'
import ctypes, select, socket, struct, sys
port, family, own = int(sys.argv[1]), socket.AF_INET6 if "six" in sys.argv else socket.AF_INET, "own" in sys.argv
s = {}
def join():
    c = socket.socket(family, socket.SOCK_DGRAM)
    c.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    c.bind(("", port))
    s[max(s, default=-1) + 1] = c
for i in range(4):
    join()
if own:  # SO_ATTACH_REUSEPORT_CBPF: "return 2"
    code = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 2))
    s[0].setsockopt(socket.SOL_SOCKET, 51, struct.pack("HP", 1, ctypes.addressof(code)))
while True:
    for i, c in list(s.items()):
        if c not in select.select(s.values(), [], [], 0.01)[0]:
            continue
        word, at = c.recvfrom(100)
        word = word.decode().split()
        if word[0] == "join":
            join()
        elif word[0] == "leave":
            s.pop(int(word[1])).close()
        elif word[0] == "connect":
            s[int(word[1])].connect(at)
        (c if word[0] == "?" else s[max(s)]).sendto(b"%d" % i, at)
END
cat >"$NETDIR/share/ask" <<'END'
import socket, sys
port, word = int(sys.argv[1]), " ".join(sys.argv[2:]) or "?"
for at in [19999] if word != "?" else range(20000, 20100):
    c = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    c.bind(("", at))
    c.settimeout(20)
    c.connect(("10.77.0.100", port))
    c.send(word.encode())
    print(c.recv(10).decode(), end=" ")
END
ask() { on client python3 /share/ask "$@"; }

# same OLD NEW SOCKET: check that no client changed sockets, except to or from SOCKET.
same()
{
	local old new i
	read -ra old <<<"$1"
	read -ra new <<<"$2"
	for i in "${!old[@]}"; do
		[ "${old[i]}" = "${new[i]}" ] || [ "${old[i]}" = "$3" ] || [ "${new[i]}" = "$3" ] ||
			fail "client $i went from socket ${old[i]} to ${new[i]}: '$1', then '$2'"
	done
}

on n1 ssi-run --detach --name four python3 /share/shared 7200
on n1 ssi-run --detach --name six python3 /share/shared 7201 six
for port in 7200 7201; do
	wait_get n3 "ports :$port/udp" '.[0].node' n1
done
# netd registers the sockets with its BPF program a few milliseconds after the port is claimed. The dry runs
# return only after that.
on n1 netctl migrate --dry-run four n2 >"$TMP/dry"
on n1 netctl migrate --dry-run six n2 >"$TMP/dry"
four=$(ask 7200) six=$(ask 7201)
echo "$four"
[ "$(tr ' ' '\n' <<<"$four" | sort -u | grep -c .)" = 4 ] || fail "not all sockets have clients: $four"

step "clients reach the same sockets after migrations"
for node in n2 n3; do
	on n1 netctl migrate four $node
	on n1 netctl migrate six $node
	assert_eq "$(ask 7200)" "$four" "sockets that clients reach on $node"
	assert_eq "$(ask 7201)" "$six" "sockets of IPv6 that clients reach on $node"
done

step "one socket is added, one is closed and one is connected"
ask 7200 join >/dev/null
# The probability that one of five sockets gets none of 100 clients is about 10^-9.
has_fifth() { [[ " $(ask 7200)" = *" 4 "* ]]; }
wait_for "clients of the fifth" 10 has_fifth
five=$(ask 7200)
same "$four" "$five" 4
ask 7200 leave 1 >/dev/null
left=$(ask 7200)
same "$five" "$left" 1
ask 7200 connect 0 >/dev/null
connected=$(ask 7200)
same "$left" "$connected" 0
[[ " $connected" != *" 0 "* ]] || fail "a connected socket got other clients: $connected"

step "clients reach the same sockets after a netd restart and another migration"
on n1 netctl set lease_ms 20000 # Restarting netd on a busy machine may take longer than the default lease.
cluster netd n3 kill
cluster netd n3 start
despite 'cannot be reached' on n1 netctl migrate --dry-run four n1
on n1 netctl migrate four n1
assert_eq "$(ask 7200)" "$connected" "sockets that clients reach afterwards"

step "an application with its own reuseport program cannot be migrated or checkpointed"
on n1 ssi-run --detach --name own python3 /share/shared 7202 own
wait_get n3 "ports :7202/udp" '.[0].node' n1
assert_eq "$(ask 7202 | tr ' ' '\n' | sort -u | xargs)" 2
! on n1 netctl migrate --dry-run own n2 >"$TMP/dry" 2>&1 || fail "--dry-run allowed the migration"
assert_match "$(cat "$TMP/dry")" "selects among its sockets on UDP port 7202"
! on n1 netctl migrate own n2 2>"$TMP/err" || fail "the application migrated without its reuseport program"
assert_match "$(cat "$TMP/err")" "selects among its sockets on UDP port 7202"
! on n1 netctl checkpoint own /share/own 2>"$TMP/err" || fail "a checkpoint was written without the reuseport program"
assert_match "$(cat "$TMP/err")" "selects among its sockets on UDP port 7202"
[ ! -e "$NETDIR/share/own" ] || fail "a partial checkpoint is left"
assert_eq "$(ask 7202 | tr ' ' '\n' | sort -u | xargs)" 2
