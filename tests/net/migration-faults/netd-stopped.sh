#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Stop netd on the source or the target at different steps of a migration. Verify that netd exits promptly
# and cleanly, and that the server runs on exactly one node afterwards. Also test cancelled migrations, and
# the state left on the target when the source is slow or fails.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up

# Run netd on n1 and n3 as children of this script, so that their exit status is available.
declare -A netd
listens() { on "$1" test -S /run/netssi/netd.sock; }
begin_netd()
{
	on "$1" netd </dev/null >>"$NETDIR/log/$1/netd.log" 2>&1 &
	netd[$1]=$!
	wait_for "netd on $1 listens" 10 listens "$1"
}
is_over() { ! on "$1" pgrep -x netd >/dev/null; }
end_netd()
{
	local rc=0
	on "$1" pkill -"${2:-TERM}" -x netd
	wait_for "netd on $1 exits" 10 is_over "$1"
	wait "${netd[$1]}" || rc=$?
	[ "${2-}" = KILL ] || assert_eq $rc 0 "exit status of netd on $1"
}

for n in n1 n3; do
	gate_criu $n
	cluster netd $n stop
	begin_netd $n
done
cluster_vip
on n1 netctl set lease_ms 6000
on n1 netctl set memory criu # a memory stream would need the target's CRIU before the freeze
tmpdir

exposed() { wait_get "$1" vips '.[0].nodes[] | select(.node == "'"$1"'") | .state' up 20; }
copies() { local n sum=0; for n in n1 n2 n3; do sum=$((sum + $(on $n pgrep -c -x redis-server || :))); done; echo $sum; }
one_copy() { [ "$(copies)" = 1 ]; }
settled() { for n in n1 n2 n3; do same_value $n moves length 0 && same_value $n apps '.[0].state' running || return 1; done; }
gated() { on "$1" pgrep -f 'criu.*( swrk|--rpc)' >/dev/null; }
count() { sed -n 's/^\([0-9]*\),.*/\1/p' "$TMP/count" | tail -n 1; }
counts_past() { [ "$(count)" -gt "$1" ]; }
# begin STEP: start migrating the server from n1 to n3 as job $move, and hold the migration at STEP.
begin()
{
	local gate=n1
	[ "$1" = prepared ] || gate=n3
	on $gate touch /run/shut
	on n2 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
	move=$!
	wait_get n2 moves '.[0].step' "$1" 20
	wait_for "CRIU blocks on the gate file" 20 gated $gate
}
open_gates() { on n1 rm -f /run/shut; on n3 rm -f /run/shut; }
# Check that exactly one copy runs and that the client makes progress, then migrate the server back to n1.
one_place()
{
	wait_for "the migration ends" 20 settled
	wait_for "one copy" 20 one_copy
	wait_for "the client makes progress" 20 counts_past "$(($(count) + 20))"
	exposed n1
	exposed n3
	[ "$(get n2 apps '.[0].node')" = n1 ] || on n2 netctl migrate redis-server n1
}

redis n1
wait_for "an answer" 5 answers
count_begin -i 5

while read -r at node; do
	step "netd is stopped on $node at migration step $at"
	begin "$at"
	end_netd "$node"
	begin_netd "$node"
	exposed "$node"
	open_gates
	wait $move || :
	one_place
done <<-EOT
	prepared n1
	prepared n3
	image-complete n1
	image-complete n3
EOT

for at in prepared image-complete; do
	step "the migration is cancelled at step $at"
	begin $at
	on n2 netctl cancel redis-server >"$TMP/cancel" 2>&1 || fail "$(cat "$TMP/cancel")"
	assert_eq "$(tail -n 1 "$TMP/cancel")" "migration cancelled; the application continues on n1"
	wait $move && fail "the migration unexpectedly succeeded: $(cat "$TMP/move")"
	has "still running on the source node: the migration was cancelled" <"$TMP/move"
	open_gates
	one_place
