#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Behind strict firewalls, a client can reuse the port of a localhost connection that a migrated server still considers open.
. "${TEST_TOP:?}/tests/net/support/tracked.sh"
cluster_up 2
cluster_vip 2
long_lease
for node in n1 n2; do
	strict $node
	on $node nft insert rule inet filter input iif lo accept
done
redis n1 --name server
wait_for "an answer" 10 answers
# shellcheck disable=SC2016
at_exit '[ $rc = 0 ] || for node in n1 n2; do entries $node 7500; refused_packets $node; on $node ss -tnai; done'
on n1 python3 -Sc 'import socket, subprocess
def connect():
    s = socket.create_connection(("127.0.0.1", 6379), 10, ("127.0.0.1", 7500))
    s.send(b"PING\r\n")
    assert s.recv(9)
    return s
with connect() as first:
    subprocess.run("netctl migrate server n2".split(), check=True)
    first.setsockopt(socket.IPPROTO_TCP, 19, 1)  # in repair mode, the socket vanishes as in a power cut
connect()'
entries n2 'ESTABLISHED src=[^ ]* dst=[^ ]* sport=6379 dport=7500' | lacks .
