# SPDX-License-Identifier: GPL-2.0
"""Executes one program's operations: program.py RUN NAME [in | out | restarted NUMBER]. See README.md.

Requests and results are symbolic links on /share, so the control channel needs no descriptor and no local connection.
"""
import errno
import fcntl
import itertools
import json
import os
import select
import signal
import socket
import struct
import sys
import termios
import threading
import time
import weakref
import zlib

RUN, NAME = int(sys.argv[1]), sys.argv[2]
PORTS = 10000 + RUN % 1000 * 20
EVENTS = {"in": select.POLLIN, "rdhup": select.POLLRDHUP, "hup": select.POLLHUP, "err": select.POLLERR}
TYPES = {"stream": socket.SOCK_STREAM, "packet": socket.SOCK_SEQPACKET, "datagram": socket.SOCK_DGRAM}
TCP_CLOSE_WAIT = 8
RECORD = 100
handles: dict = {}  # a socket, or the unbuffered file of a pipe
threads: dict = {}
received: list = []  # what the attempts of the current `receive` have read
senders: weakref.WeakKeyDictionary = weakref.WeakKeyDictionary()  # the address from which each socket has last received
automatic: dict = {}  # numbers the names that the kernel has chosen, in the order in which this program has seen them
patience = 1.0


def address(name: str) -> tuple:
    """Translate run/1a, tmp/1a, @1a and HOST:1 into the family and the address of this run."""
    if ":" in name:
        host, port = name.rsplit(":", 1)
        return socket.AF_INET6 if ":" in host else socket.AF_INET, (host, PORTS + int(port))
    top, _, rest = name.partition("/")
    return socket.AF_UNIX, f"/{top}/local{RUN}/{rest}" if rest else f"\0local{RUN}/{name[1:]}"


def shown(name) -> str:
    if isinstance(name, tuple):
        return f"{name[0]}:{name[1] - PORTS if 0 <= name[1] - PORTS < 20 else '*'}"
    name = os.fsdecode(name or "")
    if len(name) == 6 and name[0] == "\0":
        return f"automatic {automatic.setdefault(name, len(automatic))}"
    return name.replace(f"local{RUN}/", "").replace("\0", "@") if "local" in name else "unnamed"


def vacant(name: str) -> str:
    """Prepare a path as a starting server does."""
    path = address(name)[1]
    os.makedirs(os.path.dirname(path), exist_ok=True)
    if os.path.lexists(path):
        os.unlink(path)
    return path


def make(kind: str, name: str) -> socket.socket:
    made = socket.socket(address(name)[0], TYPES[kind])
    if made.family != socket.AF_UNIX and kind == "stream":
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return made


def keep(handle: str, file) -> None:
    os.set_blocking(file.fileno(), False)
    handles[handle] = file


def is_ready(file, event: int, seconds: float) -> bool:
    poll = select.poll()
    poll.register(file, event)
    return bool(poll.poll(seconds * 1000))


def describe(file) -> str:
    poll = select.poll()
    poll.register(file, sum(EVENTS.values()))
    events = sum(mask for _, mask in poll.poll(0))
    words = [word for word, mask in EVENTS.items() if events & mask]
    is_socket = isinstance(file, socket.socket)
    if not file.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN) if is_socket else file.readable():
        words.append("unread=%d" % struct.unpack("i", fcntl.ioctl(file, termios.FIONREAD, bytes(4))))
    if is_socket and file.family != socket.AF_UNIX and file.type == socket.SOCK_STREAM:
        words += ["close-wait"] * (file.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1)[0] == TCP_CLOSE_WAIT)
    return " ".join(words)


def do_state() -> dict:
    return {handle: describe(file) for handle, file in handles.items() if handle not in threads}


def do_bind(handle, kind, name, credentials=""):
    made = make(kind, name)
    if credentials:
        made.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    made.bind(vacant(name) if "/" in name else address(name)[1])
    if kind != "datagram":
        made.listen()
    keep(handle, made)


def do_spell(handle, kind, name, prefix):
    """Bind with `prefix` in place of the path's first slash. It may be relative to the root directory."""
    made = make(kind, name)
    os.chdir("/")
    made.bind(prefix.strip("'") + vacant(name)[1:])
    if kind != "datagram":
        made.listen()
    keep(handle, made)


def do_replace(handle, kind, temporary, name):
    """Replace a socket without a moment in which its path refuses clients."""
    with handles[handle]:
        do_bind(handle, kind, temporary)
        do_rename(handle, temporary, name)


def do_chmod(_handle, name, mode):
    os.chmod(address(name)[1], int(mode, 8))


def do_chown(_handle, name, user):
    os.chown(address(name)[1], int(user), int(user))


