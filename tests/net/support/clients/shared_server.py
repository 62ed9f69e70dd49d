# SPDX-License-Identifier: GPL-2.0
"""shared_server.py NAME [ADDRESS...]: a backend that replies with NAME to "?" on TCP port 8000, and to
every datagram on UDP port 8000 of each ADDRESS.
"""
import socket
import sys
import threading

NAME = sys.argv[1].encode()


def serve(c):
    with c:
        while what := c.recv(100):
            if b"?" in what:
                c.sendall(NAME)


def serve_datagrams(s):
    while True:
        what, client = s.recvfrom(100)
        s.sendto(NAME + b" " + what, client)


for address in sys.argv[2:]:
    udp = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
    udp.bind((address, 8000))
    threading.Thread(target=serve_datagrams, args=(udp,), daemon=True).start()
listener = socket.create_server(("", 8000), family=socket.AF_INET6, dualstack_ipv6=True, backlog=1000)
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
