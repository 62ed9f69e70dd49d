# SPDX-License-Identifier: GPL-2.0
"""The servers and clients of unix-names.sh. A name that ends in .dgram is a datagram socket, and one that starts with @ is abstract."""
import contextlib, ctypes, errno, os, select, socket, struct, sys, time


def make(name):
    return socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM if name.endswith(".dgram") else socket.SOCK_STREAM)


def bind(name):
    """DIRECTORY:NAME binds a relative name."""
    s = make(name)
    if ":" in name:
        directory, name = name.split(":")
        os.chdir(directory)
    elif name[0] == "/":
        os.makedirs(os.path.dirname(name), exist_ok=True)
    s.bind(name.replace("@", "\0"))
    if s.type == socket.SOCK_STREAM:
        s.listen()
    return s


def serve(text, *names):
    sockets = [bind(name) for name in names]
    while True:
        s = select.select(sockets, [], [])[0][0]
        with contextlib.suppress(OSError, TypeError):
            if s.type == socket.SOCK_DGRAM:
                s.sendto(text.encode(), s.recvfrom(9)[1])
                continue
            with s.accept()[0] as c:
                fds = socket.recv_fds(c, 9, 1)[1]
                for fd in fds:
                    os.close(fd)
                c.send((text + "+fd" * len(fds)).encode())


def connect_within(name):
    """Answers with the name of a connection to itself."""
    server, client = bind(name), make(name)
    client.connect(server.getsockname())
    with server.accept()[0]:
        while True:
            with server.accept()[0] as c:
                c.recv(9)
                c.send(client.getpeername().replace(b"\0", b"@"))


def ask_datagram(s, name, connects):
    own = f"/run/asker/{time.time_ns()}"
    os.makedirs(os.path.dirname(own), exist_ok=True)
    s.bind(own)
    try:
        if connects:
            s.connect(name)
        s.sendto(b"?", name)
        text, sender = s.recvfrom(99)
        return text if sender == name else f"from-{sender}".encode()
    finally:
        os.unlink(own)


def ask(name):
    """fd:NAME passes a descriptor, connect:NAME connects a datagram socket, and name:NAME returns the peer's name."""
    how, _, name = name.rpartition(":")
    with make(name) as s:
        s.settimeout(10)
        try:
            if s.type == socket.SOCK_DGRAM:
                return ask_datagram(s, name, how == "connect").decode()
            s.connect(name.replace("@", "\0"))
            if how == "name":
                return s.getpeername()
            socket.send_fds(s, [b"?"], [0]) if how == "fd" else s.send(b"?")
            return s.recv(99).decode() or "closed"
        except (BrokenPipeError, ConnectionResetError):
            return "closed"
        except OSError as e:
            return errno.errorcode.get(e.errno, "timeout")


def repeat(name, mark):
    """Creates the file `mark` after each answer. Only an error ends the loop, because a freeze may lose an answer."""
    s = make(name)
    s.bind("")
    s.connect(name)
    s.settimeout(1)
    while not time.sleep(0.1):
        with contextlib.suppress(TimeoutError):
            s.send(b"?")
            s.recv(99)
            open(mark, "w").close()


def mount(directory):
    device = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0"
    assert ctypes.CDLL(None).mount(b"test", directory.encode(), b"fuse", 0, options.encode()) == 0
    return device


def hang(directory):
    """Mounts a FUSE file system that never answers."""
    mount(directory)
    time.sleep(600)


def store(directory):
    """Mounts a FUSE file system that can hold one socket."""
    LOOKUP, GETATTR, MKNOD, INIT = 1, 3, 8, 26
    attributes = {node: struct.pack("=Q52xII20x", node, mode, 1) for node, mode in ((1, 0o40755), (2, 0o140755))}
    entry = struct.pack("=Q32x", 2) + attributes[2]
    device, exists = mount(directory), False
    while True:
        operation, unique, node = struct.unpack_from("=4xIQQ", os.read(device, 1 << 20))
        exists |= operation == MKNOD
        body = {INIT: struct.pack("=II12xI40x", 7, 31, 4096), GETATTR: bytes(16) + attributes.get(node, b""),
                LOOKUP: entry * exists, MKNOD: entry}.get(operation, b"")
        error = 0 if body else errno.ENOENT if operation == LOOKUP else errno.ENOSYS
        with contextlib.suppress(FileNotFoundError):  # some requests take no reply
            os.write(device, struct.pack("=IiQ", 16 + len(body), -error, unique) + body)


if sys.argv[1] == "ask":
    print(*map(ask, sys.argv[2:]))
else:
    globals()[sys.argv[1]](*sys.argv[2:])
