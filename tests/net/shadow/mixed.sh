#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Shadows and the restore of a service are refused while a member has release 0.4.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.4
cluster_up
cluster_vip
long_lease
tmpdir
leave_behind n3 n1 n2
upgrade n1
is_refused()
{
	local said
	! said=$(on n1 "$@" 2>&1) || fail "$* has succeeded"
	assert_match "$said" 'upgrade netssi on n3'
}

on n1 netctl service add idle --stopped -- sleep 1d
is_refused netctl service add new --shadow 1s -- sleep 1d
is_refused netctl service set idle --shadow 1s
is_refused netctl restore /var/lib --service
is_refused ssi-run --shadow 1s true
is_refused ssi-run --job --shadow 1s true
is_refused ssi-run --node n2 --shadow 1s true

upgrade n3
despite 'upgrade netssi' on n1 netctl service set idle --shadow 1s
