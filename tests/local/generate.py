# SPDX-License-Identifier: GPL-2.0
"""Draws the script of one group of programs. The model only makes operations likely to be valid: Linux supplies the results."""
import random
from dataclasses import dataclass, field

NODES = ["n1", "n2", "n3"]
TRANSPORTS = ["stream", "packet", "datagram", "tcp", "udp", "fifo", "pipeline"]
FEATURES = ["abstract", "addresses", "big", "credentials", "descriptors", "late-bind", "link", "names", "outsider",
            "private-home", "rename", "renamer", "reset", "restart", "shut-both", "shut-read", "shut-write", "takeover", "traffic", "urgent",
            "within"]
ACTIONS = {"migrate": 12, "gather": 5, "netd": 2, "crash": 1, "drain": 2, "reboot": 2, "off": 1, "remove": 1}
KINDS = TRANSPORTS + FEATURES + list(ACTIONS)


@dataclass
class Server:
    handle: str
    transport: str
    program: str = ""  # empty while the socket is closed
    names: list[str] = field(default_factory=list)
    pending: "Connection | None" = None
    replaced: bool = False  # the home node may still have the file of its predecessor


@dataclass(eq=False)
class Connection:
    handle: str
    transport: str
    ends: list[str]  # the programs that still hold it; the writer of a pipe comes first
    intact: bool = True


