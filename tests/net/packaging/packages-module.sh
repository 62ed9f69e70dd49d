#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies the packages on a minimal Debian 13, installed offline by apt. The modules are built and signed,
# a kernel for which they fail to build still installs, a cluster node cannot be uninstalled by accident,
# and purge leaves nothing behind.
. "${TEST_TOP:?}/tests/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
packages netssi netssi-dkms libnetssi1
bare bare-module
unshare -n env TREE="$BARE" O="$TEST_O" bash -ec 'ip link set lo up
	ip link add eth0 type veth peer name other && ip link set other up && ip addr add 10.77.0.1/24 dev eth0 && ip link set eth0 up
	exec "$TEST_TOP/scripts/tree" run --pid --bind "$O/deb" bash "$TEST_TOP/tests/net/support/packages_module.sh" "$O/deb"'
