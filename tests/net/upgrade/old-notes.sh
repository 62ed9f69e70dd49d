#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an upgraded netd tells the losses from the harmless notes of a supervisor or target of the previous release.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/shadow.sh"
tmpdir
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
cp "$TEST_TOP/tests/net/support/state/lossy.py" "$NETDIR/share"
on n1 ssi-run --detach --name busy python3 /share/lossy.py busy use_cpu
on n1 ssi-run --detach --name limited --shadow 1s python3 /share/lossy.py limited limit
for node in n1 n2; do on $node sh -c "echo $node >/srv/input"; done
on n1 ssi-run --detach --name reader sh -c 'exec sleep 1d 3</srv/input'
for name in busy limited; do wait_for "$name is ready" 30 test -e "$NETDIR/share/$name.ready"; done
upgrade n1

step "the upgrade ends no shadow"
shadow_current n1 limited

step "a harmless note does not block a migration"
assert_command 0 'note: .*CPU time' n1 netctl migrate busy n2

step "a loss does, whichever node reports it"
for case in 'limited cpu-time' 'reader file-differs'; do
	read -r app kind <<<"$case"
	assert_command 1 "--accept $kind" n1 netctl migrate "$app" n2
	on n1 netctl migrate "$app" n2 --accept "$kind"
done
