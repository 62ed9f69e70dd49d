# SPDX-License-Identifier: GPL-2.0
"""port_server.py PORT [ADDRESS]: accepts connections and echoes datagrams, once /run/wait-PORT is absent.

SIGUSR1 closes the listener and the UDP socket, and SIGUSR2 closes the connections.
"""
import os
import select
import signal
import socket
import sys
import time

port, address = int(sys.argv[1]), (sys.argv[2:] or ["::"])[0]
while os.path.exists(f"/run/wait-{port}"):
    time.sleep(0.05)
family = socket.AF_INET6 if ":" in address else socket.AF_INET
listener = socket.create_server((address, port), family=family, dualstack_ipv6=address == "::")
udp = socket.socket(family, socket.SOCK_DGRAM)
udp.bind((address, port))
servers, connections, closing = [listener, udp], [], []
signal.signal(signal.SIGUSR1, lambda *_: closing.append(servers))
signal.signal(signal.SIGUSR2, lambda *_: closing.append(connections))
while True:
    for s in select.select(servers + connections, [], [], 0.1)[0]:
        if s is listener:
            connections.append(s.accept()[0])
        elif s is udp:
            s.sendto(*s.recvfrom(100))
        else:
            connections.remove(s)
            s.close()
    while closing:
        sockets = closing.pop()
        while sockets:
            sockets.pop().close()
