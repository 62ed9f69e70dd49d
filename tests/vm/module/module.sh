#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# nodes: 1
# Verifies that netd replaces an ssi_core from another release under traffic, as after an upgrade, and that it warns
# and works without the module if the installed one is from that release too. Also verifies that `netctl check`
# diagnoses kernels that cannot load or fully use the module.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
share=$VMDIR/share

step "build a module with a different protocol version"
cp -r "$TEST_TOP/kmod" "$TEST_TOP/include" "$TMP"
sed -i -E 's/(#define SSI_CORE_VERSION) ([0-9]+)/\1 9\2/' "$TMP/include/uapi/ssi/core.h"
grep -q 'SSI_CORE_VERSION 9' "$TMP/include/uapi/ssi/core.h"
for kdir in /lib/modules/*/build; do :; done
env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u O -u V -u W make -s -C "$kdir" M="$TMP/kmod" SSI_TOP="$TMP" ssi_core.ko
cluster_up 1
cp "$TMP/kmod/ssi_core.ko" "$TEST_O"/bin/{listen-try,count-client} "$share/"
at_exit "rm -f '$share'/{ssi_core.ko,listen-try,count-client}"

mode_is() { wait_get n1 status '.[0].datapath.hold' "$1" 20; wait_get n1 status '.[0].datapath.listen' "$2" 20; }
check_of() { on n1 sh -c 'netctl check --no-bpf -j || :' | jq -r ".[] | select(.what == \"$1\") | .$2"; }
check_says() { check_of ssi_core ok; }
try_listen() { on n1 ssi-run --name "l$1" -- /share/listen-try "$1" 1 | has ' ok '; }
unload() { on n1 rmmod ssi_core; }

# shellcheck disable=SC2016
put() { on n1 sh -c 'cp /share/ssi_core.ko /lib/modules/$(uname -r)/updates'; }

step "start with the matching module"
cluster_vip 1
mode_is ssi_core synchronous
assert_eq "$(check_says)" ok
redis n1
wait_for "redis answers" 20 answers
on client /share/count-client -i 20 $VIP >"$TMP/count" 2>"$TMP/count.err" </dev/null &
COUNTER=$!
wait_for "the client counts" 20 counting

step "netd replaces the mismatched module, although a queue device from an earlier netd pins it"
on n1 systemctl stop netd
on n1 sh -c 'rm /sys/fs/bpf/netssi/links/dip_claim_*; ip link del ssi-hold'
wait_for "the module can be unloaded" 20 unload
on n1 insmod /share/ssi_core.ko
on n1 ip link add ssi-hold type ssi_hold
assert_fails 1 unload
on n1 systemctl start netd
mode_is ssi_core synchronous
on n1 journalctl -u netd | has 'reloaded the module ssi_core'

step "the installed module is mismatched too"
on n1 systemctl stop netd
on n1 netd --unload-core
put
on n1 systemctl start netd
mode_is tap asynchronous
assert_eq "$(check_says)" warn
on n1 netctl check | has 'from another release'
on n1 journalctl -u netd | has 'from another release, queueing packets in netd'
try_listen 7001

step "replace it with the matching module"
cp "$TEST_O/kmod/ssi_core.ko" "$share/"
put
on n1 systemctl restart netd
mode_is ssi_core synchronous
assert_eq "$(check_says)" ok
try_listen 7002
assert_eq "$(cli PING)" PONG
count_end

step "with a module that has no BTF, the hold queue works but listen() is asynchronous"
objcopy --remove-section=.BTF "$TEST_O/kmod/ssi_core.ko" "$share/ssi_core.ko"
on n1 systemctl stop netd
on n1 sh -c 'rm /sys/fs/bpf/netssi/links/dip_claim_*; ip link del ssi-hold'
wait_for "the module can be unloaded" 20 unload
put
assert_match "$(check_of ssi_core text)" 'has no BTF'
on n1 systemctl start netd
mode_is ssi_core asynchronous
assert_match "$(check_of ssi_core text)" 'has no BTF'
assert_match "$(check_of listen text)" 'does not wait'

# boot OPTION...: reboots n1 with the given kernel options.
boot()
{
	cluster kill n1
	cluster start n1 "$@"
	wait_get n1 status '.[0].datapath.vips' 1 30
}

step "a kernel that requires signed modules, as with Secure Boot"
boot lockdown=integrity
assert_match "$(check_of ssi_core text)" 'requires signed modules .*, and the module is not signed'
assert_match "$(check_of ssi_core remedy)" 'sign the module'
assert_fails 1 on n1 modprobe ssi_core
mode_is tap asynchronous
# Substitute a module signed by Debian, then alter the signer's name to simulate an unknown key.
xz -dc /lib/modules/*/kernel/drivers/net/dummy.ko.xz >"$share/ssi_core.ko"
put
assert_eq "$(check_says)" ok "a module that is signed"
sed -i 's/Build time/Other time/g' "$share/ssi_core.ko"
put
assert_match "$(check_of ssi_core text)" 'does not know the key of "Other'

step "a kernel without the BPF LSM enabled"
boot lsm=landlock
assert_eq "$(check_says)" ok
assert_eq "$(check_of listen remedy)" 'see lsm above'
assert_match "$(check_of lsm remedy)" 'lsm=.*bpf'
mode_is ssi_core asynchronous
