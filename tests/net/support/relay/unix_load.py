# SPDX-License-Identifier: GPL-2.0
"""A UNIX socket server, and clients that open a new connection for each request.

    unix_load.py serve NAME...
    unix_load.py ask CLIENT NAME...

A NAME that starts with "@" is abstract. Both sides append every error to /share/errors. The server also
reports a request that arrives twice. The symlinks in /share/progress count the answers of each connection loop.
"""
import itertools
import os
import selectors
import socket
import sys
import time


def address(name):
    return "\0" + name[1:] if name[0] == "@" else name


def report(text):
    with open("/share/errors", "a") as errors:
        print(time.strftime("%T"), text, file=errors)


def serve(names):
    ready, last = selectors.DefaultSelector(), {}
    for name in names:
        if name[0] == "/":
            os.makedirs(os.path.dirname(name), exist_ok=True)
        ready.register(socket.create_server(address(name), family=socket.AF_UNIX), selectors.EVENT_READ, name)
    while True:
        for key, _ in ready.select():
            if key.data:
                if key.fileobj.getsockname() not in (key.data, address(key.data).encode()):
                    report("the server's socket %s is named %r" % (key.data, key.fileobj.getsockname()))
                ready.register(key.fileobj.accept()[0], selectors.EVENT_READ)
                continue
            ready.unregister(key.fileobj)
            with key.fileobj as connection:
                try:
                    request = connection.recv(200)
                    loop, number = request.split()
                    if int(number) <= last.get(loop, -1):
                        report("the server got %r again" % request)
                    last[loop] = int(number)
                    connection.sendall(request)
                except (OSError, ValueError) as e:
                    report("the server: %r" % e)


def ask_forever(loop, name, timeout):
    for number in itertools.count():
        request = b"%s %d" % (loop.encode(), number)
        try:
            with socket.socket(socket.AF_UNIX) as connection:
                connection.settimeout(timeout)
                connection.connect(address(name))
                connection.sendall(request)
                if connection.recv(200) != request:
                    raise EOFError
        except (OSError, EOFError) as e:
            report("%s, request %d to %s: %r" % (loop, number, name, e))
            time.sleep(0.1)
        if number % 5 == 0:
            os.symlink(str(number), "/share/new-" + loop)
            os.rename("/share/new-" + loop, "/share/progress/" + loop)
        time.sleep(float(os.environ.get("PAUSE", 0.002)))


def ask(client, names):
    """With a timeout, Python connects without blocking."""
    for i, name in enumerate(names):
        if os.fork() == 0:
            ask_forever("%s-%d" % (client, i), name, 300 if i % 2 else None)
    os.wait()


if sys.argv[1] == "serve":
    serve(sys.argv[2:])
else:
    ask(sys.argv[2], sys.argv[3:])
