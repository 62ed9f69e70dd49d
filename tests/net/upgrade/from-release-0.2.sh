#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Runs from-release.sh for release 0.2, whose nodes must all be upgraded at the same time.
RELEASE=release-0.2 exec "${TEST_TOP:?}/tests/net/upgrade/from-release.sh"