class Group:
    def __init__(self, rng: random.Random, allowed: set[str]):
        self.rng, self.lines, self.counter, self.moved = rng, [], 0, False
        # Each group has only some features, so that one refusal does not keep all groups from migrating.
        self.kinds = {kind for kind in KINDS if kind in allowed and (kind not in FEATURES or rng.random() < 0.4)}
        self.apps = ["a", "b", "c"][:rng.choice([2, 2, 3])]
        self.programs = self.apps + ["x"] * ("outsider" in self.kinds and "private-home" not in self.kinds)
        self.servers: list[Server] = []
        self.connections: list[Connection] = []
        self.inner: list[tuple[str, list[str]]] = []  # the connections within one program, each with its open ends

    def say(self, *words) -> None:
        self.lines.append(" ".join(str(word) for word in words if word != ""))

    def wants(self, kind: str, chance: float = 0.5) -> bool:
        return kind in self.kinds and self.rng.random() < chance

    def fresh(self, topic: str) -> str:
        self.counter += 1
        return f"{topic}.{self.counter}"

    def other(self, program: str) -> str:
        return self.rng.choice([each for each in self.programs if each != program])

    def operate(self, program: str, operation: str, handle: str, *arguments, unix: bool = False) -> None:
        if unix and self.wants("credentials"):
            self.say(program, "as", handle, self.rng.choice([1000, 65534]), operation, *arguments)
        else:
            self.say(program, operation, handle, *arguments)

    def draw_name(self, server: Server) -> str:
        if server.transport in ("tcp", "udp"):
            if self.wants("addresses"):
                return f"127.0.0.{int(server.handle) + 1}:0"
            return f"{self.rng.choice(['127.0.0.1', '::1'])}:{server.handle}"
        if server.transport != "fifo" and self.wants("abstract"):
            return "@" + self.fresh(server.handle)
        return self.rng.choice(["run/", "run/", "tmp/"]) + self.fresh(server.handle)

    @staticmethod
    def type_of(server: Server) -> str:
        return {"tcp": "stream", "udp": "datagram"}.get(server.transport, server.transport)

    def bind(self, server: Server) -> None:
        server.replaced = bool(server.names)
        server.program, server.names = self.rng.choice(self.programs), server.names[:1] or [self.draw_name(server)]
        if server.transport == "fifo":
            self.say(server.program, "mkfifo", server.handle, server.names[0])
            self.say(server.program, "open", server.handle, server.names[0], self.rng.choice(["r", "r+"]))
            return
        checks = ":" not in server.names[0] and self.wants("credentials")
        self.say(server.program, "bind", server.handle, self.type_of(server), server.names[0], "credentials" * checks)
        self.rename(server)

    def rename(self, server: Server) -> None:
        old = server.names[0]
        if "/" not in old or server.transport == "fifo":
            return
        new = old[:4] + self.fresh(server.handle)
        # Only the home node's programs have the server's file.
        others = [each for each in self.programs if each != server.program and (each == "x" or not self.moved)]
        program = self.rng.choice(others) if others and not server.replaced and self.wants("renamer", 0.7) else server.program
        if self.wants("rename"):
            self.say(program, "rename", server.handle, old, new)
            server.names = [new]
            if program != server.program:
                self.say(server.program, "stat", server.handle, new)
        elif self.wants("link"):
            self.say(program, self.rng.choice(["link", "symlink"]), server.handle, old, new)
            server.names.append(new)

    def take_over(self, server: Server) -> None:
        """An application could find a mount point at the path (docs/reference/localhost.md), but `x` never does."""
        name = server.names[0]
        if "x" not in self.programs or server.program == "x" or server.transport == "fifo" or "/" not in name or server.names[1:]:
            return
        self.accept(server)
        self.say("x", "bind", server.handle, self.type_of(server), name)
        self.say("x", "pause")
        server.program, server.replaced = "x", True

    def accept(self, server: Server) -> None:
        if server.pending:
            self.say(server.program, "accept", server.pending.handle, server.handle)
            server.pending.ends.append(server.program)
            server.pending = None

    def connect(self, server: Server) -> None:
        client, handle, name = self.other(server.program), self.fresh(server.handle), self.rng.choice(server.names)
        if server.transport == "fifo":
            if server.program:
                self.say(client, "open", handle, name, "w")
                self.connections.append(Connection(handle, "fifo", [client, server.program]))
        elif self.type_of(server) == "datagram":
            self.exchange(server, client, handle, name)
        elif server.program and server.transport != "tcp" and self.wants("within", 0.4):
            self.connect_within(server, handle)
        else:
            self.accept(server)  # two waiting clients could be accepted in either order
            self.operate(client, "connect", handle, self.type_of(server), name, unix=":" not in name)
            if server.program:
                server.pending = Connection(handle, server.transport, [client])
                self.connections.append(server.pending)
                if self.rng.random() < 0.8:
                    self.accept(server)

    def connect_within(self, server: Server, handle: str) -> None:
        self.accept(server)
        own, accepted = self.rng.choice(["", "automatic", "@" + handle]), self.fresh(server.handle)
        self.operate(server.program, "connect", handle, server.transport, server.names[0], own, unix=True)
        self.say(server.program, "accept", accepted, server.handle)
        self.inner.append((server.program, [handle, accepted]))

    def use_inner(self, program: str, ends: list[str]) -> None:
        self.rng.shuffle(ends)
        self.say(program, "names", ends[0])
        self.say(program, "peer", ends[0])
        self.say(program, "receive", ends[0])
        self.say(program, "send", ends[0], 100)
        if len(ends) == 2 and self.rng.random() < 0.2:
            self.say(program, "close", ends.pop(0))

    def exchange(self, server: Server, client: str, handle: str, name: str) -> None:
        """Datagrams of several senders could arrive in either order, so each exchange is complete."""
        own = ""
        if self.rng.random() < 0.5:
            self.say(client, "connect", handle, "datagram", name)
        else:
            own = f"{name.rsplit(':', 1)[0]}:{10 + int(server.handle)}" if ":" in name else f"run/{handle}/client"
            self.say(client, "bind", handle, "datagram", own)
        for last in False, True:
            for _ in range(self.rng.randint(1, 3)):
                size = 65500 if self.wants("big", 0.3) and last else self.rng.choice([0, 1, 100, 3000])
                self.operate(client, "send", handle, size, own and name, unix=":" not in name)
                if size > 3000 or not server.program:
                    break
            if self.rng.random() < 0.15 and self.moved:
                self.act()
            if not server.program:
                break
            self.say(server.program, "receive", server.handle)
            if own:
                self.say(server.program, "send", server.handle, 50, own)
                self.say(client, "receive", handle)
        self.say(client, "close", handle)

    def reading_handle(self, connection: Connection) -> str:
        return connection.handle.split(".")[0] if connection.transport == "fifo" else connection.handle

    def direction(self, connection: Connection) -> list[str]:
        return connection.ends if connection.transport in ("fifo", "pipeline") else self.rng.sample(connection.ends, 2)

    def use(self, connection: Connection) -> None:
        handle, unix = connection.handle, connection.transport in ("stream", "packet")
        if len(connection.ends) < 2:
            program = connection.ends[0]
            self.say(program, *self.rng.choice([("send", handle, 10), ("receive", handle)]))
            return
        sender, receiver = self.direction(connection)
        if unix and self.wants("descriptors", 0.3):
            self.say(sender, "pass", handle, receiver)
        elif connection.transport in ("stream", "tcp") and connection.intact and self.wants("urgent", 0.2):
            self.say(receiver, "receive", handle)
            self.say(sender, "urgent", handle, receiver)
            self.say(receiver, "take-urgent", handle)
        self.operate(sender, "send", handle, 20000 if self.wants("big", 0.2) else self.rng.choice([1, 100, 4096]), unix=unix)
        if (choice := self.rng.random()) < 0.5:
            self.say(receiver, "receive", self.reading_handle(connection))
        elif choice < 0.65:
            self.say(receiver, "read", self.reading_handle(connection), 60)
        if connection.intact and connection.transport in ("stream", "packet", "tcp") and self.wants("names", 0.3):
            self.say(sender, "names", handle)
        if unix and self.wants("credentials", 0.3):
            self.say(receiver, "peer", handle)

    def end(self, connection: Connection) -> None:
        program, handle, is_socket = self.rng.choice(connection.ends), connection.handle, connection.transport in ("stream", "packet", "tcp")
        connection.intact = False
        # After a shutdown of writing in the backlog, a relay cannot cause ECONNRESET (docs/reference/localhost.md).
        may_end_writing = is_socket and (connection.transport == "tcp" or all(each.pending is not connection for each in self.servers))
        if may_end_writing and self.wants("shut-both", 0.4):
            return self.say(program, "shutdown", handle, "both")
        if may_end_writing and self.wants("shut-write"):
            return self.say(program, "shutdown", handle, "write")
        if is_socket and self.wants("shut-read", 0.3):
            return self.say(program, "shutdown", handle, "read")
        if connection.transport == "fifo":
            program, connection.ends = connection.ends[0], connection.ends[:1]
        elif "reset" not in self.kinds:
            self.say(program, "receive", handle)
        self.say(program, "reset" if connection.transport == "tcp" and self.wants("reset") else "close", handle)
        connection.ends.remove(program)

    def close(self, server: Server) -> None:
        if server.pending:
            server.pending.intact = False
        for connection in self.connections:
            if connection.transport == "fifo" and self.reading_handle(connection) == server.handle:
                connection.ends, connection.intact = connection.ends[:1], False
        server.program, server.pending = "", None

    def restart(self, program: str) -> None:
        self.say(program, "restart")
        self.inner = [each for each in self.inner if each[0] != program]
        for server in self.servers:
            if server.program == program:
                self.close(server)
        for connection in self.connections:
            if program in connection.ends:
                connection.intact = False
                connection.ends = [end for end in connection.ends if end != program and connection.transport != "fifo"]

    def act(self) -> None:
        if not (kinds := [kind for kind in ACTIONS if kind in self.kinds]):
            return
        if self.rng.random() < 0.8:  # a connection in a backlog can block the client's migration
            for server in self.servers:
                self.accept(server)
        kind, node = self.rng.choices(kinds, [ACTIONS[kind] for kind in kinds])[0], self.rng.choice(NODES)
        if kind in ("migrate", "gather"):
            node = node if self.moved else self.rng.choice(NODES[1:])
            for app in self.rng.sample(self.apps, 1 if kind == "migrate" else len(self.apps)):
                self.say("migrate", app, node)
        else:
            self.say(kind, self.rng.choice([node, "n1"]))
        self.moved = True
        for server in self.servers:
            server.replaced = False

    def act_under_traffic(self) -> None:
        intact = [each for each in self.connections if each.intact and len(each.ends) == 2]
        if not intact or not self.wants("traffic", 0.7):
            return self.act()
        sender, receiver = self.direction(connection := self.rng.choice(intact))
        handle = self.reading_handle(connection)
        self.lines += [f"{receiver} receive {handle}", f"{receiver} absorb {handle}", f"{sender} flood {connection.handle}"]
        self.act()
        self.lines += [f"{sender} stop {connection.handle}", f"{receiver} stop {handle}"]

    def step(self) -> None:
        self.connections = [each for each in self.connections if each.ends]
        server, choice = self.rng.choice(self.servers or [None]), self.rng.random()
        if choice < 0.1 and self.inner:
            self.use_inner(*self.rng.choice(self.inner))
        elif choice < 0.5 and self.connections:
            self.use(self.rng.choice(self.connections))
        elif choice < 0.6 and self.connections:
            self.end(self.rng.choice(self.connections))
        elif choice > 0.97 and "restart" in self.kinds:
            self.restart(self.rng.choice(self.programs))
        elif not server:
            return
        elif not server.program and choice > 0.7 and (not self.moved or "late-bind" in self.kinds):
            self.bind(server)
        elif choice < 0.88 or not server.program:
            self.connect(server)
        elif choice < 0.94:
            self.rename(server)
        else:
            self.say(server.program, "close", server.handle)
            self.close(server)

    def script(self, actions: int) -> list[str]:
        pipeline = self.wants("pipeline", 0.4)
        self.say("start", *(["a|b"] + self.programs[2:] if pipeline else self.programs), "private" * ("private-home" in self.kinds))
        self.connections += [Connection("0", "pipeline", ["a", "b"])] * pipeline
        transports = [kind for kind in TRANSPORTS[:-1] if kind in self.kinds]
        self.servers = [Server(str(i), self.rng.choice(transports)) for i in range(1, 5) if transports]
        for server in self.servers:
            self.bind(server)
            self.connect(server)
        for action in range(actions + 1):
            if action:
                self.act_under_traffic()
                if self.servers and self.wants("renamer") and (server := self.rng.choice(self.servers)).program:
                    self.rename(server)
                if self.servers and self.wants("takeover") and (server := self.rng.choice(self.servers)).program:
                    self.take_over(server)
            for _ in range(self.rng.randint(3, 9)):
                self.step()
        for connection in self.connections:
            if connection.ends:
                self.use(connection)
        for program, ends in self.inner:
            self.use_inner(program, ends)
        for server in self.servers:
            self.connect(server)
        return self.lines
