#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# An application of n1 connects to UNIX sockets of programs there, anew each time, wherever it is. Programs of other nodes listen at the same paths:
# it never reaches one of them, but for the services that each node has for itself.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
streams_follow
cluster_vip
tmpdir

# `serve PATH NAME`: tells who connects who answers, and for whom it takes him
cat >"$NETDIR/share/serve" <<'END'
import os, socket, struct, sys
path, name = sys.argv[1:3]
os.makedirs(os.path.dirname(path), exist_ok=True)
if os.path.lexists(path): os.unlink(path)
s = socket.socket(socket.AF_UNIX); s.bind(path); os.chmod(path, 0o660); os.chown(path, 0, 33); s.listen(64)
while True:
    c, _ = s.accept()
    _, uid, gid = struct.unpack("3i", c.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    c.sendall(b"%s %d %d" % (name.encode(), uid, gid)); c.close()
END
# `ask PATH WHAT`: connects without a pause, and writes what it is told, if that is not WHAT. /share/question has the path, user and group of one more.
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
told() # PATH [USER GROUP]: what the application is told there
{
	echo "$1 ${2-0} ${3-0}" >"$NETDIR/share/new"
	mv "$NETDIR/share/new" "$NETDIR/share/question"
	answered() { [ ! -e "$NETDIR/share/question" ]; }
	wait_for "it asks" 20 answered
	cat "$NETDIR/share/told"
}
tells() { [ "$(told "$1")" = "$2" ]; }
log() { on "$1" cat /run/netssi/log/asks.log 2>/dev/null || :; }
nothing_left() # NODE
{
	on "$1" sh -c '! ls -d /run/db /run/y.sock /run/late* 2>/dev/null && ! grep ssi-names /proc/[0-9]*/mounts'
}

step "it is told the same wherever it is"
for path in /run/db/x.sock /run/y.sock /run/systemd/journal/stdout; do
	serve n1 $path
	serve n2 $path
done
on n1 ssi-run --detach --name asks python3 /share/ask /run/db/x.sock "n1 0 0"
for to in n2 n3 n1 n2; do
	assert_eq "$(told /run/y.sock)" "n1 0 0"
	on n1 netctl migrate asks $to
	assert_eq "$(told /run/y.sock)" "n1 0 0"
	assert_eq "$(log $to)" ""
	[ $to = n3 ] || wait_for "nothing is left on n3" 5 nothing_left n3
done

step "who may not connect there may not from elsewhere; services of a node are those of where it is"
assert_eq "$(told /run/db/x.sock 1000 33)" "n1 1000 1000"
assert_eq "$(told /run/db/x.sock 1000 34)" PermissionError
assert_eq "$(told /run/systemd/journal/stdout)" "n2 0 0"

step "the other server is started anew, with its directory"
on n2 sh -c 'pkill -f "[s]erve /run/db/x.sock"; rm -r /run/db'
serve n2 /run/db/x.sock
wait_for "its home answers" 5 tells /run/db/x.sock "n1 0 0"
others() { log n2 | grep -c n2 || :; }
until_then=$(others) # docs/reference/migration-limits.md: for some milliseconds

step "that of its home is, too, and ssi-streams"
on n1 pkill -f '[s]erve /run/db/x.sock'
serve n1 /run/db/x.sock
wait_for "its home answers" 5 tells /run/db/x.sock "n1 0 0"
on n2 pkill -KILL -x ssi-streams
wait_for "its home answers again" 10 tells /run/db/x.sock "n1 0 0"
wait_for "its home answers there, too" 10 tells /run/y.sock "n1 0 0"
assert_eq "$(others)" "$until_then" "calls that the server of n2 got"

step "servers that begin at its home while it is away, in a new directory, in one that this node has, too, and in none"
on n2 mkdir /run/both
for path in /run/late/x.sock /run/both/x.sock /run/late.sock; do
	assert_eq "$(told $path)" FileNotFoundError
	serve n1 $path
	wait_for "$path is found" 5 tells $path "n1 0 0"
done

step "who ends there is not called any more, and who begins again is"
on n1 pkill -f '[s]erve /run/late/x.sock'
wait_for "nobody answers" 5 tells /run/late/x.sock ConnectionRefusedError
assert_eq "$(told /run/both/x.sock)" "n1 0 0"
serve n1 /run/late/x.sock
wait_for "it answers again" 5 tells /run/late/x.sock "n1 0 0"

step "one that was started on another node than its home finds all from the start"
on n3 ssi-run --detach --home n1 --name first sh -c 'exec python3 /share/ask /run/db/x.sock first >/share/first'
wait_for "its first answer" 10 grep -q . "$NETDIR/share/first"
assert_eq "$(head -n 1 "$NETDIR/share/first")" "was told n1 0 0"
on n3 netctl signal first KILL

step "it ends on a node that has none of these"
on n1 netctl migrate asks n3
assert_eq "$(told /run/db/x.sock)" "n1 0 0"
on n1 netctl signal asks KILL
wait_for "nothing is left on n3" 5 nothing_left n3
