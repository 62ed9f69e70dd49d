#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""workers_client.py ADDRESS PORT: holds connections to workers.py, and answers one command on each input line.

open KIND...  adds a connection for each kind
turn KIND...  makes the newest plain children create these states
close KIND    ends the children of this kind
check         makes every child verify its state, and checks that its PID is the same
churn N       opens N connections a second, each of which counts in the shared memory and ends
settle        ends the churn, and compares the shared memory with the number of the counts
"""
import socket, sys, threading, time

address = sys.argv[1], int(sys.argv[2])
held, churners, counts, complaints = [], [], [0], []
stop = threading.Event()


def request(lines, text):
    print(text, file=lines)
    reply = lines.readline().split(None, 1)
    assert reply and reply[0] == "ok", reply
    return int(reply[1])


def connect(kind):
    lines = socket.create_connection(address, 120).makefile("rw", 1)
    return kind, lines, request(lines, kind)


def open_(*kinds):
    held.extend(connect(kind) for kind in kinds)


def turn(*kinds):
    for kind in kinds:
        i = max(i for i, child in enumerate(held) if child[0] == "plain")
        held[i] = kind, held[i][1], request(held[i][1], "turn " + kind)


def close(kind):
    for child in [child for child in held if child[0] == kind]:
        held.remove(child)
        print("exit", file=child[1], flush=True)
        child[1].read()


def check():
    for kind, lines, pid in held:
        try:
            assert request(lines, "again") == pid, "another PID"
        except Exception as e:
            raise AssertionError("%s: %s" % (kind, e))


def count_forever(rate):
    try:
        while not stop.wait(1 / rate):
            connect("shared")[1].close()
            counts[0] += 1
    except Exception as e:
        complaints.append(e)


def churn(rate):
    stop.clear()
    churners.append(threading.Thread(target=count_forever, args=(float(rate),), daemon=True))
    churners[-1].start()


def settle():
    stop.set()
    churners.pop().join()
    assert not complaints, complaints
    found = connect("summing")[2]
    assert found == counts[0] > 0, "%d counts, of which the memory has %d" % (counts[0], found)


for line in sys.stdin:
    command, *arguments = line.split()
    try:
        {"open": open_, "turn": turn, "close": close, "check": check, "churn": churn, "settle": settle}[command](*arguments)
        print("ok", flush=True)
    except Exception as e:
        print(type(e).__name__, e, flush=True)
