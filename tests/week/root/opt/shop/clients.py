# SPDX-License-Identifier: GPL-2.0
"""clients.py SECONDS ADDRESS...: uses each service at that interval until standard input ends, and prints each outcome as JSON.

`since` is the time from which an outage can explain an error. That is the last use of a connection that is kept open.
`value` names what a restart or a deployment changes, and `step` is a counter in the server's memory.
"""
import http.client
import imaplib
import json
import os
import random
import socket
import ssl
import sys
import threading
import time
import traceback
import zlib

INTERVAL = int(sys.argv[1])
TIMEOUT = min(15 * INTERVAL, 60)
NAME = os.urandom(4).hex()
TLS = ssl._create_unverified_context()


class Wrong(Exception):
    """No outage explains this answer."""


def expect(got, wanted):
    if got != wanted:
        raise Wrong(f"{got!r} instead of {wanted!r}")


def lines_of(error):
    return [line for frame, line in traceback.walk_tb(error.__traceback__) if frame.f_code.co_filename == __file__][1:]


class Probe:
    kept, count, address = None, 0, None

    def to(self, port):
        self.address = random.choice(sys.argv[2:])
        return self.address, port

    def fetch(self, path, connection=None):
        if not connection:
            connection = http.client.HTTPSConnection(*self.to(443), timeout=TIMEOUT, context=TLS)
            connection.connect()
            self.certificate = zlib.crc32(connection.sock.getpeercert(True))
        # The request exceeds the path MTU.
        connection.request("GET", path, headers={"Connection": "close", **{f"Padding{i}": "." * 700 for i in range(3)}})
        response = connection.getresponse()
        body = response.read().decode()
        if response.status != 200:
            raise OSError(f"{response.status} {body[:150]}")
        return body

    def run(self):
        while True:
            began = time.monotonic()
            since = outcome["began"] if self.kept else began
            try:
                outcome = self.ask() or {}
            except Exception as error:
                outcome, self.kept = {"error": f"{self.address}: {error!r} in {lines_of(error)}", "wrong": isinstance(error, Wrong)}, None
            outcome |= {"service": type(self).__name__.lower(), "since": since, "began": began, "ended": time.monotonic()}
            os.write(1, json.dumps(outcome).encode() + b"\n")
            time.sleep(INTERVAL * random.uniform(0.3, 1))


def progress(reply):
    run, _, step = reply.partition(" ")
    if not step.isdigit():
        raise Wrong(reply)
    return {"value": run, "step": int(step)}


class Web(Probe):
    def ask(self):
        expect(self.fetch("/"), "welcome")
        return {"value": self.certificate}


class App(Probe):
    def ask(self):
        return {"value": self.fetch("/version")}


class Db(Probe):
    def ask(self):
        expect(self.fetch(f"/order/{NAME}/{self.count}"), str(self.count + 1))
        self.count += 1


class Cache(Probe):
    def ask(self):
        return progress(self.fetch("/visit"))


class Pages(Probe):
    def ask(self):
        expect(self.fetch("/", http.client.HTTPConnection(*self.to(8080), timeout=TIMEOUT)), "hello\n")


class Mail(Probe):
    def ask(self):
        def succeeds(status, reply):
            if status != "OK":
                raise OSError(reply)
            return reply[0]
        if self.kept and random.random() < 0.1:
            self.kept.logout()
            self.kept = None
        if not self.kept:
            self.kept = imaplib.IMAP4(*self.to(143), timeout=TIMEOUT)
            self.kept.login(NAME, "test")
            succeeds(*self.kept.append("INBOX", None, None, b"Subject: order\r\n\r\n" + b"text " * 600))
            self.count += 1
        expect(min(int(succeeds(*self.kept.select())), self.count), self.count)


class Broker(Probe):
    def exchange(self, packet, reply):
        self.kept.write(packet)
        self.kept.flush()
        if len(got := self.kept.read(len(reply))) < len(reply):
            raise OSError("the broker has closed the connection")
        expect(got, reply)

    def ask(self):
        name = b"\0\x08" + NAME.encode()
        if not self.kept:
            self.kept = socket.create_connection(self.to(1883), TIMEOUT).makefile("rwb")
            self.exchange(b"\x10\x14\0\4MQTT\4\2\1\0" + name, b"\x20\2\0\0")
            self.exchange(b"\x82\x0d\0\1" + name + b"\0", b"\x90\3\0\1\0")
        message = b"\x30\x1a" + name + os.urandom(16)
        self.exchange(message, message)


class Report(Probe):
    def ask(self):
        to = self.to(7000)
        with socket.socket(socket.AF_INET6 if ":" in to[0] else socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.settimeout(1)
            s.connect(to)
            for _ in range(TIMEOUT):
                s.send(b"?")
                try:
                    return progress(s.recv(1000).decode())
                except TimeoutError:
                    pass
        raise TimeoutError


for probe in Probe.__subclasses__():
    threading.Thread(target=probe().run, daemon=True).start()
sys.stdin.read()
os._exit(0)
