#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The randomised test detects each violation that tests/chaos/plants.py causes deliberately.
. "${TEST_TOP:?}/tests/chaos/lib.sh"

chaos 3 planted --only 'udp,db*,checked*,pool*'
