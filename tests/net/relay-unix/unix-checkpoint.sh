#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that unread data between an application's processes, in UNIX sockets, pipes and datagram sockets,
# survives checkpoint and restore, also on another node. TCP is not covered: a checkpoint closes TCP
# connections unless --keep-connections is given.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# One process writes to every channel. The other reads only once /share/read exists, and records what it
# received on each.
cat >"$NETDIR/share/pair" <<'END'
import os, socket, time
def fifo():
    os.mkfifo("/run/kept-fifo"); fd = os.open("/run/kept-fifo", os.O_RDWR)
    return os.open("/run/kept-fifo", os.O_WRONLY), fd
def named():
    b = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); b.bind("/run/kept.sock")
    a = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); a.connect("/run/kept.sock")
    return a, b
def udp():
    a, b = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in "ab")
    for s in a, b: s.bind(("127.0.0.1", 0))
    a.connect(b.getsockname())
    return a, b
ways = {"stream": socket.socketpair(), "seqpacket": socket.socketpair(type=socket.SOCK_SEQPACKET), "datagram": socket.socketpair(type=socket.SOCK_DGRAM),
        "pipe": os.pipe()[::-1], "fifo": fifo(), "named": named(), "udp": udp()}
def write(to, d): to.send(d) if isinstance(to, socket.socket) else os.write(to, d)
def read(of): return of.recv(99) if isinstance(of, socket.socket) else os.read(of, 6)
if os.fork() == 0:
    for name, (a, b) in ways.items():
        for i in range(5): write(a, b"word-%d" % i)
    open("/share/said", "w").close()
    while True: time.sleep(1)
while not os.path.exists("/share/read"): time.sleep(0.01)
with open("/share/came.new", "w") as f:
    for name, (a, b) in ways.items():
        came = b""
        while len(came) < 30: came += read(b)
        print(name, came.decode(), file=f, flush=True)
os.rename("/share/came.new", "/share/came")
time.sleep(10000)
END
all="word-0word-1word-2word-3word-4"
came()
{
	wait_for "the reader receives data" 10 test -e "$NETDIR/share/came"
	assert_eq "$(cut -d ' ' -f 2 "$NETDIR/share/came" | sort -u)" $all
	assert_eq "$(wc -l <"$NETDIR/share/came")" 7
	rm "$NETDIR/share/"{came,read}
}

step "checkpoint with unread data, then restore on two different nodes"
on n1 ssi-run --detach --name kept python3 /share/pair
wait_for "all data is written" 10 test -e "$NETDIR/share/said"
on n1 netctl checkpoint kept /share/checkpoint
for node in n2 n1; do
	on n1 netctl restore /share/checkpoint --node $node
	touch "$NETDIR/share/read"
	came
	wait_for "the home reaches the named pipe" 10 on n1 python3 -c 'import os; os.open("/run/kept-fifo", os.O_WRONLY | os.O_NONBLOCK)'
	on n1 netctl signal kept KILL
	wait_get n1 apps length 0
done
