#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# nodes: 1
# Verifies that the debug kernel detects bugs in ssi_core. The test injects one bug of each class into a
# copy of the sources and checks that the kernel's report would fail a test.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
[ -n "${KERNEL_DIR-}" ] || skip "the debug kernel: make check-debug"
tmpdir
share=$VMDIR/share
at_exit "rm -rf '$share/planted' '$share/hold_test'"

# plant NAME FILE PERL: builds the module with the Perl substitution applied to FILE.
plant()
{
	local work=$TMP/$1
	mkdir -p "$work"
	cp -r "$TEST_TOP/kmod" "$TEST_TOP/include" "$work"
	perl -0pi -e "$3" "$work/kmod/ssi-core/$2"
	! cmp -s "$TEST_TOP/kmod/ssi-core/$2" "$work/kmod/ssi-core/$2" || fail "$1: the pattern no longer matches in $2"
	env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u O -u V -u W make -s -C "$KERNEL_DIR/build" M="$work/kmod" SSI_TOP="$work" modules
	cp "$work/kmod/ssi_core.ko" "$share/planted/$1.ko"
}

# noticed NAME REPORT check|leaks: runs a hold queue test with module NAME and expects `cluster check` or
# `cluster leaks` to print REPORT.
noticed()
{
	on n1 insmod "/share/planted/$1.ko"
	on n1 /share/hold_test --gtest_filter='*KeepsPortsApart' >"$TMP/$1.log" 2>&1 || :
	cluster "$3" >"$TMP/$1.said" && fail "$1: the bug was not detected"
	has -E "$2" "$TMP/$1.said" || { cat "$TMP/$1.said"; fail "$1: a different problem was reported"; }
	echo "$1: $(grep -m 1 -oE "$2.*" "$TMP/$1.said")"
	on n1 rmmod ssi_core
}

step "build modules with one injected bug each"
mkdir -p "$share/planted"
cp "$TEST_O/tests/hold_test" "$share/"
plant order hold.c 's/(int hold_begin.*?mutex_lock\(&d->control\);)/$1\n\trtnl_lock();\n\trtnl_unlock();/s'
plant unlocked hold.c 's/(int hold_get\(.*?)\tspin_lock_bh\(&d->lock\);(.*?)\tspin_unlock_bh\(&d->lock\);/$1$2/s'
plant atomic hold.c 's/(int hold_begin.*?)(spin_lock_bh\(&d->lock\);)/$1$2\n\tkfree(port_alloc(key));/s'
plant leak netlink.c 's/(static int cmd_port.*?)\tnlmsg_free\(msg\);/$1/s'
plant freed hold.c 's/(static void port_remove.*?kfree\(p\);)/$1\n\tif (READ_ONCE(p->state) == SSI_HOLD_PASSING)\n\t\td->nports = 0;/s'
cluster_up 1
on n1 systemctl stop netd
on n1 sh -c '! [ -e /sys/module/ssi_core ] || rmmod ssi_core'

# The order matters. lockdep turns itself off after its first report, and a KASAN report disables the other
# checks until reboot.
noticed unlocked 'WARNING: .*\[ssi_core\]' check
noticed order 'possible circular locking dependency' check
noticed atomic 'BUG: sleeping function called from invalid context' check
noticed leak '\[ssi_core\]' leaks
noticed freed 'KASAN: slab-use-after-free' check
