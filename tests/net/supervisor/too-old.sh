#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A supervisor that is older than release 0.6 keeps its application, name and ports. netd refuses to dump that
# application, and freezes it only without a lease.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

frozen() { on n1 grep -q 'frozen 1' /sys/fs/cgroup/ssi.slice/cgroup.events; }
is_refused()
{
	assert_fails 1 on n2 netctl "$@" >"$TMP/said" 2>&1
	assert_match "$(cat "$TMP/said")" 'supervisor is older than release 0\.6.*start it again'
}

# netd recognizes such a supervisor by a field that its hello lacks.
on n1 python3 -c 'import os
text = open("/usr/local/bin/ssi-run", "rb").read()
with open("/usr/local/bin/ssi-run-old", "wb") as f: f.write(text.replace(b"options_release\0", b"unknown_to_netd\0"))
os.chmod("/usr/local/bin/ssi-run-old", 0o755)'
on n1 ssi-run-old --detach redis-server --port 6379 --protected-mode no --save ''
wait_for "an answer" 10 answers
session
assert_eq "$(in_session SET kept yes)" OK

step "a new netd adopts the application with its name and port"
restart_netd n1
cluster log n1 | has 'redis-server cannot be migrated or checkpointed'
assert owner_is n2 n1
assert_fails 124 on n2 ssi-run --name redis-server true

step "migrations and checkpoints are refused with the remedy"
is_refused migrate redis-server n2 --dry-run
is_refused migrate redis-server n2
is_refused checkpoint redis-server /var/tmp/saved
assert_eq "$(in_session GET kept)" yes
! frozen || fail "the application is frozen although its node has a lease"

step "the application is frozen while its node has no lease"
cluster cut n2
cluster cut n3
wait_for "n1 freezes its applications" 20 frozen
cluster heal n2
cluster heal n3
assert_eq "$(in_session GET kept)" yes
