#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application whose home node is n1 reaches the UNIX sockets of n1 with every new
# connection, from any node. It must never reach programs that listen on the same paths on other nodes,
# except for per-node services such as the journal.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `serve PATH NAME`: send NAME and the client's UID and GID to every client.
cat >"$NETDIR/share/serve" <<'END'
import os, socket, struct, sys
path, name = sys.argv[1:3]
os.makedirs(os.path.dirname(path), exist_ok=True)
if os.path.lexists(path): os.unlink(path)
s = socket.socket(socket.AF_UNIX); s.bind(path); os.chmod(path, 0o660); os.chown(path, 0, 33); s.listen(64)
while True:
    c, _ = s.accept()
    _, uid, gid = struct.unpack("3i", c.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    try: c.sendall(b"%s %d %d" % (name.encode(), uid, gid))
    except BrokenPipeError: pass # the test kills some clients
    c.close()
END
# `ask PATH REPLY`: reconnect continuously and print every reply other than REPLY. /share/question requests
# one extra connection with a given path, UID and GID.
cat >"$NETDIR/share/ask" <<'END'
import os, socket, sys, time
def ask(path):
    c = socket.socket(socket.AF_UNIX); c.settimeout(20)
    try: c.connect(path); return c.makefile().read() or "nothing"
    except OSError as e: return type(e).__name__
def ask_as(path, uid, gid):
    if os.fork(): return os.wait()
    os.setgroups([int(gid)]); os.setgid(1000 if uid != "0" else 0); os.setuid(int(uid))
    with open("/share/told", "w") as f: f.write(ask(path))
    os._exit(0)
os.chmod("/share", 0o777)
while True:
    told = ask(sys.argv[1])
    if told != sys.argv[2]: print("was told", told, flush=True)
    if os.path.exists("/share/question"):
        if os.path.exists("/share/told"): os.unlink("/share/told")
        ask_as(*open("/share/question").read().split())
        os.unlink("/share/question")
    time.sleep(0.001)
END

serve() # NODE PATH
{
	on "$1" python3 /share/serve "$2" "$1" &
	listens() { on "$1" ss -Hxl | has " $2 "; }
	wait_for "the server of $1" 5 listens "$1" "$2"
}
told() # PATH [UID GID]: print the reply that the application gets from PATH
{
	echo "$1 ${2-0} ${3-0}" >"$NETDIR/share/new"
	mv "$NETDIR/share/new" "$NETDIR/share/question"
	answered() { [ ! -e "$NETDIR/share/question" ]; }
	wait_for "the application connects" 20 answered
	cat "$NETDIR/share/told"
}
tells() { [ "$(told "$1")" = "$2" ]; }
nothing_left() # NODE
{
	on "$1" sh -c '! ls -d /run/db /run/y.sock /run/late* 2>/dev/null && ! grep ssi-names /proc/[0-9]*/mounts'
}

step "the application reaches the same server from every node"
for path in /run/db/x.sock /run/y.sock /run/systemd/journal/stdout; do
	serve n1 $path
	serve n2 $path
done
on n1 ssi-run --detach --name asks python3 /share/ask /run/db/x.sock "n1 0 0"
for to in n2 n3 n1 n2; do
	assert_eq "$(told /run/y.sock)" "n1 0 0"
	on n1 netctl migrate asks $to
	assert_eq "$(told /run/y.sock)" "n1 0 0"
	assert_empty on $to netctl logs asks
	[ $to = n3 ] || wait_for "nothing is left on n3" 5 nothing_left n3
done

step "socket permissions also apply from other nodes; per-node services are those of the current node"
assert_eq "$(told /run/db/x.sock 1000 33)" "n1 1000 1000"
assert_eq "$(told /run/db/x.sock 1000 34)" PermissionError
assert_eq "$(told /run/systemd/journal/stdout)" "n2 0 0"

step "the current node's server is restarted and recreates its directory"
on n2 sh -c 'pkill -f "[s]erve /run/db/x.sock"; rm -r /run/db'
serve n2 /run/db/x.sock
wait_for "the home node answers" 5 tells /run/db/x.sock "n1 0 0"
others() { on n2 netctl logs asks | grep -c n2 || :; }
until_then=$(others) # the local server is briefly reachable, see docs/reference/migration-limits.md

step "the home node's server is restarted, and then ssi-streams"
on n1 pkill -f '[s]erve /run/db/x.sock'
serve n1 /run/db/x.sock
wait_for "the home node answers" 5 tells /run/db/x.sock "n1 0 0"
on n2 pkill -KILL -x ssi-streams
wait_for "the home node answers again" 10 tells /run/db/x.sock "n1 0 0"
wait_for "the home node answers on the second path" 10 tells /run/y.sock "n1 0 0"
assert_eq "$(others)" "$until_then" "calls that the server of n2 got"

step "servers started later on the home node are found: in a new directory, in one that both nodes have, and directly in /run"
on n2 mkdir /run/both
for path in /run/late/x.sock /run/both/x.sock /run/late.sock; do
	assert_eq "$(told $path)" FileNotFoundError
	serve n1 $path
	wait_for "$path is found" 5 tells $path "n1 0 0"
done

step "a server that exits on the home node is unreachable until it restarts"
on n1 pkill -f '[s]erve /run/late/x.sock'
wait_for "nobody answers" 5 tells /run/late/x.sock ConnectionRefusedError
assert_eq "$(told /run/both/x.sock)" "n1 0 0"
serve n1 /run/late/x.sock
wait_for "the server answers again" 5 tells /run/late/x.sock "n1 0 0"

step "an application started away from its home node reaches that node's sockets from the start"
on n3 ssi-run --detach --home n1 --name first sh -c 'exec python3 /share/ask /run/db/x.sock first >/share/first'
wait_for "its first answer" 10 grep -q . "$NETDIR/share/first"
assert_eq "$(head -n 1 "$NETDIR/share/first")" "was told n1 0 0"
on n3 netctl signal first KILL

step "an application that exits on a node without these paths leaves nothing behind"
on n1 netctl migrate asks n3
assert_eq "$(told /run/db/x.sock)" "n1 0 0"
on n1 netctl signal asks KILL
wait_for "nothing is left on n3" 5 nothing_left n3
