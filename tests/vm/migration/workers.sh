#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# nodes: 2
# layer: postgresql apache2-bin php8.4-fpm gunicorn
# Runs the test of forking servers with their own users, on Debian's kernel and with its CRIU.
. "${TEST_TOP:?}/tests/lib.sh"
export CLUSTER=$TEST_TOP/tests/vm/cluster NETDIR=$VMDIR OWN_USERS=1
export MOVES=${MOVES:-$(by_size 2 2 20)} SERVERS=${SERVERS:-states postgres apache nginx php gunicorn}
"$TEST_TOP/tests/net/servers/forking.sh"