done
assert_eq "$(on n3 netctl cancel redis-server)" unchanged

step "the migration is cancelled while the data directories are being copied"
on n1 sh -ec 'mkdir /var/tmp/much; echo all >/var/tmp/much/file; head -c 20M /dev/zero >/var/tmp/much/large'
on n1 ssi-run --detach --name much --data /var/tmp/much sleep 1000
wait_get n2 apps '.[] | select(.app == "much").state' running
on n2 netctl migrate much n3 --bandwidth 100K >"$TMP/move" 2>&1 &
move=$!
wait_for "the copy" 20 on n3 test -e /var/tmp/much.netssi/copy/large
assert_eq "$(on n2 timeout 20 netctl cancel much)" "migration cancelled; the application continues on n1"
wait $move && fail "the migration unexpectedly succeeded: $(cat "$TMP/move")"
wait_for "the sender exits" 10 on n1 sh -c '! pgrep -x ssi-data'
on n2 netctl migrate much n3 >/dev/null
assert_eq "$(on n3 cat /var/tmp/much/file)" all
on n2 netctl signal much KILL
assert_fails 1 on n3 netctl cancel nothing

step "cancel comes too late: the application runs on the target, but the source has not cleaned up yet"
begin image-complete
on n1 pkill -STOP -x ssi-run
open_gates
wait_get n2 apps '.[0] | "\(.node) \(.state)"' "n3 running" 20
asked() { grep -c ': cancel.*, by ' "$NETDIR/log/n2/netd.log"; }
before=$(asked)
on n2 netctl cancel redis-server >"$TMP/cancel" 2>&1 &
cancel=$!
hears() { [ "$(asked)" -gt "$before" ]; }
wait_for "the request" 5 hears
on n1 pkill -CONT -x ssi-run
wait $cancel && fail "cancel unexpectedly succeeded: $(cat "$TMP/cancel")"
has "too late: the application is already on n3" <"$TMP/cancel" || fail "$(cat "$TMP/cancel")"
wait $move || fail "$(cat "$TMP/move")"
one_place

step "netd is stopped while draining its node"
on n1 touch /run/shut
on n1 netctl drain >"$TMP/drain" 2>&1 &
drain=$!
wait_get n2 moves '.[0].step' prepared 20
end_netd n1
wait $drain && fail "drain unexpectedly succeeded: $(cat "$TMP/drain")"
begin_netd n1
exposed n1
open_gates
one_place
on n2 netctl resume n1

step "netd is killed on the source, and the supervisor is slow to reconnect to the new netd"
begin prepared
end_netd n1 KILL
on n1 pkill -STOP -x ssi-run
begin_netd n1
exposed n1
for ms in 2000 3000 4000; do
	on n1 netctl set notice_ms $ms # Commit entries after any that would end the migration.
done
assert_eq "$(get n2 apps '.[0].node')" n1 "the application's node"
on n1 pkill -CONT -x ssi-run
open_gates
wait $move || :
one_place

step "a retry waits until the target has cleaned up the first attempt"
begin prepared
on n3 pkill -STOP -x ssi-run
on n1 pkill -KILL -f 'criu.*( swrk|--rpc)'
open_gates
wait $move && fail "the migration unexpectedly succeeded: $(cat "$TMP/move")"
wait_for "the migration ends" 20 settled
on n2 netctl migrate redis-server n3 >"$TMP/move" 2>&1 &
move=$!
on client sleep 0.5 # Let the request reach n3 first.
on n3 pkill -CONT -x ssi-run
wait $move || fail "$(cat "$TMP/move")"
assert_eq "$(get n2 apps '.[0].node')" n3 "the application's node"
one_place
count_end

nobody() { prints_nothing on "$1" ls /run/netssi/apps; }

