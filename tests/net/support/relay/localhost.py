# SPDX-License-Identifier: GPL-2.0
"""The servers and clients of localhost.sh."""
import contextlib, os, socket, sys, threading


def background(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def answer(connection, text):
    with connection, contextlib.suppress(OSError):
        while connection.recv(99):
            connection.sendall(text)


def run_server(server, text):
    while True:
        if server.type == socket.SOCK_DGRAM:
            with contextlib.suppress(OSError):
                server.sendto(text, server.recvfrom(99)[1])
        else:
            background(answer, server.accept()[0], text)


def unix_type(path):
    return socket.SOCK_DGRAM if path.endswith(".dgram") else socket.SOCK_STREAM


def inet_address(name):
    host, _, port = name.rpartition(":")
    return host or "127.0.0.1", int(port)


def serve(text, *names):
    for name in names:
        if name.startswith("/"):
            os.makedirs(os.path.dirname(name), exist_ok=True)
            with contextlib.suppress(FileNotFoundError):
                os.unlink(name)
            server = socket.socket(socket.AF_UNIX, unix_type(name))
            server.bind(name)
            if server.type == socket.SOCK_STREAM:
                server.listen()
        elif name.endswith("/udp"):
            server = socket.socket(type=socket.SOCK_DGRAM)
            server.bind(("127.0.0.1", int(name[:-4])))
        elif name.endswith("/6"):
            server = socket.create_server(("::1", int(name[:-2])), family=socket.AF_INET6)
        else:
            server = socket.create_server(inet_address(name))
        background(run_server, server, text.encode())


def connect(name):
    if name.startswith("/"):
        client, address = socket.socket(socket.AF_UNIX, unix_type(name)), name
        if client.type == socket.SOCK_DGRAM:
            client.bind("")
    elif name.endswith("/udp"):
        client, address = socket.socket(type=socket.SOCK_DGRAM), ("127.0.0.1", int(name[:-4]))
    elif name.endswith("/6"):
        client, address = socket.socket(socket.AF_INET6), ("::1", int(name[:-2]))
    else:
        client, address = socket.socket(), inet_address(name)
    client.settimeout(20)
    client.connect(address)
    return client


def query(name, kept=None):
    try:
        client = kept[name] if kept and name in kept else connect(name)
        client.send(b"?")
        text = client.recv(99).decode()
    except TimeoutError:
        return "timeout"
    except OSError:
        return "-"
    if kept is None:
        client.close()
    else:
        kept[name] = client
    return text or "-"


def control(connection):
    kept = {}
    with connection, connection.makefile("rw") as f:
        for line in f:
            verb, *names = line.split()
            for name in names if verb == "drop" else ():
                kept.pop(name).close()
            answers = [] if verb == "drop" else [query(name, kept if verb == "hold" else None) for name in names]
            print(*answers, file=f)
            print(".", file=f, flush=True)


if sys.argv[1] == "reach":
    print(*map(query, sys.argv[2:]))
elif sys.argv[1] == "serve":
    serve(*sys.argv[2:])
    threading.Event().wait()
else:
    serve(*sys.argv[3:])
    listener = socket.create_server(("", int(sys.argv[2])))
    while True:
        control(listener.accept()[0])
