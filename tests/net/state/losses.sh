#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that state which is lost after the check appears in the result and the exit status of the command, whether the source's
# supervisor, the target's supervisor or the target's netd notices the loss.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

start()
{
	on n1 ssi-run --detach --name "$1" python3 -c "from socket import *
import signal
$2
open('/share/$1.ready', 'w').close()
signal.pause()" >/dev/null
	wait_for "$1 is ready" 20 test -e "$NETDIR/share/$1.ready"
}
lost() { jq -r '.[0].notes[] | select(.lost) | .reason'; }

step "the target cannot open the log file"
NO_LOG='output is discarded, because its log file cannot be written: Is a directory'
on n2 mkdir -p /run/netssi/log/idle.log
start idle pass
assert_command 1 "idle has lost state: .*$NO_LOG" n1 netctl migrate idle n2
has "note: .*$NO_LOG; repair" "$TMP/said"
wait_get n1 'history idle' 'any(.event == "state-lost" and .detail == "stdio, not accepted")' true
on n1 netctl migrate idle n1 --json | lost | lacks . || fail "the next migration reports losses"
assert_match "$(on n1 netctl migrate idle n2 --json --accept stdio | lost)" "$NO_LOG"

step "a restore reports the same loss"
on n2 netctl checkpoint idle /share/saved
wait_for "the application exits" 20 app_is_gone idle
assert_command 1 "note: .*$NO_LOG" n2 netctl restore /share/saved
on n1 netctl migrate idle n1

step "a drain reports it too"
assert_command 1 "note: idle: .*$NO_LOG" n1 netctl drain n1
on n1 netctl resume n1 --return
assert_command 1 '"unaccepted_loss"' n1 netctl drain n1 -j
on n1 netctl resume n1 --return

step "the source cannot keep the senders of datagrams from both inside and outside the application"
start mixed 'server, client = socket(AF_UNIX, SOCK_DGRAM), socket(AF_UNIX, SOCK_DGRAM)
server.bind("\0server")
client.bind("\0inside")
client.sendto(b"request", "\0server")'
on n1 python3 -c 'from socket import *
s = socket(AF_UNIX, SOCK_DGRAM)
s.bind("\0outside")
s.sendto(b"request", "\0server")'
loses pending-input mixed n2 "lose their sender's address"

step "more unread datagrams than the target's netd reinjects are refused, and lost if that is accepted"
start full 's = socket(AF_INET, SOCK_DGRAM)
s.setsockopt(SOL_SOCKET, 33, 200 << 20)  # SO_RCVBUFFORCE
s.bind(("", 7000))'
wait_get n1 "ports :7000/udp" length 1
unread() { on n1 ss -Huan 'sport = :7000' | awk '{ print $2 }'; }
fill()
{
	on client python3 -c 'import sys
from socket import *
s = socket(AF_INET, SOCK_DGRAM)
for _ in range(200):
    s.sendto(b"x" * 60000, (sys.argv[1], 7000))' "$VIP"
	[ "$(unread)" -gt $((280 << 20)) ] # The kernel counts up to four times the payload.
}
wait_for "more datagrams wait than netd reinjects" 60 fill
loses connections full n2 'unread datagrams .* exceed the limit'
has -E '[0-9]+ bytes of unread datagrams .* were lost' "$TMP/said"
