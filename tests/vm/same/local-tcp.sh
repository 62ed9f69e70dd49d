#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# nodes: 2
# Verifies that TCP between applications on the same node automatically bypasses the network stack, over
# loopback and over the VIP. The bypass must be off while a netfilter hook inspects packets, while the node
# has no lease, and during a checkpoint or migration. It must resume when both ends are on one node again.
# No reply may be lost.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
tmpdir
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease
same_share count-client count-server

# caller NAME ADDRESS PORT [OPTION...]: runs count-client under ssi-run against ADDRESS and PORT.
caller()
{
	on n1 ssi-run --detach --name "$1" "${@:4}" sh -c \
		"until /share/count-client -n 1 $2 $3 >/dev/null 2>&1; do sleep 0.5; done; exec /share/count-client -i 50 $2 $3"
	counts() { on n1 netctl logs "$1" | has '^[0-9]*, [0-9.]*$'; }
	wait_for "$1 counts" 30 counts "$1"
}
# ends NAME: stops the client and checks that all replies were correct and that it never reconnected.
ends()
{
	on n1 pkill -TERM -x count-client
	summary() { on n1 netctl logs "$1" | grep summary >"$TMP/summary"; }
	wait_for "the summary of $1" 20 summary "$1"
	assert_match "$(cat "$TMP/summary")" 'resets=0 reconnects=0 wrong=0'
}
# only NODE WAY: checks that the counter for path WAY increases while the bypass counter does not.
only()
{
	local before
	goes "$1" "$2"
	before=$(calls "$1")
	goes "$1" "$2"
	assert_eq "$(calls "$1")" "$before" "calls that used the bypass"
}

step "the first application loads the module; --local-tcp plain disables the bypass"
on n1 ssi-run --detach --name server /share/count-server 7100
on n1 test -e /sys/module/dynstream
on n1 sh -c 'netctl check || :' | has 'dynstream.* TCP bypass between local applications'
caller plain 127.0.0.1 7100 --local-tcp plain
only n1 peer
ends plain

step "local_tcp = plain in netd.conf keeps the module unloaded"
on n2 sh -c 'echo "local_tcp = plain" >>/etc/netssi/netd.conf; systemctl restart netd'
wait_for "an application on n2" 60 on n2 ssi-run true
assert_fails 1 on n2 test -e /sys/module/dynstream

step "the bypass works over loopback, but never skips a firewall"
caller near 127.0.0.1 7100
goes n1
on n1 nft 'add table ip seen; add chain ip seen in { type filter hook input priority 0; }'
only n1 watched
on n1 nft delete table ip seen
goes n1

step "the client migrates away and back"
on n1 netctl migrate near n2
only n1 peer
on n1 netctl migrate near n1
goes n1
ends near

step "the bypass works over the VIP and shows up in stats, explain and trace"
caller far $VIP 7100
goes n1
packets() { get n1 "stats --ports --node n1" '.[] | select(.port == 7100 and .vip == "'$VIP'") | .packets_in'; }
before=$(packets)
goes n1
goes n1
assert test "$(packets)" -ge $((before + 10))
assert_match "$(get n1 "explain $VIP $VIP:7100" '.[0].checks[] | select(.what == "local-tcp").text')" 'bypassed the network stack'
on n1 netctl trace $VIP $VIP:7100 --seconds 5 -j >"$TMP/trace"
assert test "$(wc -l <"$TMP/trace")" -ge 10
goes n1

step "the bypass resumes after a checkpoint with --leave-running"
on n1 netctl checkpoint server /var/tmp/server --leave-running
goes n1

step "the server migrates, then the client migrates to the same node"
on n1 netctl migrate server n2
only n1 peer
on n1 netctl migrate far n2
goes n2
on n1 netctl migrate far n1
on n1 netctl migrate server n1
goes n1

step "a node without a lease does not answer on the VIP, even to local programs"
on n1 netctl set lease_ms 10000
on n1 pkill -STOP -x ssi-fence # the guard would freeze the programs before the lease expires
cluster stop n2
on n1 pkill -STOP -x netd
# ss reports a segment that was dropped on egress as not sent.
unanswered() { on n1 ss -Htni state established "( sport = :7100 or dport = :7100 )" | has 'notsent:'; }
wait_for "the lease expires and requests go unanswered" 120 unanswered
before=$(calls n1)
assert_fails 124 on n1 timeout 5 nc -z $VIP 7100
assert unanswered
assert_eq "$(calls n1)" "$before" "calls that used the bypass"
cluster cont n2
on n1 pkill -CONT -x netd
on n1 pkill -CONT -x ssi-fence