step "the source is partitioned after the images are complete, and later moves its stale data directory aside"
on n1 sh -c 'mkdir /var/tmp/keeps; echo past >/var/tmp/keeps/file'
on n1 ssi-run --detach --name keeps --data /var/tmp/keeps sleep 1000
wait_get n2 apps '.[] | select(.app == "keeps").state' running
on n3 touch /run/shut
on n2 netctl migrate keeps n3 >"$TMP/move" 2>&1 &
move=$!
wait_get n2 moves '.[0].step' image-complete 20
cluster cut n1
wait_get n2 nodes '.[] | select(.node == "n1").state' dead 20
open_gates
wait_get n2 apps '.[] | select(.app == "keeps") | "\(.node) \(.state)"' "n3 running" 20
cluster heal n1
left() { [ "$(on n1 readlink /var/tmp/keeps)" = n3:/var/tmp/keeps ]; }
wait_for "a link on n1" 20 left
assert_eq "$(on n1 cat /var/tmp/keeps.moved/file)" past
wait $move || :
on n2 netctl signal keeps KILL
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3 20
wait_for "n1 has rejoined" 20 on n1 netctl set notice_ms 2000
exposed n1
on n1 netctl signal redis-server KILL # nobody has replaced this application, so it has continued
wait_for "no supervisor is left on n1" 10 nobody n1
wait_for "no supervisor is left on n3" 10 nobody n3

step "an application that starts just before ssi-fence removes its mount can migrate"
control=/sys/fs/cgroup/ssi.slice/cgroup.freeze
wait_for "the thaw" 10 on n1 sh -c "! findmnt $control"
on n1 sh -ec "mount --bind $control $control; ssi-run --detach --name early sleep 1000; umount $control"
on n1 netctl migrate early n3
on n1 netctl signal early KILL

step "a datagram with an 802.1p priority tag that arrives during a migration is delivered"
on n1 ssi-run --detach --name prior socat -u udp-recv:5355,bind=$VIP -
wait_get n3 "ports :5355/udp" '.[0].node' n1
on n3 touch /run/shut
on n1 netctl migrate prior n3 >"$TMP/move" 2>&1 &
move=$!
wait_get n2 moves '.[0].step' image-complete 20
on client ping -c 1 $VIP >/dev/null # Fill the client's neighbour entry for the VIP.
on client python3 -c '
import socket, struct, sys
mac, vip = bytes.fromhex(sys.argv[1].replace(":", "")), socket.inet_aton(sys.argv[2])
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
s.bind(("eth0", 0))
ip = struct.pack("!BBHHHBBH4s4s", 69, 0, 34, 1, 0, 64, 17, 0, socket.inet_aton("10.77.0.250"), vip)
sum = sum(struct.unpack("!10H", ip))
ip = ip[:10] + struct.pack("!H", ~((sum & 65535) + (sum >> 16)) & 65535) + ip[12:]
udp = struct.pack("!HHHH", 5355, 5355, 14, 0) + b"prior\n"
s.send(mac + s.getsockname()[4] + struct.pack("!HHH", 0x8100, 3 << 13, 0x0800) + ip + udp)' \
	"$(on client ip -j neigh show $VIP | jq -r '.[0].lladdr')" $VIP
on n3 rm /run/shut
wait $move || fail "$(cat "$TMP/move")"
got() { on n3 netctl logs prior | has '^prior$'; }
wait_for "the tagged datagram" 10 got
on n3 netctl signal prior KILL
wait_get n2 apps length 0
on n1 netctl logs prior | has '^prior$' || fail "not the log of the node where it ended"

step "the source node fails before the images are complete, and the application can be started on the target"
redis n1
wait_for "an answer" 5 answers
begin prepared
cluster kill n1
wait_get n2 nodes '.[] | select(.node == "n1").state' dead 20
wait_for "no supervisor waits on n3" 10 nobody n3
redis n3
wait_for "an answer" 5 answers
assert_eq "$(on n3 pgrep -c -x redis-server)" 1 "copies on n3"
