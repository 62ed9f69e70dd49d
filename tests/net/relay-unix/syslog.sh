#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application can log through all syslog and journal sockets while it migrates. No line may
# be lost or duplicated, and each node's log must contain the lines written on that node.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `log NODE`: a mock journald that records every line and the socket on which it arrived.
cat >"$NETDIR/share/log" <<'END'
import os, selectors, socket, sys
os.makedirs("/run/systemd/journal", exist_ok=True)
out = open("/share/log-" + sys.argv[1], "a", buffering=1)
on = selectors.DefaultSelector()
for name, type in ("dev-log", socket.SOCK_DGRAM), ("socket", socket.SOCK_DGRAM), ("stdout", socket.SOCK_STREAM):
    s = socket.socket(socket.AF_UNIX, type); s.bind("/run/systemd/journal/" + name)
    if type == socket.SOCK_STREAM: s.listen(64)
    on.register(s, selectors.EVENT_READ, name)
open("/share/logs-" + sys.argv[1], "w").close()
lines = {}
while True:
    for key, _ in on.select():
        s, name = key.fileobj, key.data
        if name == "stdout":
            c, _ = s.accept(); on.register(c, selectors.EVENT_READ, "stream"); lines[c] = b""
            continue
        d = s.recv(65536)
        if name == "stream":
            if not d: on.unregister(s); continue
            *whole, lines[s] = (lines[s] + d).split(b"\n")
        else: whole = [d]
        for line in whole:
            if b"number-" in line: out.write("%s %d\n" % (name, int(line.split(b"number-")[1].split()[0])))
END
# The writer uses a connected datagram socket like syslog(3), an unconnected one like the native journal
# protocol, and a stream like a service's stdout. It avoids syslog(3) itself because /dev/log belongs to the
# test machine.
cat >"$NETDIR/share/writes" <<'END'
import os, socket, time
syslog = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); syslog.connect("/run/systemd/journal/dev-log")
journal = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
stream = socket.socket(socket.AF_UNIX); stream.connect("/run/systemd/journal/stdout")
n = 0
while not os.path.exists("/share/stop"):
    syslog.send(b"<14>writes: number-%d" % n)
    journal.sendto(b"MESSAGE=number-%d\nPRIORITY=6\n" % n, "/run/systemd/journal/socket")
    stream.sendall(b"number-%d\n" % n)
    n += 1
    if os.path.exists("/share/look"): os.rename("/share/look", "/share/went-on")
    time.sleep(0.001)
with open("/share/written", "w") as f: print(n, file=f)
END
for node in n1 n2 n3; do
	on $node python3 /share/log $node &
	wait_for "the log of $node" 10 test -e "$NETDIR/share/logs-$node"
done
check_progress()
{
	touch "$NETDIR/share/look"
	wait_for "the application makes progress" 10 test -e "$NETDIR/share/went-on"
	rm "$NETDIR/share/went-on"
}

step "the application migrates while it logs"
on n1 ssi-run --detach --name writes python3 /share/writes
check_progress
for to in n2 n3 n1 n2 n1 n3; do
	on n1 netctl migrate writes $to
	check_progress
done
touch "$NETDIR/share/stop"
wait_for "the process exits" 10 test -s "$NETDIR/share/written"

step "the nodes' logs together contain every line exactly once"
written=$(cat "$NETDIR/share/written")
numbers() { cat "$NETDIR/share/"log-n? | awk -v way="$1" '$1 == way {print $2}' | sort -n; }
for way in dev-log socket stream; do
	complete() { [ "$(numbers $way | wc -l)" -ge "$written" ]; }
	wait_for "all lines sent through $way" 10 complete
	numbers $way | awk -v all="$written" '$1 != NR - 1 {print "line", NR - 1, "is", $1; exit 1} END {exit NR != all}' || fail "$way: not each of $written lines once"
done
for node in n1 n2 n3; do
	assert grep -q dev-log "$NETDIR/share/log-$node"
	assert grep -q socket "$NETDIR/share/log-$node"
done
