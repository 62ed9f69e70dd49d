#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Repeats replaced-servers.sh with a JVM, which maps a very large class archive, and with a database.
export MOVES=${MOVES:-9} UPGRADES=1
"${TEST_TOP:?}/tests/net/servers/java.sh"
PROGRAMS=mariadb exec "$TEST_TOP/tests/net/servers/threaded.sh"
