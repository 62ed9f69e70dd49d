#!/usr/bin/python3 -S
# SPDX-License-Identifier: GPL-2.0
"""The servers and the customer of the site that the outsiders observe.

    shop.py serve PORT [PLACE...]   echo lines on all addresses, by TCP and UDP. A PLACE is one of these:
                                      FILE, which gets $SECRET and is left to its directory's protection
                                      unix:PATH, a socket that is also left to its directory's protection
                                      HOST:PORT, a server that gets each order first; only localhost also gets $SECRET
    shop.py order ADDRESS...        send the standard input as orders to port 80, and print a line after each complete round
"""
import os
import select
import socket
import sys
import time


def ask(host, port, line, kind=socket.SOCK_STREAM):
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind) as sock:
        sock.settimeout(1)
        sock.connect((host, int(port)))
        sock.send(line)
        if sock.recv(4096) != line:
            raise ConnectionError


def answer(client, upstreams, secret):
    line = client.recv(4096)
    for host, port in upstreams if line.startswith(b"order") else ():
        ask(host, port, line + secret * (host == "127.0.0.1"))
    client.send(line)


def serve(port, *places):
    secret = os.environ.get("SECRET", "").encode()
    listeners = [socket.create_server(("", int(port)), family=socket.AF_INET6, dualstack_ipv6=True)]
    datagrams = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    datagrams.bind(("", int(port)))
    upstreams, open_files, clients = [], [], []
    os.umask(0)
    for place in places:
        if place.startswith("unix:"):
            listeners.append(socket.create_server(place[5:], family=socket.AF_UNIX))
        elif place.startswith("/"):
            open_files.append(open(place, "wb", buffering=0))
            open_files[-1].write(secret)
        else:
            upstreams.append(place.split(":"))
    print("serving with", secret.decode(), flush=True)
    while True:
        for sock in select.select([datagrams, *listeners, *clients], [], [])[0]:
            try:
                if sock is datagrams:
                    sock.sendto(*sock.recvfrom(4096))
                elif sock in listeners:
                    clients.append(sock.accept()[0])
                else:
                    clients.remove(sock)
                    with sock:
                        answer(sock, upstreams, secret)
            except OSError:
                pass  # the customer repeats the order


def order(*addresses):
    line = b"order " + sys.stdin.buffer.read()
    while True:
        try:
            for address in addresses:
                ask(address, 80, line)
                ask(address, 80, line, socket.SOCK_DGRAM)
            print("served", flush=True)
        except OSError as error:
            print(address, error, flush=True)
        time.sleep(0.1)


{"serve": serve, "order": order}[sys.argv[1]](*sys.argv[2:])
