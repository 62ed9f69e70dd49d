#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# An application migrates with unread answers of backends that have already closed. The backends look up sockets, because
# their weights have changed, and none of them may reset these connections.
. "${TEST_TOP:?}/tests/net/support/site.sh"
site_up 4
site_form front
long_lease
# shellcheck disable=SC2046
on n1 netctl service add web --share --instances 3 --nodes n1,n2,n3 -- $(site_server 7000)
wait_get n1 'ports :7000' "map(select(.vip == \"$VIP\" and .share > 0)) | length" 3
on n1 netctl weight web@n3 0
wait_get n1 'ports :7000' ".[] | select(.vip == \"$VIP\" and .node == \"n3\").share" 0
cat >"$NETDIR/share/late.py" <<'END'
import os, socket, sys, time
connections = [socket.create_connection((sys.argv[1], 7000)) for _ in range(40)]
for s in connections:
    s.send(b"4 close a .\n")
while not os.path.exists("/share/go"):
    time.sleep(0.05)
def read(s):
    try:
        return s.makefile().read()
    except OSError as e:
        return repr(e)
print("answers:", *sorted({read(s) for s in connections}), flush=True)
time.sleep(1000)
END
on n3 ssi-run --detach --name late python3 /share/late.py $VIP
half_closed() { [ "$(on "$1" ss -Htn state close-wait dport = :7000 | wc -l)" = 40 ]; }
wait_for "the backends have closed" 10 half_closed n3
for node in n4 n1 n4; do
	on n1 netctl migrate late $node
	wait_for "all connections on $node" 3 half_closed $node
done
touch "$NETDIR/share/go"
has_read() { on n4 netctl logs late | has '^answers:'; }
wait_for "the application reads" 10 has_read
assert_eq "$(on n4 netctl logs late | grep '^answers:')" "answers: aaaa"
