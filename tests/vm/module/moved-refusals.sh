#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# reuses: moved
# Tests the cases in which ssi_core rejects a TCP connection on the source or target node, or is disabled.
. "${TEST_TOP:?}/tests/vm/support/reuse.sh"
reuse_cluster 3
share=$VMDIR/share
tmpdir

step "start an echo server and a client that can send urgent data"
cat >"$share/echo" <<'END_ECHO'
import select, socket
s = socket.socket()
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("", 7001))
s.listen(8)
c, _ = s.accept()
while True:
    select.select([c], [], []) # urgent data stays unread until normal data arrives
    d = c.recv(4096)
    if not d: break
    if d.endswith(b"\n"): c.sendall(d)
END_ECHO
cat >"$share/talk" <<'END_TALK'
import socket, sys
s = socket.create_connection((sys.argv[1], 7001), 60)
print(s.getsockname()[1], flush=True)
f = s.makefile("r")
for line in sys.stdin:
    if line == "urgent\n":
        s.send(b"!", socket.MSG_OOB)
        print("sent", flush=True)
    else:
        s.sendall(line.encode())
        print(f.readline(), end="", flush=True)
END_TALK
# `take` uses TCP_REPAIR to occupy the client's 4-tuple without sending a packet, so that a restore on that
# node fails.
cat >"$share/take" <<'END_TAKE'
import socket, sys, time
s = socket.socket()
s.setsockopt(socket.IPPROTO_TCP, 19, 1)
s.bind((sys.argv[1], 7001))
s.connect(("10.77.0.250", int(sys.argv[2])))
print("taken", flush=True)
time.sleep(1000)
END_TAKE
on n1 ssi-run --detach --name echo python3 /share/echo
wait_get n3 "ports :7001" length 1 20
coproc TALK { on client python3 -u /share/talk $VIP; }
read -r -t 60 port <&"${TALK[0]}" || fail "no connection"
said=0
exchange_line() { echo "$1" >&"${TALK[1]}"; read -r -t 60 answer <&"${TALK[0]}" || fail "no answer to '$1'"; }
wait_for_progress() { exchange_line "line $((said += 1))"; assert_eq "$answer" "line $said"; }
is_on()
{
	wait_get n2 "ports :7001" '.[0] | "\(.node) \(.state)"' "$1 owned" 20
	wait_get n2 apps '.[0] | "\(.node) \(.state)"' "$1 running" 20
	wait_get n2 moves length 0 20
	assert_eq "$(on n1 pgrep -c -f ^python3./share/echo || :) $(on n3 pgrep -c -f ^python3./share/echo || :)" "$2" "copies on n1, n3"
	for node in n1 n3; do
		assert_eq "$(on $node sh -c 'ls /run/netssi/images 2>/dev/null | wc -l')" 0 "images on $node"
	done
	wait_for_progress
}
is_exposed() { wait_get "$1" vips ".[0].nodes[] | select(.node == \"$1\") | .state" up 20; }
# move NODE: migrates the server to NODE. The output is in $TMP/out, even on failure.
move() { on n2 netctl migrate echo "$1" >"$TMP/out" 2>&1; }
wait_for_progress

step "unread urgent data blocks migration"
exchange_line urgent
urgent_is_seen() { { on n2 netctl migrate echo n3 --dry-run 2>&1 || :; } | has 'unread TCP urgent data'; }
wait_for "the urgent byte" 20 urgent_is_seen
wait_for_progress
on n2 netctl migrate echo n3 --dry-run | has 'by ssi_core$'

step "if the export fails after the freeze, the server resumes on the source node"
on n1 sh -c 'cat >/etc/netssi/criu' <<'END_CRIU'
#!/bin/sh
# Only the final dump has this variable. A check after pre-copy would find the urgent byte too early.
while [ -n "$SSI_EVENTS_SAVE" ] && [ -e /run/shut ]; do touch /run/gated; sleep 0.05; done
exec criu "$@"
END_CRIU
on n1 sh -c 'chmod +x /etc/netssi/criu; echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf; systemctl restart netd'
is_exposed n1
on n1 touch /run/shut
on n2 netctl migrate echo n3 >"$TMP/out" 2>&1 &
move=$!
wait_for "the CRIU wrapper is waiting" 30 on n1 test -e /run/gated
exchange_line urgent
on n1 rm /run/shut
wait $move && fail "the migration succeeded unexpectedly"
has 'urgent data' <"$TMP/out" || fail "$(cat "$TMP/out")"
is_on n1 "1 0"

step "if the import fails on the target node, the server resumes on the source node"
: >"$TMP/take"
on n3 python3 -u /share/take $VIP "$port" >"$TMP/take" 2>&1 &
taken() { has taken <"$TMP/take"; }
wait_for "the 4-tuple is occupied" 20 taken
move n3 && fail "the migration succeeded unexpectedly"
has 'not migrated, still running on the source node: .*the connection already exists on this node' <"$TMP/out" || fail "$(cat "$TMP/out")"
on n3 pkill -KILL -f /share/take
is_on n1 "1 0"

step "the migration succeeds"
move n3 || fail "$(cat "$TMP/out")"
has 'by ssi_core' <"$TMP/out"
is_on n3 "0 1"

step "netd.conf on either node can select CRIU instead of the module"
on n1 sh -c 'echo "connections = criu" >/etc/netssi/netd.conf; systemctl restart netd'
is_exposed n1
on n2 netctl migrate echo n1 --dry-run | has 'by CRIU: n1 does not have the ssi_core module, or is configured not to use it'
move n1 || fail "$(cat "$TMP/out")"
has 'by CRIU' <"$TMP/out"
is_on n1 "1 0"
on n2 netctl migrate echo n3 --dry-run | has 'by CRIU: netd.conf selects CRIU'
