#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that installing netssi-dkms names the headers that the running kernel lacks.
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir
printf '#!/bin/sh\necho 6.12.1+deb13-cloud-amd64\n' >"$TMP/uname"
printf '#!/bin/sh\n' >"$TMP/dkms"
chmod +x "$TMP/uname" "$TMP/dkms"
PATH=$TMP:$PATH sh "$TEST_TOP/packaging/dkms/build" 2>&1 |
	has -F 'apt install linux-headers-6.12.1+deb13-cloud-amd64 linux-headers-cloud-amd64'

step "a kernel that is too old gets one line"
printf '#!/bin/sh\necho 6.8.0-1-generic\n' >"$TMP/uname"
assert_eq "$(PATH=$TMP:$PATH sh "$TEST_TOP/packaging/dkms/build" 2>&1 | grep -F 6.8.0)" \
	'netssi-dkms: skipping kernel 6.8.0-1-generic: the modules need Linux 6.12 or later, and netssi runs without them'
# shellcheck disable=SC2016
assert_match "$(PATH=$TMP:$PATH unshare -m sh -ec 'mount -t tmpfs tmpfs /lib/modules; mkdir -p /lib/modules/6.1.0/build/include
	sh "$0" 6.1.0' "$TEST_TOP/packaging/dkms/build" 2>&1)" '^netssi-dkms: skipping kernel 6.1.0: [^:]*$'
