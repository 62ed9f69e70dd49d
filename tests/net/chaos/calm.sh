#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 7200
# Random concurrent migrations, cancels, drains, checkpoints, netd restarts, key rotations and rejoins cause no client
# error and leak nothing. See tests/chaos/README.md.
. "${TEST_TOP:?}/tests/chaos/lib.sh"

if [ "${SOAK-}" = 1 ]; then
	chaos_shards 2 4 calm migrations=3000 migrations.udp=500 --expiry
elif full; then
	chaos 4 calm migrations=300 --expiry
else
	# The container, the large application, two of the services and the localhost TCP clients run only in the longer variants.
	chaos 4 calm rounds=1 --skip 'container*,large*,echo*,shadowed*,*-tcp-*'
fi
