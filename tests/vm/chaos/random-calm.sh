#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# parts
# Runs the calm mode of the randomised test (tests/chaos/README.md) with the modules, and with applications that do not
# run as root.
. "${TEST_TOP:?}/tests/vm/chaos/lib.sh"

chaos_in_guests calm migrations=$((${SOAK:-0} ? 50 : 15)) --lease 30
