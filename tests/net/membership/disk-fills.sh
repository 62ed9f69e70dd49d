#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies a disk that fills up in a running cluster. The node reports the problem and a remedy and gives up
# leadership, while the other nodes continue. Once space is freed, it resumes with the same log and Raft ID.
# If most disks are full, changes are refused and nothing is lost.
. "${TEST_TOP:?}/tests/net/lib.sh"
many=$(full && echo 5 || echo 3)
NODES=$(seq -f n%.0f "$many")
export NETD_BIN=$TEST_O/bin/netd-probe
cluster_up "$many"
tmpdir
for n in $NODES; do
	on "$n" mount -t tmpfs -o size=80M,mode=700 disk /var/lib/netssi
done
cp "$TEST_O/bin/kddm-bench" "$NETDIR/share/"
cluster_vip "$many"
[ "$many" -lt 5 ] || on client /share/kddm-bench conf /share/n1.probe voters 5
wait_get n1 nodes '[.[] | select(.role == "voter")] | length' "$many" 30

fill() { on "$1" sh -c 'dd if=/dev/zero of=/var/lib/netssi/fill bs=4k 2>/dev/null || :'; }
raft_id() { on "$1" cat /var/lib/netssi/raft/id; }
# work NODE: submit Raft entries through NODE to use up the preallocated log segments.
work() { on client timeout 6 /share/kddm-bench batch "/share/$1.probe" 100000 1000 4 >/dev/null 2>&1 || :; }
noticed() { status_matches "$2" '(writes to|no disk space for) the replicated log' || { work "$1"; false; }; }
leader() { get "$1" status '.[0].leader'; }
a_leader_but() { local l; l=$(leader "$1" 2>/dev/null); [ "$l" != - ] && [ "$l" != "$2" ]; }
all_well() { for n in $NODES; do status_matches "$n" '^healthy' || return 1; done; }
ids=$(for n in $NODES; do raft_id "$n"; done)

redis n1
wait_for "an answer" 5 answers

# opens FIRST: check that an application on n1 answers on 30 ports starting at FIRST. With that many ports,
# the full node was the default responder for some of them.
opens()
{
	on n1 ssi-run --detach --name "from$1" python3 /share/listen.py "$1"
	wait_get n1 "ports --app from$1" length 30 15
	for port in $(seq "$1" $(($1 + 29))); do
		assert on client nc -z -w 20 $VIP "$port"
	done
}
cat >"$NETDIR/share/listen.py" <<'EOF2'
import signal, socket, sys
held = []
for port in range(int(sys.argv[1]), int(sys.argv[1]) + 30):
    s = socket.socket()
    s.bind(("0.0.0.0", port))
    s.listen()
    held.append(s)
signal.pause()
EOF2

step "a voter's disk fills up: the node reports it, and port claims still succeed"
fill n2
full_text='failed: writes to the replicated log have been stalled for 2 s: the disk is full; free space in /var/lib/netssi'
wait_for "n2 says that something is wrong" 10 noticed n1 n2
assert status_matches n2 "$full_text"
assert_match "$(get n2 status '.[0].problems[0].remedy')" 'free space'
assert_match "$(cluster log n2)" 'writes to the replicated log have been stalled for 2 s: the disk is full; free space'
wait_get n1 nodes '.[] | select(.node == "n2") | "\(.state) \(.serving)"' 'up false' 10
wait_for "n1 reports the problem" 15 status_matches n1 'node n2 takes no part in the data path'
on n1 netctl port add :7001 node n1
wait_get n3 "ports :7001" '.[0].node' n1
opens 8000
for port in 9000 9001 9002 9003 9004 9005; do assert refused $port; done
wait_for "an answer still" 2 answers

step "... and the node recovers when space is freed"
on n2 rm /var/lib/netssi/fill
wait_for "all nodes are healthy" 20 all_well
wait_get n2 "ports :7001" '.[0].node' n1
wait_get n2 nodes '.[] | select(.node == "n2").serving' true
assert_match "$(cluster log n2)" 'the disk accepts log writes again'

step "the leader's disk fills up: another node becomes leader"
was=$(leader n1)
fill "$was"
other=n1
[ "$was" != n1 ] || other=n2
led_by_another() { a_leader_but $other "$was" || { work $other; false; }; }
wait_for "another leader" 20 led_by_another
wait_for "$was says that its disk is full" 10 noticed $other "$was"
on $other netctl port add :7002 node $other
wait_for "an answer still" 2 answers
on "$was" rm /var/lib/netssi/fill
wait_for "all nodes are healthy" 20 all_well
wait_get "$was" "ports :7002" '.[0].node' $other

step "most disks are full: applications keep running, and changes are refused with an explanation"
was=$(leader n1)
mapfile -t full < <(for n in $NODES; do [ "$n" = "$was" ] || echo "$n"; done)
full=("${full[@]:0:$((many / 2 + 1))}")
echo "$was leads, full: ${full[*]}"
for n in "${full[@]}"; do fill "$n"; done
wait_for "$was to notice" 20 noticed "$was" "$was"
assert status_matches "$was" 'the cluster state cannot be changed: most voters have no disk space .*other voters'
ports=$(get "$was" ports '[.[] | "\(.port) \(.node) \(.epoch)"] | sort | join(",")')
rc=0
on "$was" netctl port add :7003 node n1 >"$TMP/out" 2>"$TMP/err" || rc=$?
cat "$TMP/err"
assert_eq $rc 3 "exit status"
assert_eq "$(wc -l <"$TMP/err")" 1 "lines of error"
[ ! -s "$TMP/out" ] || fail "an error printed a result"
wait_for "an answer still" 2 answers
assert refused 9000

step "... once space is freed, all state is intact and the refused change was not applied"
for n in "${full[@]}"; do on "$n" rm /var/lib/netssi/fill; done
wait_for "all nodes are healthy" 30 all_well
for n in $NODES; do
	wait_get "$n" ports '[.[] | "\(.port) \(.node) \(.epoch)"] | sort | join(",")' "$ports"
done
assert_eq "$(for n in $NODES; do raft_id "$n"; done)" "$ids" "raft ids"
on n2 netctl port add :7003 node n1
wait_for "an answer still" 2 answers
