#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Random service commands from random nodes, during drains, reboots, lagging nodes and faults, are compared with a model.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up
cluster_vip
on n1 netctl set lease_ms 4000
images_begin busybox
CLUSTER=$CLUSTER SHARE=$SHARE python3 -u "$TEST_TOP/tests/net/support/services/service_model.py" "${SEED:-1}" "${COMMANDS:-$(by_size 10 40 2000)}"
