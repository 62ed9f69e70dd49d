#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies that a connect() which is in progress during a migration succeeds, over localhost TCP and over a
# UNIX socket. The clients do nothing but connect, so many migrations find one in the middle of a handshake.
# The clients and the server migrate in turn, and take every position relative to each other and to their
# home node. MOVES sets the number of migrations of each.
. "${TEST_TOP:?}/tests/net/lib.sh"
: "${MOVES:=36}"
cluster_up
streams_follow
cluster_vip
long_lease
tmpdir

cat >"$NETDIR/share/server" <<'END'
import select, socket
listeners = [socket.create_server(("127.0.0.1", 7000)), socket.create_server("/run/server/socket", family=socket.AF_UNIX)]
while True:
    for s in select.select(listeners, [], [])[0]:
        try:
            with s.accept()[0] as c:
                c.sendall(c.recv(1))
        except OSError as e:
            print("server, %s: %r" % (s.family.name, e), flush=True)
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
	on n1 netctl migrate "$1" "$2" >/dev/null 2>"$TMP/err" && return
	has 'try again' "$TMP/err" || fail "$(cat "$TMP/err")"
	return 1
}
# move APP NODE
move()
{
	local kind

	step "$1 to $2 ($(get n1 apps 'map("\(.app)@\(.node)") | join(" ")'))"
	wait_for "$1 migrates" 60 migrated "$1" "$2"
	[ "$1" = server ] || at=$2
	for kind in blocking polling unix; do
		(wait_for "the $kind client connects" 2 made_over $kind "$(made $kind)") || { for n in n1 n2 n3; do echo "# $n"; on $n ss -Htanpo exclude time-wait "( sport = :7000 or dport = :7000 )" | cut -c1-400; done; on $at netctl logs client; on n1 netctl streams; exit 1; }
	done
	on n1 netctl logs server | tail -n 3
	on "$at" netctl logs client | tail -n 3 #assert_eq "$(on "$at" netctl logs client)" "" "the clients' errors"
}

on n1 mkdir /run/server
on n1 ssi-run --detach --name server python3 /share/server
wait_for "the server listens" 10 on n1 test -S /run/server/socket
on n1 ssi-run --detach --name client python3 /share/client
at=n1
for ((i = 1; i <= MOVES; i++)); do
	move client n$((i % 3 + 1))
	[ $((i % 3)) = 0 ] || move server n$((i % 3 == 1 ? (i / 3 + 1) % 3 + 1 : (i / 3 + 2) % 3 + 1))
done
