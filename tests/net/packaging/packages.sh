#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the packages build and that live migration works with the files of the netssi package. A full
# run installs the package offline by apt on a minimal Debian 13, and builds the modules from the packaged source.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
tmpdir

packages netssi-dkms
modules=${DEBS[0]}
packages netssi
packaged_stage
if full; then
	bare bare redis-server procps
	step "install the package with apt"
	install_bare "${DEBS[@]}" redis-server procps
	cp -a /opt/criu-testing "$STAGE/opt" # the running kernel may be too new for Debian 13's CRIU
	export BASE=$BARE
else
	dpkg-deb -x "${DEBS[0]}" "$STAGE"
fi

step "migrate a server between two such nodes"
cluster_up 2
cluster_vip 2
long_lease
redis n1
wait_for "an answer" 5 answers
count_begin
for node in n2 n1; do
	on n1 netctl migrate redis-server $node
done
count_end

full || exit 0
step "build the modules from the DKMS source"
dpkg-deb -x "$modules" "$TMP/root"
(
	PACKAGE_VERSION='' MAKE=() BUILT_MODULE_NAME=()
	dkms_tree=$TMP kernel_source_dir=$(printf '%s\n' /lib/modules/*/build | tail -n 1)
	. "$(echo "$TMP"/root/usr/src/netssi-*/dkms.conf)"
	mkdir -p "$TMP/netssi/$PACKAGE_VERSION"
	mv "$TMP/root/usr/src/netssi-$PACKAGE_VERSION" "$TMP/netssi/$PACKAGE_VERSION/build"
	env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u O -u V -u W ${MAKE[0]} -j"$(nproc)"
	for module in "${BUILT_MODULE_NAME[@]}"; do
		modinfo "$TMP/netssi/$PACKAGE_VERSION/build/kmod/$module.ko" | has "^name: *$module$"
	done
)
