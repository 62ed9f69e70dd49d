#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# The datagrams of a sender that looks up the path each time keep their order while the server arrives on its node and leaves it.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
progress=$NETDIR/share/progress

# Each of the two sockets gets numbers at its own pace. The server exits at the first wrong one.
on n1 ssi-run --detach --name server python3 -Sc 'import itertools, os, socket, threading
def receive(path):
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    s.bind(path)
    for expected in itertools.count():
        if (got := int(s.recv(20))) != expected:
            print(path, "got", got, "instead of", expected, flush=True)
            os._exit(1)
        if expected % 10 == 0:
            open("/share/progress-" + os.path.basename(path), "w").close()
os.mkdir("/run/ordered")
threading.Thread(target=receive, args=["/run/ordered/fast"]).start()
receive("/tmp/slow")'
wait_for "the sockets" 10 on n1 test -S /tmp/slow -a -S /run/ordered/fast
on n1 ssi-run --detach --name client python3 -Sc 'import itertools, socket, threading, time
def send(path, pause):
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    for number in itertools.count():
        s.sendto(b"%d" % number, path)
        if number % 20 == 0 or pause:
            time.sleep(pause or 0.002)
threading.Thread(target=send, args=["/run/ordered/fast", 0]).start()
send("/tmp/slow", 0.01)'

both_advance() { [ -e "$progress-fast" ] && [ -e "$progress-slow" ]; }
keeps_order()
{
	for _ in 1 2; do
		rm -f "$progress"-*
		(wait_for "more datagrams" 2 both_advance) || fail "$(for app in server client; do on n1 netctl logs $app || :; done 2>&1)"
	done
}
# The server may have unread datagrams at the freeze, which is a refusal.
migrate() { wait_for "the migration of $*" 20 on n1 netctl migrate "$@"; }

migrate client n2
for ((round = 0; round < $(by_size 1 3 10); round++)); do
	for node in n2 n3 n2 n1; do
		step "the server migrates to $node"
		migrate server $node
		keeps_order
	done
done

step "the client migrates"
migrate client n3
keeps_order

step "a restore that fails loses no datagram"
on n3 sh -c 'mkdir /run/netssi/faults && touch /run/netssi/faults/stdio'
assert_fails 1 on n1 netctl migrate server n3
on n3 rm -r /run/netssi/faults
keeps_order
