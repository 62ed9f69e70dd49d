#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies libnetssi from programs built with its pkg-config file: synchronous and event-loop requests, and
# the notifications that a server gets around migration, checkpoint and restore.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
# shellcheck disable=SC2016 # expanded on the node
on n2 sh -c 'cd /etc/netssi; real=$(sed -n "s/^criu = //p" netd.conf 2>/dev/null); printf "%s\n" "#!/bin/sh" "[ ! -e /run/fail ] || exit 1" \
	"exec ${real:-criu} \"\$@\"" >criu; chmod +x criu; echo "criu = /etc/netssi/criu" >netd.conf'
cluster netd n2 stop
cluster netd n2 start
cluster_vip 2
tmpdir

build()
{
	# shellcheck disable=SC2016 # expanded on the node
	on "$1" sh -c 'gcc -D_GNU_SOURCE -Wall -Werror -o /usr/local/bin/$0 -xc - $(pkg-config --cflags --libs libnetssi)' "$3" <"$2"
}
api() { on n1 api-client "$@"; }
# says NUMBER TEXT [NODE]: wait until line NUMBER of the server's log is TEXT.
line_is() { [ "$(get "${3:-n1}" 'logs visitor' '.[0].lines | join("\n")' 2>/dev/null | grep -v '^ssi-run:' | sed -n "$1p")" = "$2" ]; }
wait_line() { wait_for "line $1 of the server: $2" 10 line_is "$@"; }
# Ask the server, from the client, which node it runs on.
asked() { echo where | on client timeout 5 nc -u -w 1 $VIP 7777; }
answers_from() { [ "$(asked)" = "$1" ]; }

step "programs build against the installed header, library and .pc file"
build n1 "$TEST_TOP/tests/net/support/clients/api_client.c" api-client
build n1 "$TEST_TOP/docs/examples/visitor.c" visitor
on n1 cat /usr/local/bin/visitor | on n2 sh -c 'cat >/usr/local/bin/visitor; chmod 755 /usr/local/bin/visitor'
on n1 sh -c 'objdump -p /usr/local/lib/libnetssi.so' | has 'SONAME *libnetssi.so.1'
assert_eq "$(on n1 sh -c 'nm -D --defined-only /usr/local/lib/libnetssi.so.1 | grep -cv " netssi_.*@@NETSSI_[12]$\| NETSSI_[12]$"' || :)" 0 "symbols that are not of the interface"

step "claim and release a port"
api claim 4711 n2 | has '^ok 1 .*"node":"n2".*"state":"pinned".*"changed":true'
api claim 4711 n2 | has '"changed":false'
assert_eq "$(get n1 'ports :4711' '.[0].node')" n2
api release 4711 | has '^ok '
wait_get n1 'ports :4711' length 0
{ api claim 70000 n2 || :; } | has '^EINVAL .*; .'
{ api claim 4711 n9 || :; } | has '^ECANCELED .*n9.*; .'
{ api status visitor || :; } | has '^ENOENT .*; .'

step "a server is told which node it runs on"
on n1 ssi-run --detach visitor 7777
wait_line 1 "here, on n1"
wait_get n1 'ports :7777' '.[0].node' n1
assert_eq "$(asked)" n1
api status visitor | has '^ok 1 .*"node":"n1".*"state":"running"'
{ on n1 visitor 7778 2>&1 || :; } | has 'start me with ssi-run'

step "the server is notified before and after a migration, which waits for its acknowledgement"
api migrate visitor n2 | tee "$TMP/out"
has '^step ' <"$TMP/out"
has '^ok 1 .*"node":"n2".*"notice_ms":' <"$TMP/out"
wait_line 2 "about to move to n2" n2
wait_line 3 "moved to n2" n2
wait_for "its answer from n2" 5 answers_from n2

step "migrate from an event loop, concurrently with other requests"
api -l migrate visitor n1 >"$TMP/out"
assert_eq "$(grep -c '^EINVAL' "$TMP/out")" 1
has '^ok 1 .*"node":"n1"' <"$TMP/out"
wait_line 5 "moved to n1"

