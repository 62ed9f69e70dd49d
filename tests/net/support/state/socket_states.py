# SPDX-License-Identifier: GPL-2.0
"""socket_states.py GROUP [VIP]: put sockets into the states of GROUP, and verify them on SIGUSR1.

Each case is a generator. It sets up its state before the `yield` and verifies it afterwards, which consumes
the state. The program prints "ready", and later a line for each failure and "verified". With VIP, it waits
for a client on port 7001 to send data and reset the connection.
"""
import errno, os, select, signal, struct, sys, time
from socket import *

SO_ZEROCOPY, MSG_ZEROCOPY, SO_PASSPIDFD, SO_PEEK_OFF, SO_LOCK_FILTER, UDP_CORK = 60, 0x4000000, 76, 42, 44, 1
SO_PEERGROUPS = 59
RECVERR = {AF_INET: (IPPROTO_IP, 11), AF_INET6: (IPPROTO_IPV6, 25)}
LOCAL = {AF_INET: "127.0.0.1", AF_INET6: "::1"}
DIR = "/run/socket-states/"
USER = (4242, 4243, 4244, 4245)  # the UID, the GID and two groups
groups = {}


def case(group, *variants):
    def add(fn):
        groups.setdefault(group, []).extend((fn, v if type(v) is tuple else (v,)) for v in variants or [()])
        return fn
    return add


def same(got, wanted):
    assert got == wanted, "%.200r, not %.200r" % (got, wanted)


def outcome(fn, *args):
    try:
        return fn(*args)
    except OSError as e:
        return errno.errorcode[e.errno]


def wait(s, event):
    p = select.poll()
    p.register(s, event)
    end = time.monotonic() + 20
    while not any(events & event for _, events in p.poll(100)):
        assert time.monotonic() < end, "no event %d" % event


def connection(family=AF_INET):
    with create_server((LOCAL[family], 0), family=family) as server:
        client = create_connection(server.getsockname()[:2])
        return client, server.accept()[0]


def abort(s):
    s.setsockopt(SOL_SOCKET, SO_LINGER, struct.pack("ii", 1, 0))
    s.close()


def unix(kind, name=None):
    s = socket(AF_UNIX, kind)
    if name:
        s.bind(name)
    return s


def listener(name, kind=SOCK_STREAM):
    s = unix(kind, name)
    s.listen()
    s.settimeout(10)
    return s


def caller(name, kind=SOCK_STREAM):
    s = unix(kind)
    s.connect(name)
    return s


def as_user(fn, *args):
    own_groups = os.getgroups()
    os.setgroups(USER[2:])
    os.setegid(USER[1])
    os.seteuid(USER[0])
    result = fn(*args)
    os.seteuid(0)
    os.setegid(0)
    os.setgroups(own_groups)
    return result


