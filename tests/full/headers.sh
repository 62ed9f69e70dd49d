#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verify that the modules build without warnings against the newest kernel headers in Debian's backports.
# The headers are installed into a temporary overlay on the tree. KEEP=DIR copies the modules to DIR.
. "${TEST_TOP:?}/tests/lib.sh"

build()
{
	local mirror kdir work
	mirror=$(sed -n 's/^deb \(\S*\) trixie main.*/\1/p' /etc/apt/sources.list | head -n 1)
	echo "deb $mirror trixie-backports main" >/etc/apt/sources.list.d/backports.list
	{ apt-get -qq update && apt-get -qq install -y --no-install-recommends -t trixie-backports linux-headers-amd64; } \
		>/dev/null 2>&1 || skip "trixie-backports from a mirror"
	kdir=$(printf '%s\n' /lib/modules/*/build | sort -V | tail -n 1)
	step "$kdir"
	work=$(mktemp -d)
	cp -r "$TEST_TOP/kmod" "$TEST_TOP/include" "$work"
	env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u O -u V -u W make -s -C "$kdir" M="$work/kmod" SSI_TOP="$work" \
		W=1 KCFLAGS=-Werror modules
	[ -z "$1" ] || find "$work/kmod" -name '*.ko' -exec cp -t "$1" {} +
}

case ${1-} in
.build) build "$2" ;;
*) exec "$TEST_TOP/scripts/tree" run "$0" .build "${KEEP-}" ;;
esac