step "after a failed migration, the server is notified that it stays"
on n2 touch /run/fail
{ api migrate visitor n2 || :; } | tee "$TMP/out"
has '^ECANCELED .*still running on the source node' <"$TMP/out"
wait_line 6 "about to move to n2"
wait_line 7 "stayed on n1"
on n2 rm /run/fail
wait_for "its answer from n1" 5 answers_from n1

step "checkpoint, then restore on another node"
api checkpoint visitor /var/tmp/kept leave | has '^ok 1 .*"running":true'
wait_line 8 "about to be saved on n1"
wait_line 9 "stayed on n1"
api checkpoint visitor /var/tmp/kept | has '^ok 1 .*"version":2'
wait_get n2 apps length 0
on n1 tar -C /var/tmp -c kept | on n2 tar -C /var/tmp -xp
api restart /var/tmp/kept n2 | has '^ok 1 .*"node":"n2"'
wait_for "its answer from n2" 5 answers_from n2
restarted() { get n2 'logs visitor' '.[0].lines | join("\n")' | has '^restarted on n2$'; }
wait_for "the server is notified" 5 restarted

step "if a checkpoint is refused after the notification, the server is notified that it stays"
on client sh -c 'sleep 1000 | nc -l 4000' &
at_exit "kill $! 2>/dev/null || :"
listens() { on client ss -Hltn 'sport = :4000' | has .; }
wait_for "the server listens" 5 listens
on n1 ssi-run --detach --name caller sh -c 'visitor 7781 & sleep 1000 | nc 10.77.0.250 4000'
caller_heard() { get n1 'logs caller' '.[0].lines | join(" ")' | has "$1"; }
wait_for "the server registers for notifications" 5 caller_heard 'here, on n1'
calls() { on client ss -Htn state established 'sport = :4000' | has .; }
wait_for "the outgoing connection" 5 calls
{ on n1 netctl checkpoint caller /var/tmp/called --keep-connections 1m 2>&1 || :; } | has 'has outgoing connections'
wait_for "the notifications" 5 caller_heard 'about to be saved on n1 .*stayed on n1'
on n1 netctl signal caller KILL

step "a server that does not acknowledge delays the migration only by notice_ms"
on n1 netctl set notice_ms 100 | has notice_ms
sed 's/netssi_watch_ready(watch);/;/' "$TEST_TOP/docs/examples/visitor.c" >"$TMP/mute.c"
build n1 "$TMP/mute.c" mute
on n1 cat /usr/local/bin/mute | on n2 sh -c 'cat >/usr/local/bin/mute; chmod 755 /usr/local/bin/mute'
on n1 ssi-run --detach mute 7779 60000
mute_heard() { get "$1" 'logs mute' '.[0].lines | join(" ")' | has "$2"; }
wait_for "the server registers for notifications" 5 mute_heard n1 'here, on n1'
api migrate mute n2 | tee "$TMP/out"
ms=$(sed -n 's/.*"notice_ms":\([0-9]*\).*/\1/p' "$TMP/out")
[ "$ms" -ge 100 ] || fail "the migration did not wait for the server"
wait_for "the notifications" 5 mute_heard n2 'about to move to n2 moved to n2'

step "a loss is refused until it is accepted, and a loss after the switchover is an error"
cp "$TEST_TOP/tests/net/support/state/lossy.py" "$NETDIR/share"
on n1 ssi-run --detach --name limited python3 /share/lossy.py limited limit
wait_for "the program" 30 test -e "$NETDIR/share/limited.ready"
assert_command 1 '^ECANCELED .*--accept cpu-time' n1 api-client migrate limited n2
on n2 mkdir -p /run/netssi/log/limited.log
assert_command 1 'EIO .*output is discarded' n1 env ACCEPT=cpu-time api-client migrate limited n2

step "waiting for a quorum is not reported as a migration step"
on n1 cat /usr/local/bin/api-client | on n2 sh -c 'cat >/usr/local/bin/api-client; chmod 755 /usr/local/bin/api-client'
cluster netd n1 kill
wait_get n2 status '.[0].quorum' false 15
{ on n2 api-client migrate visitor n1 || :; } | tee "$TMP/out"
has '^EAGAIN .*quorum' <"$TMP/out"
! grep '^step' "$TMP/out" || fail "an event without a step"

step "requests fail with ENOTCONN without netd"
{ api status || :; } | has '^ENOTCONN netd is not running.*; .'
