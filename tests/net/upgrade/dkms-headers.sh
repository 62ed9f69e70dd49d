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
