# SPDX-License-Identifier: GPL-2.0
"""Reports what becomes of real packets to a VIP, judging only by the frames that come back.

Each line on stdin is `SECONDS KEEP FLOW...`, where a flow is PROTO,VIP,PORT,SOURCE-PORT. The answer is a line with a word for
each flow: delivered@MAC, refused@MAC or silent. With KEEP 1, the sockets stay open. A connection that is already open is tested
with a keepalive, and an open UDP socket sends nothing more.
"""
import select
import socket
import struct
import sys
import time

frames = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
frames.bind(("eth0", 0))
kept = {}


def parse(frame):
    """Returns the flow of a reply and its meaning, or None."""
    if frame[12:14] == b"\x08\x00":
        proto, source, size, family = frame[23], frame[26:30], 20, socket.AF_INET
    elif frame[12:14] == b"\x86\xdd":
        proto, source, size, family = frame[20], frame[22:38], 40, socket.AF_INET6
    else:
        return None
    body = frame[14 + size:]
    if proto in (6, 17):
        port, own = struct.unpack("!HH", body[:4])
        refused = proto == 6 and body[13] & 4
    elif (proto, *body[:2]) in ((1, 3, 3), (58, 1, 4)):
        own, port = struct.unpack("!HH", body[8 + size:12 + size])
        refused = True
    else:
        return None
    flow = f"{'tcp' if proto == 6 else 'udp'},{socket.inet_ntop(family, source)},{port},{own}"
    return flow, ("refused@" if refused else "delivered@") + frame[6:12].hex(":")


def send(flow):
    proto, vip, port, own = flow.split(",")
    s = kept.pop(flow, None)
    if s and proto == "tcp":
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1)
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 127)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if s:
        return s
    s = socket.socket(socket.AF_INET6 if ":" in vip else socket.AF_INET,
                      socket.SOCK_STREAM if proto == "tcp" else socket.SOCK_DGRAM)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    s.setblocking(False)
    if ":" in vip:
        s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    s.bind(("", int(own)))
    s.connect_ex((vip, int(port)))
    if proto == "udp":
        s.send(b"probe")
    return s


def receive(flows, seconds):
    results, end = {}, time.monotonic() + seconds
    while not all(flow in results for flow in flows) or not seconds:
        if not select.select([frames], [], [], max(0, end - time.monotonic()))[0]:
            break
        reply = parse(frames.recv(200))
        if reply:
            results.setdefault(*reply)
    return results


for line in sys.stdin:
    seconds, keep, *flows = line.split()
    late = {flow: result for flow, result in receive([], 0).items() if flow in kept and flow.startswith("udp")}
    sockets = {flow: send(flow) for flow in flows}
    results = late | receive([flow for flow in flows if flow not in late], float(seconds))
    for flow, s in sockets.items():
        if keep == "1":
            s.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 0)
            kept[flow] = s
        else:
            s.close()
    print(*(results.get(flow, "silent") for flow in flows), flush=True)
