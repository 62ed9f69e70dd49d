#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Tests a cluster that mixes the BPF and netfilter data paths, with clients that detect any loss. Servers
# migrate between the two, a node's data path is changed per VIP and in netd.conf, and the dip module is
# loaded, unloaded and made unavailable. n1 selects netfilter in netd.conf, n2 follows the VIP's setting,
# and n3, if present, selects BPF.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
share=$VMDIR/share
last=n${NODES:-3}
cp "$TEST_O"/bin/count-{client,udp} "$share/"
at_exit "tail -n 2 '$TMP'/*; rm -f '$share'/count-{client,udp}"
cluster_up
on client ln -sf /share/count-client /usr/local/bin/

choose() { on "$1" sh -c "printf 'datapath = $2\nxdp = on\n' >/etc/netssi/netd.conf; systemctl restart netd"; }
has_path() { wait_get "$1" vips ".[0].nodes[] | select(.node == \"$1\") | \"\(.datapath) \(.state)\"" "$2 up" 30; }
# The loopback_* programs belong to a migrated application's supervisor, not to the data path.
programs() { on "$1" bpftool -j net show | jq '[.[0].xdp[], (.[0].tc[] | select(.name | startswith("loopback_") | not))] | length'; }
check_dip() { on "$1" sh -c 'netctl check --no-bpf -j || :' | jq -r '.[] | select(.what == "dip") | "\(.ok): \(.text)"'; }
rows() { grep -c '^[0-9]' "$1" || :; }
rows_past() { [ "$(rows "$1")" -gt "$2" ]; }
wait_for_progress()
{
	local client
	for client in count large inside; do
		wait_for "$client makes progress" 30 rows_past "$TMP/$client" $(($(rows "$TMP/$client") + 3))
	done
}
move() { on n1 netctl migrate redis-server "$1" -j | jq -e '.[0].held_packets > 0' >/dev/null && wait_for_progress; }

step "a node configured for netfilter has no BPF program on any interface"
choose n1 netfilter
[ "$last" = n2 ] || choose n3 ebpf
VIP_MODE=shared cluster_vip
on n1 netctl set lease_ms 60000 # the data path must keep working while netd is stopped below
has_path n1 netfilter
has_path n2 ebpf
assert_eq "$(programs n1)" 0
assert_eq "$(get n1 status '.[0].datapath | "\(.datapath) \(.xdp)"')" "netfilter none"
on n2 netctl vips | has 'ebpf; netfilter on n1'
assert_match "$(check_dip n1)" '^ok: the netfilter data path is available'
assert_fails 1 on n1 rmmod dip

step "the netfilter data path serves clients and supports trace, stats and explain"
redis n1
# Packets held during a migration are released in one burst. Under emulation the hold lasts seconds, which
# would overflow the default socket buffer.
for node in n1 "$last"; do
	on "$node" sysctl -qw net.core.rmem_default=4194304 net.core.rmem_max=4194304
done
on n1 ssi-run --detach --name large /share/count-udp -l $VIP 5354
wait_for "redis answers" 30 answers
wait_get n2 "ports :5354/udp" '.[0].node' n1 30
assert_eq "$(on client ip neigh show $VIP | grep -o 'lladdr [0-9a-f:]*')" "lladdr $(get n1 vips '.[0].mac')"
count_begin -i 50
on client /share/count-udp -i 200 -s 4000 $VIP 5354 >"$TMP/large" &
large=$!
on n2 /share/count-client -k inside -i 100 $VIP >"$TMP/inside" &
inside=$!
wait_for_progress
assert_eq "$(on n1 redis-cli -h $VIP PING)" PONG "a connection from the node itself"
on n2 netctl trace 10.77.0.250 $VIP:6379 --seconds 5 -j >"$TMP/trace"
for where in in out; do
	jq -se "any(.[]; .node == \"n1\" and .where == \"$where\" and .reason == \"OWNED\")" "$TMP/trace" >/dev/null
done
on n1 netctl stats | has OWNED
on n1 netctl explain 10.77.0.250:4000 $VIP:6379 | has OWNED

step "servers migrate from one data path to the other and back"
move "$last"
on n1 netctl migrate large "$last"
move n1
on n1 netctl migrate large n1

step "switching the VIP to netfilter loads the module under traffic"
move n2
assert_fails 1 on n2 test -e /sys/module/dip
on n1 netctl vip add $VIP/24 --datapath netfilter
has_path n2 netfilter
[ "$last" = n2 ] || has_path n3 ebpf
assert_eq "$(programs n2)" 0
assert_eq "$(on n1 netctl vip add $VIP/24 -j | jq -r '.[0] | "\(.datapath) \(.changed)"')" "netfilter false" "vip add without --datapath"
on n1 netctl export | has -e '--datapath netfilter'
wait_for_progress
move n1
move n2

step "the netfilter data path keeps working while netd is stopped"
on n2 systemctl stop netd
wait_for_progress
on n2 systemctl start netd
has_path n2 netfilter
assert_eq "$(programs n2)" 0

step "after switching back to BPF, the module can be unloaded under traffic"
on n1 netctl vip add $VIP/24 --datapath ebpf
has_path n2 ebpf
on n2 rmmod dip
wait_for_progress

step "without the module, the VIP change is refused and a node configured for netfilter keeps BPF until the module is available"
on n2 sh -c 'mkdir -p /etc/modprobe.d; echo "install dip /bin/false" >/etc/modprobe.d/none.conf'
assert_fails 1 on n1 netctl vip add $VIP/24 --datapath netfilter 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'node n2: .* needs the module dip.*netctl check'
assert_eq "$(get n1 vips '.[0].datapath')" ebpf
choose n2 netfilter
wait_get n2 status 'any(.[0].problems[]; .problem | test("eth0 still uses its BPF programs"))' true 30
assert_match "$(check_dip n2)" '^fail: modprobe is configured not to load'
wait_for_progress
on n2 rm /etc/modprobe.d/none.conf
has_path n2 netfilter
wait_for_progress

step "no client saw an error"
count_end
on n2 pkill -TERM -x count-client
wait $inside || fail "the node's own connection broke"
on client pkill -TERM -x count-udp
wait $large || fail "datagrams were lost"

step "netd replaces the loaded modules of another release"
on n2 sh -ec 'echo 0 >/run/version; for module in dip ssi_core; do mount --bind /run/version /sys/module/$module/version; done
	systemctl restart netd'
has_path n2 netfilter
wait_get n2 status '.[0].datapath.hold' ssi_core 20
assert_eq "$(on n2 journalctl -u netd | grep -c 'reloaded the module')" 2

step "netd --cleanup and deleting the VIP both remove the netfilter hooks"
on n2 systemctl stop netd
on n2 sh -c 'netd --cleanup || :' | has 'removed: module dip'
on n2 systemctl start netd
has_path n2 netfilter
on n1 netctl vip del $VIP
unloaded() { on "$1" rmmod dip 2>/dev/null; }
for node in n1 n2; do
	wait_for "the module on $node can be unloaded" 30 unloaded $node
	on $node rm /etc/netssi/netd.conf
done