def peer_ids(s):
    ids = s.getsockopt(SOL_SOCKET, SO_PEERCRED, 12)[4:] + s.getsockopt(SOL_SOCKET, SO_PEERGROUPS, 64)
    return struct.unpack("%di" % (len(ids) // 4), ids)


# ---- Pending errors ----

@case("errors", (AF_INET, "SO_ERROR"), (AF_INET6, "SO_ERROR"), (AF_INET, "connect"))
def refused(family, how):
    s, to = socket(family), (LOCAL[family], 7010)
    s.setblocking(False)
    s.connect_ex(to)
    wait(s, select.POLLERR)
    yield
    same(s.connect_ex(to) if how == "connect" else s.getsockopt(SOL_SOCKET, SO_ERROR), errno.ECONNREFUSED)


@case("errors")
def unreachable():
    """The test gives the node a firewall rule that rejects this port."""
    s = socket()
    s.setblocking(False)
    s.connect_ex(("127.0.0.1", 7009))
    wait(s, select.POLLHUP)
    yield
    same(s.getsockopt(SOL_SOCKET, SO_ERROR), errno.EHOSTUNREACH)


@case("errors", (AF_INET, b""), (AF_INET6, b""), (AF_INET, b"last words" * 2000))
def reset(family, data):
    s, peer = connection(family)
    peer.sendall(data)
    while data and len(s.recv(len(data), MSG_PEEK)) < len(data):
        pass
    abort(peer)
    wait(s, select.POLLERR)
    yield
    same(s.recv(len(data), MSG_WAITALL) if data else b"", data)
    same([outcome(s.recv, 1), outcome(s.recv, 1), outcome(s.send, b"x")], ["ECONNRESET", b"", "EPIPE"])


@case("errors")
def reset_by_client():
    if len(sys.argv) > 2:
        with create_server((sys.argv[2], 7001)) as server:
            s = server.accept()[0]
        wait(s, select.POLLERR)
    yield
    if len(sys.argv) > 2:
        same([s.recv(99), outcome(s.recv, 1)], [b"request", "ECONNRESET"])


@case("errors")
def reset_after_end():
    s, peer = connection()
    peer.close()
    wait(s, select.POLLRDHUP)
    s.send(b"too late")
    wait(s, select.POLLERR)
    yield
    same([s.recv(1), s.getsockopt(SOL_SOCKET, SO_ERROR)], [b"", errno.EPIPE])


@case("errors", (AF_INET, False), (AF_INET6, False), (AF_INET, True))
def udp_refused(family, unread):
    s, peer = socket(family, SOCK_DGRAM), socket(family, SOCK_DGRAM)
    peer.bind((LOCAL[family], 0))
    s.connect(peer.getsockname())
    if unread:
        peer.sendto(b"answer", s.getsockname())
        wait(s, select.POLLIN)
    peer.close()
    s.send(b"question")
    wait(s, select.POLLERR)
    yield
    s.setblocking(False)
    same([outcome(s.recv, 9), outcome(s.recv, 9)], ["ECONNREFUSED", b"answer" if unread else "EAGAIN"])


@case("errors", AF_INET, AF_INET6)
def error_queue(family):
    def fill():
        s = socket(family, SOCK_DGRAM)
        s.setsockopt(*RECVERR[family], 1)
        for data, address in zip((b"first", b"the second"), to):
            s.getsockopt(SOL_SOCKET, SO_ERROR)
            s.sendto(data, address)
            wait(s, select.POLLERR)
        return s

    def read(s):
        return [s.getsockopt(SOL_SOCKET, SO_ERROR)] + [outcome(s.recvmsg, 99, 999, MSG_ERRQUEUE) for _ in range(3)]

    to = [(LOCAL[family], port) for port in (7010, 7011)]
    s, wanted = fill(), read(fill())
    yield
    same(read(s), wanted)


@case("errors", SOCK_STREAM, SOCK_SEQPACKET)
def unix_reset(kind):
    s, peer = as_user(socketpair, AF_UNIX, kind)
    s.send(b"never read")
    peer.close()
    yield
    same(peer_ids(s), USER)
    same([outcome(s.recv, 1), outcome(s.recv, 1)], ["ECONNRESET", b""])


# ---- Unread data of UNIX sockets ----

@case("unread", (DIR + "backlog", SOCK_STREAM, False), ("\0socket-states-backlog", SOCK_SEQPACKET, False))
@case("nameless", (DIR + "closed", SOCK_STREAM, True), ("\0socket-states-closed-client", SOCK_SEQPACKET, True))
def backlog(name, kind, closes):
    server, clients = listener(name, kind), [caller(name, kind) for _ in range(4)]
    for i, c in enumerate(clients[:3]):
        c.send(b"request %d" % i * 300)
    clients[1].shutdown(SHUT_WR)
    clients[2].close() if closes else clients[2].shutdown(SHUT_WR)
    yield
    for i, c in enumerate(clients):
        s = server.accept()[0]
        s.setblocking(False)
        same(outcome(s.recv, 9999), b"request %d" % i * 300 if i < 3 else "EAGAIN")
        same(outcome(s.recv, 1), b"" if i in (1, 2) else "EAGAIN")
        if i != 2:
            s.send(b"answer %d" % i)
            same(c.recv(99, MSG_DONTWAIT), b"answer %d" % i)
    server.setblocking(False)
    same(outcome(server.accept), "EAGAIN")


@case("unread", (DIR + "pids", None), ("\0socket-states-pids", None), (DIR + "jail", DIR))
def backlog_pids(name, root):
    server, (parent, child) = listener(name), socketpair()
    if name[0] == "/":
        os.chmod(name, 0o777)
    own, pid = caller(name), os.fork()
    if pid == 0:
        os.closerange(3, child.fileno())
        os.closerange(child.fileno() + 1, 1024)
        if root:
            os.chroot(root)
            os.chdir("/")
        os.setgroups(USER[2:])
        os.setgid(USER[1])
        os.setuid(USER[0])
        client = caller(name[len(root or ""):])
        child.send(b"ready")
        client.recv(1)
        os._exit(0)
    parent.recv(9)
    yield
    accepted = [server.accept()[0] for _ in range(2)]
    same([struct.unpack("i", s.getsockopt(SOL_SOCKET, SO_PEERCRED, 4))[0] for s in accepted], [os.getpid(), pid])
    same((peer_ids(accepted[1]), os.get_blocking(own.fileno())), (USER, True))


@case("unread")
def backlog_of_shared_client():
    server = listener(DIR + "shared-client")
    client, pid = caller(DIR + "shared-client"), os.fork()
    if pid == 0:
        os.closerange(3, client.fileno())
        os.closerange(client.fileno() + 1, 1024)
        client.recv(1)
        os._exit(0)
    yield
    same(struct.unpack("i", server.accept()[0].getsockopt(SOL_SOCKET, SO_PEERCRED, 4))[0], os.getpid())


@case("nameless")
def backlog_of_user():
    """The listener's path is gone, so only its file leads to it."""
    server = listener(DIR + "user")
    os.chmod(DIR + "user", 0o777)
    client = as_user(caller, DIR + "user")
    os.unlink(DIR + "user")
    yield
    same(peer_ids(server.accept()[0]), USER)


def hand_over(name, then=lambda: None):
    """Return a listener, and the child that has created it, passed it on and called `then`."""
    (ours, theirs), pid = socketpair(), os.fork()
    if pid == 0:
        os.closerange(3, theirs.fileno())
        os.closerange(theirs.fileno() + 1, 1024)
        with listener(name) as server:
            send_fds(theirs, [b"x"], [server.fileno()])
        then()
        theirs.send(b"x")
        signal.pause()
    server = socket(fileno=recv_fds(ours, 1, 1)[1][0])
    ours.recv(1)
    return server, pid


@case("paths", (DIR + "live", False), (DIR + "exited", True), ("\0socket-states-live", False))
def listener_pid(name, exits):
    server, pid = hand_over(name)
    if exits:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
    yield
    same(struct.unpack("i", caller(name).getsockopt(SOL_SOCKET, SO_PEERCRED, 4))[0], pid)


@case("paths")
def abstract_clients_of_several_processes():
    name = b"\0socket-states-shared"
    server, clients = listener(name), {}
    for _ in range(4):
        if not (pid := os.fork()):
            os.closerange(3, 1024)
            client = caller(name)
            client.recv(1)
            client.send(client.getpeername() + client.getsockname().encode())
            os._exit(0)
        clients[pid] = server.accept()[0]
    yield
    for pid, accepted in clients.items():
        accepted.send(b"?")
        os.waitpid(pid, 0)
        same((accepted.recv(99), accepted.getsockname()), (name, name))
        same(struct.unpack("i", accepted.getsockopt(SOL_SOCKET, SO_PEERCRED, 4))[0], pid)


@case("reported")
def listener_of_changed_user():
    server = hand_over(DIR + "changed", lambda: os.setuid(USER[0]))[0]
    yield
    same(peer_ids(server)[0], 0)


@case("paths", DIR + "left", b"\0socket-states-left")
def client_of_exited_process(name):
    server, client = listener(name), unix(SOCK_STREAM)
    if not (pid := os.fork()):
        client.connect(name)
        os._exit(0)
    os.waitpid(pid, 0)
    accepted = server.accept()[0]
    yield
    same((accepted.getsockname(), client.getpeername(), accepted.getpeername(), client.getsockname()), (name, name, "", ""))
    same([struct.unpack("i", s.getsockopt(SOL_SOCKET, SO_PEERCRED, 4))[0] for s in (client, accepted)], [os.getpid(), pid])


@case("reported")
def client_of_zombie():
    server, client = listener(DIR + "inherited"), unix(SOCK_STREAM)
    if not (pid := os.fork()):
        client.connect(DIR + "inherited")
        os._exit(0)
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    accepted = server.accept()[0]
    yield
    same((accepted.getsockname(), client.getpeername()), (DIR + "inherited",) * 2)


@case("superseded", AF_INET, AF_INET6)
def superseded(family):
    server = create_server((LOCAL[family], 0), family=family)
    client = create_connection(server.getsockname()[:2])
    old, source = server.accept()
    abort(client)
    wait(old, select.POLLERR)
    client = create_connection(server.getsockname()[:2], source_address=source[:2])
    new = server.accept()[0]
    yield
    same(outcome(old.recv, 1), "ECONNRESET")


@case("unread")
def senders():
    box, names = unix(SOCK_DGRAM, DIR + "box"), [DIR + "sender", b"\0socket-states-sender", None]
    socks = [unix(SOCK_DGRAM, name) for name in names]
    socks[1].connect(DIR + "box")
    for i in range(6):
        socks[i % 3].sendto(b"message %d" % i, DIR + "box")
    yield
    same([box.recvfrom(99, MSG_DONTWAIT) for i in range(6)], [(b"message %d" % i, names[i % 3]) for i in range(6)])


@case("unread", SOCK_STREAM, SOCK_DGRAM, SOCK_SEQPACKET)
def credentials(kind):
    s, peer = socketpair(AF_UNIX, kind)
    s.setsockopt(SOL_SOCKET, SO_PASSCRED, 1)
    creds = [struct.pack("3i", os.getpid(), uid, uid + 1) for uid in (4242, 0)]
    r, w = os.pipe()
    peer.sendmsg([b"one"], [(SOL_SOCKET, SCM_CREDENTIALS, creds[0])])
    peer.sendmsg([b"two"], [(SOL_SOCKET, SCM_CREDENTIALS, creds[1]), (SOL_SOCKET, SCM_RIGHTS, struct.pack("i", w))])
    yield
    same(s.recvmsg(99, 999, MSG_DONTWAIT)[:2], (b"one", [(SOL_SOCKET, SCM_CREDENTIALS, creds[0])]))
    data, control = s.recvmsg(99, 999, MSG_DONTWAIT)[:2]
    same((data, control[0][2]), (b"two", creds[1]))
    os.write(struct.unpack("i", control[1][2])[0], b"passed")
    same(os.read(r, 99), b"passed")


# ---- Socket files ----

@case("paths", "rename", "link")
def renamed(how):
    name = DIR + how
    server = listener(name + ".new")
    os.chmod(name + ".new", 0o750)
    getattr(os, how)(name + ".new", name)
    if how == "link":
        os.unlink(name + ".new")
    client, accepted = caller(name), server.accept()[0]
    yield
    same((os.stat(name).st_mode & 0o777, os.path.exists(name + ".new")), (0o750, False))
    same(server.getsockname(), name + ".new")
    caller(name).send(b"new")
    client.send(b"old")
    same((server.accept()[0].recv(9), accepted.recv(9)), (b"new", b"old"))


@case("paths")
def chrooted():
    parent, child = socketpair()
    if os.fork() == 0:
        os.closerange(3, child.fileno())
        os.chroot("/srv/socket-states")
        os.chdir("/")
        server = listener("/run/chrooted.sock")
        child.send(b"ready")
        child.recv(1)
        child.send(outcome(lambda: caller("/run/chrooted.sock") and server.accept() and server.getsockname()).encode())
        os._exit(0)
    parent.recv(9)
    yield
    parent.send(b"?")
    same((parent.recv(99), os.path.exists("/run/chrooted.sock")), (b"/run/chrooted.sock", False))


# ---- Options ----

@case("options")
def options():
    wanted = [(socket(), [(SOL_SOCKET, SO_ZEROCOPY, 1), (IPPROTO_TCP, TCP_MAXSEG, 1111), (IPPROTO_TCP, 30, 1)]),
              (create_server(("", 7002)), [(SOL_SOCKET, SO_ZEROCOPY, 1), (IPPROTO_TCP, TCP_WINDOW_CLAMP, 33333),
                                           (IPPROTO_IP, IP_TRANSPARENT, 1)]),
              (socket(AF_INET, SOCK_DGRAM), [(IPPROTO_UDP, UDP_CORK, 1), (SOL_SOCKET, SO_BROADCAST, 1), (SOL_SOCKET, 75, 1)]),
              (socket(AF_INET6, SOCK_DGRAM), [(IPPROTO_IP, 8, 1), (IPPROTO_IPV6, IPV6_RECVHOPOPTS, 1), (IPPROTO_IPV6, 11, 1)]),
              (socket(AF_INET, SOCK_RAW, 253), [(IPPROTO_IP, 12, 1), (SOL_SOCKET, 35, 1)]),
              (unix(SOCK_DGRAM), [(SOL_SOCKET, SO_PASSPIDFD, 1), (SOL_SOCKET, SO_PEEK_OFF, 5), (SOL_SOCKET, 29, 1)]),
              (socket(AF_NETLINK, SOCK_RAW), [(270, name, 1) for name in (3, 5, 10, 11, 12)])]
    wanted += [(s, [(SOL_SOCKET, SO_ZEROCOPY, 1)]) for s in connection()]
    for s, some in wanted:
        some.append((SOL_SOCKET, SO_LOCK_FILTER, 1))
        for option in some:
            s.setsockopt(*option)
    yield
    for s, some in wanted:
        same([(level, name, s.getsockopt(level, name)) for level, name, _ in some], some)


@case("options")
def interfaces():
    """Each option names eth0, whose index differs between the nodes."""
    def values():
        index = if_nametoindex("eth0")
        return [(four, IPPROTO_IP, 50, struct.pack("!I", index)), (six, IPPROTO_IPV6, 76, struct.pack("!I", index)),
                (six, IPPROTO_IPV6, IPV6_MULTICAST_IF, struct.pack("I", index))]

    four, six, sender = socket(AF_INET, SOCK_DGRAM), socket(AF_INET6, SOCK_DGRAM), socket(AF_INET, SOCK_DGRAM)
    for s, *option in values():
        s.setsockopt(*option)
    sender.setsockopt(IPPROTO_IP, IP_MULTICAST_IF, struct.pack("8xi", if_nametoindex("lo")))
    yield
    same([s.getsockopt(level, name, 4) for s, level, name, _ in values()], [v[3] for v in values()])
    with socket(AF_INET, SOCK_DGRAM) as member:
        member.bind(("", 0))
        member.setsockopt(IPPROTO_IP, 49, 0)  # IP_MULTICAST_ALL
        member.setsockopt(IPPROTO_IP, IP_ADD_MEMBERSHIP, inet_aton("239.77.1.3") + inet_aton("127.0.0.1"))
        sender.sendto(b"through lo", ("239.77.1.3", member.getsockname()[1]))
        wait(member, select.POLLIN)


@case("options")
def ipv6_mtu():
    """DNS servers set this option."""
    s = socket(AF_INET6, SOCK_DGRAM)
    s.setsockopt(IPPROTO_IPV6, 24, 1280)
    s.setsockopt(IPPROTO_IPV6, IPV6_DONTFRAG, 1)
    yield
    same(outcome(s.sendto, bytes(1400), ("::1", 7010)), "EMSGSIZE")


# ---- State that is refused ----

@case("refused")
def blockers():
    corked = socket(AF_INET, SOCK_DGRAM)
    corked.sendto(b"half", MSG_MORE, ("127.0.0.1", 9))
    urgent = socketpair()
    urgent[0].send(b"!", MSG_OOB)
    server, client = listener(DIR + "large"), caller(DIR + "large")
    client.send(b"x" * 50000)
    s, peer = socketpair()
    s.send(b"never read")
    peer.send(b"unread")
    peer.close()
    empty = socketpair(AF_UNIX, SOCK_DGRAM)
    for message in b"before", b"", b"after":
        empty[0].send(message)
    os.chdir(DIR)
    relative = listener("relative.new")
    os.rename("relative.new", "relative")
    os.unlink("relative")
    os.chdir("/")
    yield


@case("tls")
def tls_without_keys():
    s, peer = connection()
    s.setsockopt(IPPROTO_TCP, 31, b"tls")
    peer.send(b"plain")
    yield
    s.send(s.recv(9))
    same(peer.recv(9), b"plain")


@case("reported")
def notes():
    s = socket(AF_INET, SOCK_DGRAM)
    s.setsockopt(IPPROTO_IP, IP_OPTIONS, b"\1\1\1\0")
    box = unix(SOCK_DGRAM, DIR + "box")
    os.link(DIR + "box", DIR + "link")
    unix(SOCK_DGRAM, "\0socket-states-closed").sendto(b"message", DIR + "box")
    raw = socket(AF_INET, SOCK_RAW, 253)
    raw.sendto(b"packet", ("127.0.0.1", 0))
    wait(raw, select.POLLIN)
    yield
    same(box.recv(99), b"message")


def advance(cases):
    for name, args, steps in cases:
        try:
            next(steps, None)
        except Exception as e:
            print("failed: %s%.60r: %r" % (name, args, e))


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    os.makedirs(DIR, exist_ok=True)
    cases = [(fn.__name__, args, fn(*args)) for group in sys.argv[1].split(",") for fn, args in groups[group]]
    advance(cases)
    print("ready", flush=True)
    signal.sigwait([signal.SIGUSR1])
    advance(cases)
    print("verified", flush=True)
    signal.pause()


main()
