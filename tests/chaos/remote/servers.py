# SPDX-License-Identifier: GPL-2.0
"""The workload's own servers, which run on the nodes: servers.py ROLE NAME

Each instance has a random identity and numbers its replies, so that a client notices a rollback. It also appends
numbered heartbeats to /share/beats/NAME. The order of the lines shows two instances running at once without
comparing the nodes' clocks. The servers use blocking calls in several threads, and import little to stay small.
"""
import _socket as socket
import _thread
import os
import sys
import time

BACK_PORT, UDP_PORT, CHECKED_PORT, POOL_PORT, ECHO_PORT, FRONT_PORT = 7001, 7002, 7003, 7004, 7005, 8081
LARGE_PORT, PACKAGED_PORT, SHADOWED_PORT = 7006, 7007, 7008
SHADOWED_DATA, SHADOWED_LOG = "/srv/shadowed", "/var/log/shadowed/log"
BACK_SOCKET, FRONT_SOCKET = "/run/back/back.sock", "/run/front/front.sock"
SLOWDOWN = 10 if os.path.exists("/usr/local/lib/netssi-guest") else 1  # wakeups are expensive in an emulated guest
HEARTBEAT_SECONDS = 0.1 * SLOWDOWN
DATAGRAM_SECONDS = 0.01  # the time to serve one, so that a migration often finds others unread

identity = os.urandom(4).hex().encode()
replies = 0
lock = _thread.allocate_lock()


def spawn(function, *args):
    _thread.start_new_thread(function, args)


def stamp(word):
    global replies
    with lock:
        replies += 1
        return b"%s %s %d\n" % (word.strip(), identity, replies)


def heartbeats(name):
    number = 0
    while True:
        number += 1
        with open("/share/beats/" + name, "ab") as file:
            file.write(b"%s %d %s\n" % (identity, number, os.readlink("/etc/nodename").encode()))
        time.sleep(HEARTBEAT_SECONDS)


def receive(connection, end):
    """Return one message. The peer sends the next one only after the reply."""
    message = b""
    while not message.endswith(end):
        more = connection.recv(1024)
        if not more:
            raise EOFError
        message += more
    return message


def serve(connection, end, reply):
    try:
        while True:
            connection.sendall(reply(receive(connection, end)))
    except EOFError:
        pass
    except OSError as error:
        print("connection:", error, flush=True)
    connection.close()


def listen(address, end, reply):
    unix = isinstance(address, str)
    listener = socket.socket(socket.AF_UNIX if unix else socket.AF_INET)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if unix and os.access(address, os.F_OK):
        os.unlink(address)
    listener.bind(address)
    listener.listen(256)

    def accept():
        while True:
            spawn(serve, socket.socket(fileno=listener._accept()[0]), end, reply)
    spawn(accept)


def echo_datagrams(address):
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
    server.bind(address)

    def answer():
        while True:
            word, client = server.recvfrom(1024)
            try:
                server.sendto(stamp(word), client)
            except OSError as error:
                print("sendto:", error, flush=True)
            time.sleep(DATAGRAM_SECONDS)
    spawn(answer)


class Front:
    """Answers `GET /.../ROUTE/WORD`. ROUTE is direct, or a connection to the back end such as tcp-new or unix-kept."""

    def __init__(self):
        self.kept = {}

    def reply(self, request):
        route, word = request.split()[1].decode().split("/")[-2:]
        status, body = (200, stamp(word.encode())) if route == "direct" else self.ask(route, word.encode())
        return b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)

    def ask(self, route, word):
        back, step = self.kept.pop(route, None), "connect"
        try:
            if not back:
                unix, datagrams = route.startswith("unix"), route.startswith("udp")
                back = socket.socket(socket.AF_UNIX if unix else socket.AF_INET,
                                     socket.SOCK_DGRAM if datagrams else socket.SOCK_STREAM)
                back.settimeout(20 if datagrams else None)
                back.connect(BACK_SOCKET if unix else ("127.0.0.1", BACK_PORT))
            step = "send"
            back.sendall(word + b"\n")
            step = "receive"
            body = receive(back, b"\n")
            while route.startswith("udp") and not body.startswith(word):  # a migration may duplicate a datagram
                body = receive(back, b"\n")
        except (OSError, EOFError) as error:
            back.close()
            return 500, f"{type(error).__name__} in {step} on {os.readlink('/etc/nodename')}".encode()
        if route.endswith("kept"):
            self.kept[route] = back
        else:
            back.close()
        return 200, body


