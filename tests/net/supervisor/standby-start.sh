#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A standby changes its socket when it starts its program. netd must not take that for a killed supervisor.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 1
cluster_form 1
on n1 ssi-run --detach --standby --name spare sleep 1000
on n1 netctl signal spare TERM
wait_get n1 apps length 0
cluster log n1 | lacks 'killed together' || fail "netd warns about the start"
