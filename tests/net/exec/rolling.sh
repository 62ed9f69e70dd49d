#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 600
# Rolling maintenance: reboots under load, interruptions, failures, the quorum and mutual exclusion.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up
cluster_vip
exec_begin 4000
assert_reboot_is_harmless
NOTE='hostname >>/share/order'
order() { xargs <"$SHARE/order" && rm "$SHARE/order"; }
boots() { get n1 nodes '.[].incarnation[:12]'; }
healthy() { wait_for "a healthy cluster" 30 on n1 netctl status --check; }
# own_reboot NODE: the node's reboot may kill netctl before it exits.
own_reboot() { on "$1" netctl exec all --rolling --reboot -- sh -c "$NOTE" >"$TMP/out" 2>&1 || :; has 'completes the operation' "$TMP/out" || fail "$(cat "$TMP/out")"; }

step "all nodes reboot under 200 connections, the caller's node last"
redis n2
wait_for "an answer" 20 answers
count_begin -c 200 -i 100 -s 30000
boots >"$TMP/boots"
own_reboot n2
all_rebooted() { boots | lacks -Ff "$TMP/boots"; }
wait_for "new boot IDs" 30 all_rebooted
healthy
count_end
assert_eq "$(order)" "n1 n3 n2"

full || exit 0
step "an application that cannot migrate stops the operation before the command"
on n1 netctl signal redis-server KILL
on n2 ssi-run --detach --name fixed --move never sleep 1000
run 1 on n1 netctl exec all --rolling -j -- sh -c "$NOTE"
assert_eq "$(jq -r '.[] | .node, .step' <<<"$out" | xargs)" "n2 drain n3 pending n1 pending"
assert_match "$err" 'fixed stays on n2'
assert test ! -e "$SHARE/order"
on n1 netctl signal fixed KILL
wait_get n1 apps length 0

step "a new operation resumes the node that the failed one drained, but not one that the operator drained"
on n1 netctl drain n3
run 0 on n1 netctl exec all --rolling -- true
assert_eq "$(drained_nodes)" n3
on n1 netctl resume n3
run 1 on n1 netctl exec n2 --rolling -- false
on n1 netctl resume n2
on n1 netctl drain n2
run 0 on n1 netctl exec n2 --rolling -- true
assert_eq "$(drained_nodes)" n2
on n1 netctl resume n2

step "a node that is resumed during its command is not rebooted"
run 1 on n1 netctl exec n2 --rolling --reboot -- netctl resume
assert_match "$err" 'n2 was resumed during the operation'

step "a backend that stays is reported"
for node in n1 n2 n3; do
	redis $node --share
done
wait_get n1 apps '[.[] | select(.state == "running")] | length' 3
wait_get n1 "ports :6379" length 3
run 0 on n1 netctl exec n2 --rolling -- true
assert_match "$err" 'the backend .* stays without clients'
run 0 on n1 netctl exec n2 --rolling -j -- true
assert_eq "$(jq '.[0].drain.idle | length' <<<"$out")" 1
on n1 netctl exec all --no-input -- pkill -KILL -x redis-server
wait_get n1 apps length 0

step "only one operation runs, even while its netd restarts"
command=(netctl exec all --rolling -- sh -c '[ $NETSSI_NODE != n3 ] || { '"$HOLD; }; $NOTE")
start n1 "${command[@]}"
started n3
cluster netd n1 stop
cluster netd n1 start
refused_on() { { on "$1" "${command[@]}" 2>&1 </dev/null || :; } | has "another rolling operation is running on $2"; }
wait_for "n1 refuses" 10 refused_on n1 'this node'
wait_for "n2 refuses" 10 refused_on n2 n1

step "another node continues after an interruption, but not while the command still runs"
on n1 pkill -KILL -x netctl
finish 137
run 1 on n2 "${command[@]}"
assert_match "$err" 'n2: done in an earlier attempt.*n3: not started: the command of an interrupted'
touch "$SHARE/go"
idle() { ! on n3 pgrep -x ssi-rsh >/dev/null; }
wait_for "the command ends" 10 idle
run 0 on n2 "${command[@]}"
assert_eq "$(order)" "n2 n3 n3 n1"
assert_empty drained_nodes

step "a completed operation starts again, and --from-start restarts an unfinished one"
run 0 on n1 "${command[@]}"
assert_eq "$(order)" "n2 n3 n1"
run 1 on n1 netctl exec all --rolling -- sh -c "$NOTE; [ \$NETSSI_NODE != n3 ] || [ -e /share/fixed ]"
touch "$SHARE/fixed"
run 0 on n1 netctl exec all --rolling --from-start -- sh -c "$NOTE; [ \$NETSSI_NODE != n3 ] || [ -e /share/fixed ]"
assert_eq "$(order)" "n2 n3 n3 n2 n1"

step "a reboot that fails, and one that does not happen"
set_reboot() { on n2 sh -c 'printf "#!/bin/sh\n%s\n" "$0" >/usr/local/sbin/reboot' "$1"; }
command=(netctl exec n2,n3 --rolling --reboot)
set_reboot 'echo inhibited >&2; exit 1'
run 1 on n1 "${command[@]}" -- sh -c "$NOTE"
assert_match "$err" 'n2: inhibited.*cannot reboot n2: exit status 1.*stays drained'
set_reboot true
run 1 on n1 "${command[@]}" --wait 2s -- sh -c "$NOTE"
assert_match "$err" 'n2 has not gone down after 2 s'
run 1 on n1 netctl exec n3 --rolling --reboot -- true
assert_match "$err" 'rebooting n3 would lose the quorum'

step "an operation continues while its node is down"
cluster kill n2
wait_get n1 nodes '.[1].state' dead
start n1 "${command[@]}" -- sh -c "$NOTE"
cluster start n2
finish 0
assert_eq "$(order)" "n2 n3"
healthy

step "with a dead voter, nothing is changed"
cluster kill n3
wait_get n1 nodes '.[2].state' dead
run 1 on n1 netctl exec n2 --rolling --reboot --ignore-warnings -- sh -c "$NOTE"
assert_match "$err" 'rebooting n2 would lose the quorum: 1 of 3'
run 1 on n1 netctl exec all --rolling -- sh -c "$NOTE"
assert_match "$err" 'n3: not started: the node is not up'
run 1 on n1 netctl exec n2 --rolling --wait 1s -- sh -c "$NOTE"
assert_match "$err" 'n3 is dead.*--ignore-warnings'
assert test ! -e "$SHARE/order"
assert_empty drained_nodes
run 0 on n1 netctl exec n2 --rolling --ignore-warnings -- true

step "a witness reboots without a drain"
on n1 netctl leave n3
cluster start n3
cluster netd n3 stop
on n3 sh -c 'rm -rf /var/lib/netssi/* /etc/netssi/key'
cluster kill n3
cluster start n3
on n1 netctl token | on n3 netctl join 10.77.0.1 --witness --token-file -
healthy
run 0 on n1 netctl exec n2,n3 --rolling --reboot -- true
assert_match "$err" $'n2: done\n.2/2. n3: running'
