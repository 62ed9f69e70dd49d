#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Shadows and the restore of a service are refused while a node has the previous release.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir
upgrade n1
is_refused()
{
	local said
	! said=$(on n1 "$@" 2>&1) || fail "$* has succeeded"
	assert_match "$said" 'upgrade netssi on n2'
}

on n1 netctl service add idle --stopped -- sleep 1d
is_refused netctl service add new --shadow 1s -- sleep 1d
is_refused netctl service set idle --shadow 1s
is_refused netctl restore /var/lib --service
is_refused ssi-run --shadow 1s true
is_refused ssi-run --job --shadow 1s true
is_refused ssi-run --node n2 --shadow 1s true

upgrade n2
despite 'upgrade netssi' on n1 netctl service set idle --shadow 1s
