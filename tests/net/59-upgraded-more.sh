#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Repeats 59-upgraded-programs.sh with a JVM, which maps a very large class archive, and with a database.
export MOVES=${MOVES:-9} UPGRADES=1
"${TEST_TOP:?}/tests/net/59-java.sh"
PROGRAMS=mariadb exec "$TEST_TOP/tests/net/59-more.sh"