def change_memory(on_wrong=lambda: None):
    """Keep changing enough private and shared memory for the memory stream, and exit if a page is wrong."""
    import mmap
    regions = [mmap.mmap(-1, 12 << 20, flags) for flags in (mmap.MAP_PRIVATE, mmap.MAP_SHARED)]
    versions = {}
    pages = [(region, at) for at in range(0, 12 << 20, mmap.PAGESIZE) for region in regions]
    for step in range(1 << 62):
        index = step * 2731 % len(pages)
        region, at = pages[index]
        if int.from_bytes(region[at:at + 8]) != versions.get(index, 0):
            print("page", index, "is wrong", flush=True)
            on_wrong()
            os._exit(1)
        versions[index] = step + 1
        region[at:at + 8] = versions[index].to_bytes(8)
        if step > len(pages) and step % 10 == 0:
            time.sleep(0.05 * SLOWDOWN)


def report_mixture():
    """An exit alone would look like an ordinary failover."""
    with open("/share/beats/shadowed", "ab") as file:
        file.write(b"%s mixed %s\n" % (identity, os.readlink("/etc/nodename").encode()))


def change_file():
    """Keep a counter both in memory and in a file."""
    fd = os.open(SHADOWED_DATA + "/counter", os.O_RDWR | os.O_CREAT)
    for step in range(1 << 62):
        os.pwrite(fd, step.to_bytes(8), 0)
        time.sleep(0.05 * SLOWDOWN)
        if os.pread(fd, 8, 0) != step.to_bytes(8):
            report_mixture()


def use_local_files() -> None:
    """Keep a log open, and always have a closed temporary file that is read later."""
    earlier = ""
    while True:
        with open(SHADOWED_LOG, "a") as log:
            path = "/tmp/shadowed-" + os.urandom(8).hex()
            with open(path, "w") as file:
                file.write(path)
            print(path, file=log, flush=True)
            time.sleep(0.7 * SLOWDOWN)
        try:
            if earlier:
                os.unlink(earlier)
        except FileNotFoundError:
            report_mixture()
        earlier = path


def submit_requests():
    """Keep writing, syncing and reading a file with Linux AIO, and exit if a request is lost or wrong."""
    import ctypes
    import errno
    import struct
    setup, submit, get_events = (206, 209, 208) if os.uname().machine == "x86_64" else (0, 2, 4)
    call, context, fd = ctypes.CDLL(None, use_errno=True).syscall, ctypes.c_ulong(), os.memfd_create("requests")
    data, event = ctypes.create_string_buffer(8), ctypes.create_string_buffer(32)

    def request(opcode, size):
        control = ctypes.create_string_buffer(struct.pack("16xHhIQQ24x", opcode, 0, fd, size and ctypes.addressof(data), size))
        done = call(submit, context, 1, ctypes.byref(ctypes.c_void_p(ctypes.addressof(control))))
        while done == 1 and call(get_events, context, 1, 1, event, None) != 1:
            done = ctypes.get_errno() == errno.EINTR  # fencing interrupts the wait
        return done == 1 and struct.unpack("16xq8x", event) == (size,)

    works = call(setup, 1024, ctypes.byref(context)) == 0
    while works:
        data.raw = written = os.urandom(8)
        works = request(1, 8) and request(2, 0)
        data.raw = bytes(8)
        works = works and request(0, 8) and data.raw == written
        time.sleep(0.01 * SLOWDOWN)
    print(f"an AIO request failed; the last errno is {ctypes.get_errno()}", flush=True)
    os._exit(1)


def main(role, name):
    _thread.stack_size(256 << 10)
    if role == "back":
        listen(("127.0.0.1", BACK_PORT), b"\n", stamp)
        listen(BACK_SOCKET, b"\n", stamp)
        echo_datagrams(("127.0.0.1", BACK_PORT))
    elif role == "front":
        front = Front()
        listen(("", FRONT_PORT), b"\r\n\r\n", front.reply)
        listen(FRONT_SOCKET, b"\r\n\r\n", front.reply)
    elif role == "udp":
        echo_datagrams(("", UDP_PORT))
    elif role == "large":
        spawn(change_memory)
        spawn(submit_requests)
        listen(("", LARGE_PORT), b"\n", stamp)
    elif role == "shadowed":
        spawn(change_memory, report_mixture)
        spawn(change_file)
        spawn(use_local_files)
        listen(("", SHADOWED_PORT), b"\n", stamp)
    else:
        ports = {"checked": CHECKED_PORT, "pool": POOL_PORT, "echo": ECHO_PORT, "packaged": PACKAGED_PORT}
        listen(("", ports[role]), b"\n", stamp)
    heartbeats(name)


if __name__ == "__main__":
    main(*sys.argv[1:])
