#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""Sends forged datagrams within a test cluster.

    forge.py frame TEXT SMAC DMAC SOURCE DEST PORT [TAGS]    on eth0, with that many tags of the VLAN 0
    forge.py tunnel TEXT SMAC DMAC VIP PORT NODE [SOURCE]    to NODE's tunnel; SOURCE needs root
    forge.py token DMAC                                      print the source MAC of the next frame that is tunnelled to DMAC
"""
import socket
import struct
import sys

TUNNEL_PORT = 7948
VXLAN_HEADER = struct.pack("!II", 0x08000000, 7946 << 8)


def packet(source, dest, port, data):
    fields = [0x45, 0, 28 + len(data), 0, 0, 64, socket.IPPROTO_UDP, 0, socket.inet_aton(source), socket.inet_aton(dest)]
    total = sum(struct.unpack("!10H", struct.pack("!BBHHHBBH4s4s", *fields)))
    fields[7] = 0xFFFF - total % 0xFFFF
    return struct.pack("!BBHHHBBH4s4s", *fields) + struct.pack("!4H", 4000, int(port), 8 + len(data), 0) + data


def ethernet(text, smac, dmac, source, dest, port, tags=0):
    macs = bytes.fromhex((dmac + smac).replace(":", ""))
    return macs + b"\x81\0\0\0" * int(tags) + b"\x08\0" + packet(source, dest, port, text.encode() + b"\n")


def frame(*args):
    socket.socket(socket.AF_PACKET, socket.SOCK_RAW).sendto(ethernet(*args), ("eth0", 0))


def tunnel(text, smac, dmac, vip, port, node, source=None):
    data = VXLAN_HEADER + ethernet(text, smac, dmac, "10.77.0.249", vip, port)
    if source:
        raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
        raw.sendto(packet(source, node, TUNNEL_PORT, data), (node, 0))
    else:
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(data, (node, TUNNEL_PORT))


def token(dmac):
    tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
    tap.bind(("ssi-front", 0))
    tap.settimeout(30)
    while True:
        data, (_, _, kind, _, _) = tap.recvfrom(64)
        if kind == socket.PACKET_OUTGOING and data[:6].hex(":") == dmac:
            print(data[6:12].hex(":"))
            return


{"frame": frame, "tunnel": tunnel, "token": token}[sys.argv[1]](*sys.argv[2:])
