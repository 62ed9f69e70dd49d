#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# In a cluster without a VIP, the clients of one localhost server get different source ports on different nodes, and bind()
# knows all ports of the other node, however many there are.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_form 2

# With 600 clients of each protocol on each node, a dozen ports would coincide by chance.
cat >"$NETDIR/share/clients" <<'END'
import socket
pool = [socket.socket(type=kind) for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM) * 600]
for s in pool:
    s.connect(("127.0.0.1", 7000))
print(*(f"{s.type}/{s.getsockname()[1]}" for s in pool), sep="\n")
END
on n1 prlimit --nofile=8192 setsid -f python3 -Sc 'import socket, time
server = socket.create_server(("127.0.0.1", 7000), backlog=2000)
pool = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(3000)]
for port, s in enumerate(pool, 10000):
    s.bind(("127.0.0.1", port))
open("/run/bound", "w").close()
time.sleep(1000)' &>/dev/null </dev/null
wait_for "the server" 20 on n1 test -e /run/bound
on n1 ssi-run --detach --name idle sleep 1000
on n1 netctl migrate idle n2

step "the source ports differ"
wait_for "the leases" 10 on n1 grep -q . /proc/sys/net/ipv4/ip_local_reserved_ports
ports=$(on n1 prlimit --nofile=2048 python3 -S /share/clients; on n2 ssi-run --home n1 prlimit --nofile=2048 python3 -S /share/clients)
assert_eq "$(sort -u <<<"$ports" | wc -l)" 2400

step "every port of the home node is in use"
wait_for "the refusals" 10 on n2 ssi-run --home n1 python3 -Sc 'import contextlib, socket, sys
for port in range(10000, 13000):
    with socket.socket(type=socket.SOCK_DGRAM) as s, contextlib.suppress(OSError):
        s.bind(("127.0.0.1", port))
        sys.exit(f"{port} is free")'
