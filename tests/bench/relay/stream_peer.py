# SPDX-License-Identifier: GPL-2.0
"""Benchmark client and server that measure 64-byte round trips and bulk throughput.

stream_peer.py serve ADDRESS PORT [tls]          echo short messages and acknowledge bulk data
stream_peer.py call ADDRESS PORT DIR [tls] [N]   connect once, plus N idle connections; whenever
                                                 DIR/go appears, write "us MB/s" to DIR/result
"""
import os
import socket
import ssl
import struct
import sys
import threading
import time

TRIPS = 3000
SECONDS = 1.0
BLOCK = bytes(1 << 18)


def take(s: socket.socket, n: int) -> bytes:
    """Read exactly n bytes, or fewer at EOF."""
    got = b""
    while len(got) < n and (d := s.recv(n - len(got))):
        got += d
    return got


def answer(s: socket.socket) -> None:
    """Serve length-prefixed messages: echo short ones and acknowledge long ones with one byte."""
    with s:
        while len(head := take(s, 8)) == 8:
            (n,) = struct.unpack(">Q", head)
            if n <= 64:
                s.sendall(take(s, n))
                continue
            while n and (d := s.recv(min(n, 1 << 20))):
                n -= len(d)
            s.sendall(b"!")


def secure(side: int) -> ssl.SSLContext:
    """Return a TLS context with AES-GCM and a pre-shared key, which needs no certificate."""
    tls = ssl.SSLContext(side)
    tls.check_hostname = False
    tls.verify_mode = ssl.CERT_NONE
    tls.maximum_version = ssl.TLSVersion.TLSv1_2
    tls.set_ciphers("PSK-AES256-GCM-SHA384")
    if side == ssl.PROTOCOL_TLS_SERVER:
        tls.set_psk_server_callback(lambda who: BLOCK[:32])
    else:
        tls.set_psk_client_callback(lambda hint: ("bench", BLOCK[:32]))
    return tls


def serve(address: str, port: str, kind: str = "plain") -> None:
    """Accept connections forever."""
    tls = secure(ssl.PROTOCOL_TLS_SERVER) if kind == "tls" else None
    with socket.create_server((address, int(port)), backlog=256) as listener:
        while True:
            s, _ = listener.accept()
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            s = tls.wrap_socket(s, server_side=True) if tls else s
            threading.Thread(target=answer, args=(s,), daemon=True).start()


def measure(s: socket.socket) -> str:
    """Return the median round trip in microseconds and the throughput in MB/s."""
    trips = []
    for _ in range(TRIPS):
        begun = time.perf_counter()
        s.sendall(struct.pack(">Q", 56) + BLOCK[:56])
        take(s, 56)
        trips.append(time.perf_counter() - begun)
    begun = time.perf_counter()
    sent = 0
    while time.perf_counter() - begun < SECONDS:
        s.sendall(struct.pack(">Q", len(BLOCK)) + BLOCK)
        sent += len(BLOCK)
    take(s, sent // len(BLOCK))
    took = time.perf_counter() - begun
    return f"{sorted(trips)[TRIPS // 2] * 1e6:.1f} {sent / took / 1e6:.1f}"


def call(address: str, port: str, where: str, kind: str = "plain", more: str = "0") -> None:
    """Run a measurement on each request until killed."""
    silent = [socket.create_connection((address, int(port))) for _ in range(int(more))]
    s = socket.create_connection((address, int(port)))
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if kind == "tls":
        s = secure(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(s)
    while silent is not None:
        if os.path.exists(f"{where}/go"):
            os.unlink(f"{where}/go")
            with open(f"{where}/new", "w", encoding="ascii") as f:
                f.write(measure(s))
            os.rename(f"{where}/new", f"{where}/result")
        time.sleep(0.01)


if __name__ == "__main__":
    {"serve": serve, "call": call}[sys.argv[1]](*sys.argv[2:])
