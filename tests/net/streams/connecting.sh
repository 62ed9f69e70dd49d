#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies that a connect() which is in progress during a migration succeeds, over localhost TCP and over a
# UNIX socket. The clients do nothing but connect, so many migrations find one in the middle of a handshake.
# The clients and the server migrate in turn, and take every position relative to each other and to their
# home node. MOVES sets the number of the clients' migrations.
. "${TEST_TOP:?}/tests/net/lib.sh"
: "${MOVES:=18}"
cluster_up
cluster_vip
long_lease
tmpdir

cat >"$NETDIR/share/server" <<'END'
import select, socket
listeners = [socket.create_server(("127.0.0.1", 7000)), socket.create_server("/run/server/socket", family=socket.AF_UNIX)]
while True:
    for s in select.select(listeners, [], [])[0]:
        with s.accept()[0] as c:
            c.sendall(c.recv(1))
END
# Each kind of client is a process. With a timeout, Python connects without blocking.
cat >"$NETDIR/share/client" <<'END'
import itertools, os, socket, time
TCP, UNIX = (socket.AF_INET, ("127.0.0.1", 7000)), (socket.AF_UNIX, "/run/server/socket")
def run(name, family, address, timeout):
    for n in itertools.count():
        try:
            with socket.socket(family) as c:
                c.settimeout(timeout)
                c.connect(address)
                c.sendall(b"x")
                assert c.recv(1) == b"x"
        except Exception as e:
            print("%s, connection %d, line %d: %r" % (name, n, e.__traceback__.tb_lineno, e), flush=True)
        if n % 10 == 0:
            os.symlink(str(n), "/share/new-" + name)
            os.rename("/share/new-" + name, "/share/made-" + name)
        time.sleep(0.0005)
for kind in ("blocking", *TCP, None), ("polling", *TCP, 60), ("unix", *UNIX, 60):
    if os.fork() == 0:
        run(*kind)
os.wait()
END
made() { readlink "$NETDIR/share/made-$1" || echo 0; }
made_over() { [ "$(made "$1")" -gt "$2" ]; }
# A migration is refused while a connection waits for accept(), which is frequent here.
migrated()
{
	same_value n1 apps "map(select(.app == \"$1\").node)[0]" "$2" && return
	on n1 netctl migrate "$1" "$2" >/dev/null 2>"$TMP/err" && return
	has 'try again' "$TMP/err" || fail "$(cat "$TMP/err")"
	return 1
}
errors()
{
	local node
	for node in n1 n2 n3; do
		on $node sh -c 'head -n 8 /run/netssi/log/*.log 2>/dev/null || :'
	done
}
# move APP NODE
move()
{
	local kind

	step "$1 to $2"
	wait_for "$1 migrates" 60 migrated "$1" "$2"
	for kind in blocking polling unix; do
		wait_for "the $kind client connects" 10 made_over $kind "$(made $kind)"
	done
	prints_nothing on n1 netctl logs client || fail "$(errors)"
}

on n1 mkdir /run/server
on n1 ssi-run --detach --name server python3 /share/server
wait_for "the server listens" 10 on n1 test -S /run/server/socket
on n1 ssi-run --detach --name client python3 /share/client
for ((i = 1; i <= MOVES; i++)); do
	move client n$((i % 3 + 1))
	[ $((i % 2)) = 0 ] || move server n$(((i / 2 + 1) % 3 + 1))
done

step "a client that leaves a node does not take the directory of the server's socket with it"
move client n1
move server n1
move client n3
move server n2
move server n3
directory() { on n3 stat -c %i /run/server; }
before=$(directory)
move client n1
assert_eq "$(directory)" "$before" "the directory's inode"
