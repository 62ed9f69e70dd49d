#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Shadows are refused until the last node of the previous release is upgraded.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
tmpdir
cluster_up 2
cluster_vip 2
long_lease
upgrade n1
failure() { if on n1 "$@" 2>&1; then fail "$* has succeeded"; fi; }

on n1 netctl service add plain --node n1 -- sleep 1d
assert_match "$(failure netctl service set plain --shadow 1s)" 'upgrade netssi on n2'
assert_match "$(failure netctl service add s --shadow 1s -- sleep 1d)" 'upgrade netssi on n2'
assert_match "$(failure ssi-run --shadow 1s true)" 'upgrade netssi on n2'
assert_match "$(failure ssi-run --job --shadow 1s true)" 'upgrade netssi on n2'

upgrade n2
despite 'upgrade netssi' on n1 netctl service set plain --shadow 1s
wait_get n1 'apps plain' '.[0].shadow | "\(.state) \(.node)"' 'usable n2' 20
