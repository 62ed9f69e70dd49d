#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A migration that would separate programs that pass descriptors or urgent data is a loss, even between their connections.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

cat >"$NETDIR/share/pass.py" <<'END'
import select, signal, socket, sys, threading
def serve(listener):
    with listener.accept()[0] as client:
        if socket.recv_fds(client, 1, 1)[0] == b"u":
            select.select([], [], [client])
            client.recv(1, socket.MSG_OOB)
def call(path, how):
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(path)
        server.sendmsg([how[:1].encode()], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, bytes(4))] * (how == "descriptor"))
        if how == "urgent":
            server.send(b"!", socket.MSG_OOB)
        server.recv(1)
for step in sys.argv[1:]:
    what, _, path = step.replace("@", "\0").partition(":")
    if what == "listen":
        listener = socket.create_server(path, family=socket.AF_UNIX)
        threading.Thread(target=lambda: any(serve(listener) for _ in iter(int, 1))).start()
    elif what == "stay":
        print("ready", flush=True)
        signal.pause()
    else:
        call(path, what)
END
start()
{
	on n1 ssi-run --detach --name "$1" python3 /share/pass.py "${@:2}" stay >/dev/null
	wait_for "$1 is ready" 20 log_has n1 "$1" ready
}
is_free() { on n1 netctl migrate "$1" n2 --dry-run; }
is_tied() { assert_command 1 "$3: this UNIX socket has passed descriptors.*--accept passed-descriptors" n1 netctl migrate "$1" "$2" --dry-run; }

step "descriptors within an application, and plain data from outside, are no loss"
start server listen:/run/server.sock descriptor:/run/server.sock
on n1 python3 /share/pass.py data:/run/server.sock
is_free server

step "a client that has come and gone ties the server to its node"
on n1 python3 /share/pass.py descriptor:/run/server.sock
loses passed-descriptors server n2 /run/server.sock

step "the record migrates, and does not prevent the return"
is_tied server n3 /run/server.sock
on n1 netctl migrate server n1

step "a client is tied for as long as its server listens"
start abstract listen:@name
start client descriptor:@name
is_tied client n2 @name
on n1 netctl signal abstract KILL
wait_for "the server exits" 20 app_is_gone abstract
is_free client

step "urgent data ties both programs"
start reader listen:/run/reader.sock
start writer urgent:/run/reader.sock
for app in reader writer; do is_tied $app n2 /run/reader.sock; done

step "every node has its own per-node services"
on n1 mkdir -p /run/nscd
start nscd listen:/run/nscd/socket
start user descriptor:/run/nscd/socket
is_free user
