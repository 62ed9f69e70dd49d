#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Runs from-release.sh for release 0.4, whose nodes must all be upgraded at the same time.
RELEASE=release-0.4 exec "${TEST_TOP:?}/tests/net/upgrade/from-release.sh"
