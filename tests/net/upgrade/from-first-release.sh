#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the Raft log, the configuration and the checkpoints of the first release remain usable.
RELEASE=first-release exec "${TEST_TOP:?}/tests/net/upgrade/from-release.sh"
