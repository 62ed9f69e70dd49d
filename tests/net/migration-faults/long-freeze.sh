#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that after a long freeze, request/reply and streaming clients resume immediately instead of at
# their next retransmission timeout, which is many seconds away by then. No data may be lost.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set memory criu # a memory stream would need the target's CRIU before the freeze
tmpdir

# The first byte of a connection selects the service: echo each line, or return the total byte count and
# checksum.
cat >"$NETDIR/share/server" <<'END_SERVER'
import hashlib, socket, threading
def serve(c):
    f = c.makefile("rb")
    if f.read(1) == b"a":
        for line in f:
            c.sendall(line)
        return
    h, n = hashlib.md5(), 0
    while data := f.read1(65536):
        h.update(data)
        n += len(data)
    c.sendall(b"%d %s\n" % (n, h.hexdigest().encode()))
s = socket.create_server(("0.0.0.0", 7000))
while True:
    threading.Thread(target=serve, args=(s.accept()[0],), daemon=True).start()
END_SERVER
cat >"$NETDIR/share/client" <<'END_CLIENT'
import hashlib, os, socket, sys, time
s = socket.create_connection(("10.77.0.100", 7000))
f = s.makefile("rb")
s.sendall(sys.argv[1][:1].encode())
n, longest, h, block = 0, 0, hashlib.md5(), os.urandom(10000)
while not os.path.exists("/tmp/over"):
    began = time.monotonic()
    if sys.argv[1] == "asks":
        s.sendall(b"%d\n" % n)
        if f.readline() != b"%d\n" % n:
            sys.exit("wrong answer")
        n += 1
    else:
        s.sendall(block)
        h.update(block)
        n += len(block)
    longest = max(longest, time.monotonic() - began)
    time.sleep(0.005)
s.shutdown(socket.SHUT_WR)
if sys.argv[1] == "writes" and f.readline() != b"%d %s\n" % (n, h.hexdigest().encode()):
    sys.exit("bytes are missing")
print(int(longest * 1000))
END_CLIENT

# CRIU on the target node waits for /run/gate, so the migration pauses between the image transfer and the
# restore.
on n2 sh -c 'cd /etc/netssi; real=$(sed -n "s/^criu = //p" netd.conf 2>/dev/null); printf "%s\n" "#!/bin/sh" \
	"while [ ! -e /run/gate ]; do sleep 0.05; done" "exec ${real:-criu} \"\$@\"" >criu; chmod +x criu; echo "criu = /etc/netssi/criu" >netd.conf'
cluster netd n2 stop
cluster netd n2 start
wait_get n2 status '.[0].state' up
wait_get n1 vips '.[0].nodes[] | select(.node == "n2") | .state' up

on n1 ssi-run --detach --name server python3 /share/server
wait_get n2 "ports :7000" length 1
for what in asks writes; do
	on client python3 /share/client $what >"$TMP/$what" 2>&1 &
	declare "$what=$!"
done
connected() { [ "$(on n1 ss -Htn state established sport = :7000 | wc -l)" = 2 ]; }
wait_for "both are served" 10 connected

step "the freeze outlasts six retransmission timeouts"
on n1 netctl migrate server n2 -j >"$TMP/json" 2>"$TMP/err" &
move=$!
image_complete() { same_value n1 moves '.[0].step' image-complete; }
wait_for "the image is there" 20 image_complete
sleep 16 # retransmissions occur after 0.2, 0.6, 1.4, 3, 6.2, 12.6 and 25.4 s
on n2 touch /run/gate
wait $move || fail "$(cat "$TMP/err")"
on client touch /tmp/over
for what in asks writes; do
	wait "${!what}" || fail "the client that $what: $(cat "$TMP/$what")"
done
held=$(jq '.[0].stall_ms' "$TMP/json")
echo "held for $held ms; the longest request took: $(cat "$TMP/asks") ms"
[ "$held" -ge 16000 ] || fail "the freeze was too short: $(cat "$TMP/json")"
[ $(($(cat "$TMP/asks") - held)) -lt 2000 ] || fail "the client resumed only at its next retransmission"
