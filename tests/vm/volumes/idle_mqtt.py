#!/usr/bin/python3 -S
# SPDX-License-Identifier: GPL-2.0
"""idle_mqtt.py HOST PORT COUNT: idle MQTT clients that reconnect. Prints the number of connected clients when it changes."""
import os
import socket
import sys
import threading
import time

CONNECT, CONNACK = b"\x10\x0c\0\4MQTT\4\2\x0e\x10\0\0", b"\x20\2\0\0"
PINGREQ, PINGRESP = b"\xc0\0", b"\xd0\0"
connected, lock = set(), threading.Lock()


def report(change, number):
    with lock:
        change(number)
        os.write(1, b"%d\n" % len(connected))


def exchange(connection, request, reply):
    connection.sendall(request)
    if connection.recv(len(reply)) != reply:
        raise ConnectionError


def client(number):
    while True:
        try:
            with socket.create_connection(tuple(sys.argv[1:3]), 20) as connection:
                exchange(connection, CONNECT, CONNACK)
                report(connected.add, number)
                while True:
                    time.sleep(10)
                    exchange(connection, PINGREQ, PINGRESP)
        except OSError:
            report(connected.discard, number)
            time.sleep(2)


for i in range(int(sys.argv[3])):
    threading.Thread(target=client, args=(i,)).start()
