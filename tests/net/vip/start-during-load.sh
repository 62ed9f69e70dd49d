#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a UDP server answers from the VIP if it is started while its node still loads the data path after a boot.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip

cluster kill n3
cluster start n3
wait_for "the start is accepted" 20 on n3 ssi-run --detach --name echo python3 -S -c 'import _socket as socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("", 7002))
while True: s.sendto(*s.recvfrom(9))'
# A connected socket accepts replies only from the VIP.
replies() { [ "$(echo x | on client socat -t 0.5 - "udp:$VIP:7002")" = x ]; }
wait_for "a reply from the VIP" 5 replies