def do_stat(_handle, name):
    file = os.stat(address(name)[1])
    return f"{file.st_mode:o} {file.st_uid}:{file.st_gid}"


def do_unlink(_handle, name):
    os.unlink(address(name)[1])


def do_autobind(handle):
    keep(handle, made := socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    made.bind("")


def do_join(handle, name):
    """Connect a datagram socket after the other nodes have learned its name."""
    time.sleep(patience / 10)
    handles[handle].connect(address(name)[1])


def do_pause():
    """Wait until the other nodes have noticed a takeover. A repeated attempt would leave a client with the old server."""
    time.sleep(patience / 10 if patience > 1 else 0)


def do_rebind(handle):
    """Replace a datagram socket faster than another node can notice."""
    os.unlink(path := handles[handle].getsockname())
    do_close(handle)
    keep(handle, made := socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    made.bind(path)


def do_connect(handle, kind, name, own=""):
    handles.pop(handle, None)  # an earlier attempt may have succeeded
    made = make(kind, name)
    if own:
        made.bind("" if own == "automatic" else vacant(own) if "/" in own else address(own)[1])
    made.settimeout(patience)
    made.connect(address(name)[1])
    made.settimeout(None)
    keep(handle, made)


def do_accept(handle, listener):
    accepted, client = handles[listener].accept()
    keep(handle, accepted)
    return f"from {shown(client)}" if accepted.family == socket.AF_UNIX else "ok"


def do_rename(_handle, old, new):
    os.rename(address(old)[1], address(new)[1])


def do_link(_handle, old, new):
    os.link(address(old)[1], vacant(new))


def do_symlink(_handle, old, new):
    os.symlink(address(old)[1], vacant(new))


def do_mkfifo(_handle, name):
    os.mkfifo(vacant(name))


def do_open(handle, name, mode):
    access = {"r": os.O_RDONLY, "w": os.O_WRONLY, "r+": os.O_RDWR}[mode]
    keep(handle, open(os.open(address(name)[1], access | os.O_NONBLOCK), mode + "b", 0))


def write(file, data: bytes) -> None:
    while True:
        try:
            if not (data := data[os.write(file.fileno(), data):]):
                return
        except BlockingIOError:
            if not is_ready(file, select.POLLOUT, patience * 20):
                raise TimeoutError from None


def do_send(handle, size, to=""):
    data = (b"%s %s," % (NAME.encode(), size.encode()) * int(size))[:int(size)]
    if to:
        handles[handle].sendto(data, address(to)[1])
    else:
        write(handles[handle], data)


def do_reply(handle, size):
    handles[handle].sendto(bytes(int(size)), senders[handles[handle]])


def do_pass(handle, _receiver):
    socket.send_fds(handles[handle], [b"descriptor"], [fd := os.eventfd(0)])
    os.close(fd)


def do_urgent(handle, _receiver):
    handles[handle].send(b"!", socket.MSG_OOB)


def do_take_urgent(handle):
    return handles[handle].recv(1, socket.MSG_OOB).decode()


def read(file, size: int) -> tuple[bytes, str]:
    """Return the data, and what has accompanied it."""
    if not isinstance(file, socket.socket):
        return os.read(file.fileno(), size), ""
    data, controls, _, sender = file.recvmsg(size, 256)
    senders[file] = sender
    words = [f"from {shown(sender)}"] if file.type == socket.SOCK_DGRAM else []
    for _, kind, value in controls:
        if kind == socket.SCM_CREDENTIALS and data:
            words.append("user %d:%d" % struct.unpack("iii", value)[1:])
        elif kind == socket.SCM_RIGHTS:
            words.append(os.readlink("/proc/self/fd/%d" % struct.unpack("i", value)))
            os.close(*struct.unpack("i", value))
    return data, " ".join(words)


def do_read(handle, size):
    data = read(handles[handle], int(size))[0]
    return f"{len(data)} bytes {zlib.crc32(data):x}"


def do_receive(handle):
    """Read all that has arrived. A byte stream has no boundaries, so only its descriptors and users are listed."""
    file = handles[handle]
    kind = getattr(file, "type", socket.SOCK_STREAM)
    try:
        while (message := read(file, 1 << 17))[0] or kind == socket.SOCK_DGRAM:
            received.append(message)
        end = "end of file"
    except BlockingIOError:
        end = "no more"
    except OSError as error:
        received.append((b"", errno.errorcode[error.errno]))
        end = "error"
    parts = [list(message) for message in received]
    for i in range(len(parts) - 1, 0, -1):
        if kind == socket.SOCK_STREAM and parts[i][0] and parts[i][1].startswith(parts[i - 1][1]):
            parts[i - 1:i + 1] = [[parts[i - 1][0] + parts[i][0], parts[i][1]]]
    return ", ".join([f"{len(data)} bytes {zlib.crc32(data):x} {extra}".strip() for data, extra in parts] + [end])


def do_names(handle):
    return f"{shown(handles[handle].getsockname())} to {shown(handles[handle].getpeername())}"


def do_peer(handle):
    return "user %d:%d" % struct.unpack("iii", handles[handle].getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1:]


def do_shutdown(handle, how):
    handles[handle].shutdown({"read": socket.SHUT_RD, "write": socket.SHUT_WR, "both": socket.SHUT_RDWR}[how])


def do_close(handle):
    handles.pop(handle).close()


def do_reset(handle):
    handles[handle].setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    do_close(handle)


def flood(file, stop: threading.Event) -> None:
    """Write small records. On a byte stream, some writes block, because they exceed the buffer of a pipe or UNIX socket."""
    is_stream = not isinstance(file, socket.socket) or file.type == socket.SOCK_STREAM
    records = (b"%*d" % (RECORD, number) for number in itertools.count(1))
    counts = itertools.cycle([1] * 300 + [3000] * is_stream)
    os.set_blocking(file.fileno(), True)
    try:
        while not stop.wait(0.01):
            for count in itertools.islice(counts, 8):
                write(file, b"".join(itertools.islice(records, count)))
        write(file, b"end".rjust(RECORD))
    finally:
        os.set_blocking(file.fileno(), False)


def absorb(file, _stop: threading.Event) -> None:
    number, record = 1, b""
    while record.strip() != b"end":
        if len(record) == RECORD:
            if record != b"%*d" % (RECORD, number):
                raise OSError(errno.EILSEQ, "")
            number, record = number + 1, b""
        is_ready(file, select.POLLIN, 3600)
        if not (data := os.read(file.fileno(), RECORD - len(record))):
            raise OSError(errno.ENODATA, "")
        record += data


def in_background(work):
    def begin(handle):
        file, stop, result = handles[handle], threading.Event(), []
        thread = threading.Thread(target=lambda: result.append(outcome(work, file, stop)), daemon=True)
        threads[handle] = thread, stop, result
        thread.start()
    return begin


do_flood, do_absorb = in_background(flood), in_background(absorb)


def do_stop(handle):
    thread, stop, result = threads.pop(handle)
    stop.set()
    thread.join(patience)
    return result[0] if result else "timeout"


def do_as(handle, user, operation, *arguments):
    os.setresgid(int(user), int(user), 0)
    os.setresuid(int(user), int(user), 0)
    try:
        return globals()["do_" + operation](handle, *arguments)
    finally:
        os.setresuid(0, 0, 0)
        os.setresgid(0, 0, 0)


def outcome(function, *arguments):
    try:
        result = function(*arguments)
        return "ok" if result is None else result
    except KeyError:
        return "no handle"
    except TimeoutError:
        return "timeout"
    except OSError as error:
        # A reboot removes the file of a closed socket, as a cleaner of /tmp may on one machine.
        return "ECONNREFUSED" if error.errno == errno.ENOENT else errno.errorcode[error.errno]


def execute(words: list[str], expected, repeat: bool):
    """A relay takes time, so an operation that may be repeated has `patience` to give the expected result."""
    deadline = time.monotonic() + patience
    received.clear()
    while True:
        result = outcome(globals()["do_" + words[0].replace("-", "_")], *words[1:])
        if isinstance(result, dict) and expected is not None:
            result = {handle: result.get(handle) for handle in expected}
        if not repeat or result == expected or time.monotonic() > deadline:
            return result
        time.sleep(0.02)


def request(number: int) -> dict:
    idle = 0.0
    while not os.path.lexists(path := f"/share/local{RUN}/{NAME}{number}"):
        if not os.path.isdir(os.path.dirname(path)):
            os._exit(0)
        time.sleep(pause := min(0.002 + idle / 10, 0.05))
        idle += pause
    return json.loads(os.readlink(path))


def main(pipe: str = "", first: str = "0") -> None:
    global patience
    os.umask(0)
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)
    if pipe in ("in", "out"):
        fd = int(pipe == "out")
        os.set_inheritable(fd, False)
        keep("0", open(fd, "wb" if fd else "rb", 0))
    for number in range(int(first), sys.maxsize):
        asked = request(number)
        patience = asked["patience"]
        if asked["words"] == ["restart"]:
            if first != str(number) or pipe != "restarted":
                os.execv(sys.executable, [sys.executable, "-S", *sys.argv[:3], "restarted", str(number)])
            result = "ok"
        else:
            result = execute(asked["words"], asked["expected"], asked["repeat"])
        os.symlink(json.dumps(result), f"/share/local{RUN}/{NAME}{number}.result")


main(*sys.argv[3:])
