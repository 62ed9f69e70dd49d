# SPDX-License-Identifier: GPL-2.0
"""`serve NAME PORT` answers with NAME on dual-stack wildcard sockets. `ask PORT ADDRESS...` prints the answers as TCP/UDP."""
import concurrent.futures
import contextlib
import select
import socket
import sys


def serve(name, port):
    tcp = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.bind(("::", port))
    while True:
        if tcp in select.select([tcp, udp], [], [])[0]:
            with tcp.accept()[0] as connection, contextlib.suppress(ConnectionError):
                connection.send(name)
        else:
            udp.sendto(name, udp.recvfrom(64)[1])


def ask(address, port, kind):
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind) as client:
        client.settimeout(1)
        try:
            if kind == socket.SOCK_STREAM:
                client.connect((address, port))
            else:
                client.sendto(b"?", (address, port))
            answer, source = client.recvfrom(64)
        except OSError:
            return "-"
        return answer.decode() if not source or source[0] == address else "from:" + source[0]


if sys.argv[1] == "serve":
    serve(sys.argv[2].encode(), int(sys.argv[3]))
with concurrent.futures.ThreadPoolExecutor(32) as pool:
    pairs = [[pool.submit(ask, address, int(sys.argv[2]), kind) for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM)]
             for address in sys.argv[3:]]
    print(*(f"{tcp.result()}/{udp.result()}" for tcp, udp in pairs))
