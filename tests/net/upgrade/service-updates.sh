#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A supervisor of release 0.4 cannot apply new options, so its instance restarts. A node or supervisor of the previous
# release applies them without a restart.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.4
cluster_up 2
cluster_vip 2
long_lease
tmpdir
for node in n1 n2; do on n1 netctl service add on-$node --nodes $node -- sh -c "echo >>/share/on-$node; exec sleep 1d"; done
upgrade_to_previous release-0.4 n1 n2
upgrade n1

# change NAME TIMEOUT: prints whether a restart was announced, and the number of starts.
change() { echo "$(on n1 netctl -j service set "$1" --health "test -e /share/$1" --stop-timeout "$2" | jq '.[0].restart') $(wc -l <"$NETDIR/share/$1")"; }
assert_eq "$(change on-n2 5s)" 'true 2'
assert_eq "$(change on-n1 5s)" 'true 2'
assert_eq "$(change on-n1 6s)" 'false 2'
assert_eq "$(change on-n2 6s)" 'false 2'

step "the previous release does not know --health-action, so the option waits for new nodes and supervisors"
assert_fails 1 on n1 netctl service set on-n1 --health-action withhold 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'n2.*--health-action|--health-action.*n2'
assert_fails 125 on n1 ssi-run --health true --health-action withhold true
upgrade n2
on n1 netctl service set on-n1 --health-action withhold
assert_fails 1 on n1 netctl service set on-n2 --health-action withhold 2>"$TMP/err"
has 'needs a supervisor of this release' "$TMP/err"
assert_eq "$(cat "$NETDIR"/share/on-n[12] | wc -l)" 4
