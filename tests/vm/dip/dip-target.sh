#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: client
# Tests the DIP target without netd, with iptables and ip6tables and both back ends: the ruleset survives
# saving and restoring, invalid places are refused, and the verdict vectors give the same results as without
# a rule, also while rules are added and flushed.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
share=$VMDIR/share/dip
mkdir -p "$share/tests/unit"
at_exit "rm -rf '$share'"
cp "$TEST_O/tests/dip_target_test" "$share/"
cp -r "$TEST_TOP/tests/unit/vectors" "$share/tests/unit/"
on client modprobe -a tun veth
unloaded() { on client rmmod dip 2>/dev/null; }

cat >"$share/rules" <<'END'
set -ex
tool=$1
rules() { $tool-save | grep '^-A'; }
$tool -t raw -A PREROUTING -i lo -j DIP
$tool -t mangle -N steer
$tool -t mangle -A steer -p tcp -j DIP
$tool -t mangle -A PREROUTING -j steer
before=$(rules | sort)
echo "$before" | grep -x -e '-A PREROUTING -i lo -j DIP *'
saved=$($tool-save)
$tool -t raw -D PREROUTING -i lo -j DIP
$tool -t mangle -F
flushed=$($tool-save)
case $flushed in *"-A "*) exit 1 ;; esac
echo "$saved" | $tool-restore
[ "$(rules | sort)" = "$before" ]
$tool -t raw -nL PREROUTING | grep '^DIP '
$tool -j DIP --help | grep 'PREROUTING chain'
for place in '-A INPUT' '-t raw -A OUTPUT' '-t nat -A PREROUTING'; do
	$tool $place -j DIP && exit 1
done
$tool -t mangle -A INPUT -j steer && exit 1
rmmod dip && exit 1
[ "$(rules | sort)" = "$before" ]
END
for tool in {iptables,ip6tables}-{nft,legacy}; do
	step "$tool: a rule loads the module, is saved and restored, and is removed with its namespace"
	assert_fails 1 on client test -e /sys/module/dip
	on client unshare -n sh /share/dip/rules "$tool"
	wait_for "the module can be unloaded" 60 unloaded
done

step "verdicts"
on client modprobe br_netfilter
on client env ASAN_OPTIONS=quarantine_size_mb=4 TEST_TOP=/share/dip /share/dip/dip_target_test
wait_for "the module can be unloaded" 60 unloaded
