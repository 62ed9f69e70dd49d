#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# nodes: 1
# Verifies that a node keeps serving while the dip module is from another release and cannot be unloaded, or is missing,
# and that it returns to the netfilter data path on its own.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 1
cp "$TEST_O/bin/count-client" "$VMDIR/share/"
at_exit "rm -f '$VMDIR/share/count-client'"
on client ln -sf /share/count-client /usr/local/bin/

has_path() { wait_get n1 vips '.[0].nodes[0] | "\(.datapath) \(.state)"' "$1 up" 40; }
upgrade() { on n1 sh -ec 'echo 0 >/run/version; mount --bind /run/version /sys/module/dip/version; systemctl restart netd'; }
rule() { on n1 iptables -t raw "$1" PREROUTING -d $VIP -j DIP; }

cluster_vip 1
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease
on n1 netctl vip add $VIP/24 --datapath netfilter
has_path netfilter
redis n1
wait_for "redis answers" 20 answers
count_begin -i 50

step "a rule keeps the old module loaded, so the BPF programs serve"
rule -A
upgrade
has_path ebpf
assert_eq "$(cli PING)" PONG
rule -C
wait_get n1 status 'any(.[0].problems[]; .problem | test("eth0 still uses its BPF programs"))' true 30
on n1 sh -c 'netctl check --no-bpf || :' | has 'DIP rules keep it loaded'
on n1 netctl vip add $VIP/24 --datapath netfilter

step "netd replaces the module when the rule is gone"
rule -D
has_path netfilter
assert on n1 sh -c '! grep -qx 0 /sys/module/dip/version'

step "netd replaces a module that only its own hooks use"
upgrade
wait_for "the module is replaced" 40 on n1 grep -qvx 0 /sys/module/dip/version
has_path netfilter
count_end

step "a rule does not prevent the cleanup"
on n1 netctl signal redis-server TERM
wait_get n1 apps length 0 20
rule -A
on n1 systemctl stop netd
on n1 netd --cleanup 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'dip stays loaded .* saved ruleset'

step "a node that starts without the module serves too"
rule -D
wait_for "the module can be unloaded" 20 on n1 rmmod dip
on n1 sh -ec 'mkdir -p /etc/modprobe.d; echo "install dip /bin/false" >/etc/modprobe.d/none.conf; systemctl start netd'
has_path ebpf
redis n1
wait_for "redis answers" 20 answers
on n1 rm /etc/modprobe.d/none.conf
