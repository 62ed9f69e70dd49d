# SPDX-License-Identifier: GPL-2.0
"""route_probe.py serve NAME: answer for every local address with NAME and the sender's address.
route_probe.py ask ADDRESS...: print "ADDRESS PROTOCOL HOW NAME SOURCE" for each way of sending to each ADDRESS.
route_probe.py large ADDRESS: succeed if a connected UDP socket gets a large datagram to ADDRESS."""
import select
import socket
import sys

PORT = 5600
IP_FREEBIND = 15


def serve(name):
    def answer(peer):
        return f"{name} {peer[0].removeprefix('::ffff:')}".encode()

    tcp = socket.create_server(("", PORT), family=socket.AF_INET6, dualstack_ipv6=True)
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    udp.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
    udp.bind(("", PORT))
    while True:
        if tcp in select.select([tcp, udp], [], [])[0]:
            client, peer = tcp.accept()
            client.send(answer(peer))
            client.close()
        else:
            _, info, _, peer = udp.recvmsg(9000, 100)
            udp.sendmsg([answer(peer)], info, 0, peer)


def exchange(address, protocol, how, size=1, timeout=2):
    family = socket.AF_INET6 if ":" in address or "mapped" in how else socket.AF_INET
    to = ("::ffff:" + address if "mapped" in how else address, PORT)
    with socket.socket(family, socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM) as s:
        s.settimeout(timeout)
        if "bound" in how:
            s.bind(("", 0))
        if "device" in how:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
        if "sendto" in how:
            s.sendto(b"?", to)
            return s.recv(100).decode()
        s.connect(to)
        for _ in range(1 if size == 1 else 20):
            try:
                if protocol == "udp":
                    s.send(b"?" * size)
                return s.recv(100).decode()
            except OSError:
                if size == 1:
                    raise
    raise TimeoutError


def ask(addresses, extra):
    for address in addresses:
        ways = [("tcp", "connect"), ("udp", "connect"), ("udp", "sendto")]
        variants = ["", "-bound"] + extra + ([] if ":" in address else ["-mapped"])
        for protocol, how in [(p, h + v) for p, h in ways for v in variants]:
            try:
                result = exchange(address, protocol, how)
            except OSError as e:
                result = f"error {e.errno}"
            print(address, protocol, how, result)


if sys.argv[1] == "serve":
    serve(sys.argv[2])
elif sys.argv[1] == "large":
    exchange(sys.argv[2], "udp", "connect-bound", 4000, 0.3)
else:
    ask([a for a in sys.argv[2:] if a != "device"], ["-device"] if "device" in sys.argv else [])
