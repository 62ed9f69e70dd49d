#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# nodes: 2
# layer: docker-registry postgresql
# Migrates servers from container images on Debian's kernel, where their entrypoints switch to another user.
# An emulated migration takes up to half a minute, so the long series run in tests/net/images/servers.sh.
export CLUSTER=$TEST_TOP/tests/vm/cluster BY=ssi_core SERVERS=${SERVERS:-redis nginx postgres} MIGRATIONS=${MIGRATIONS:-4}
exec "$TEST_TOP/tests/net/images/servers.sh"
