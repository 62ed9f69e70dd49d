#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 14400
# nodes: 2
# layer: docker-registry postgresql
# Migrates servers from container images on Debian's kernel, where their entrypoints switch to another user.
export CLUSTER=$TEST_TOP/tests/vm/cluster BY=ssi_core SERVERS=${SERVERS:-redis nginx postgres}
exec "$TEST_TOP/tests/net/images/servers.sh"
