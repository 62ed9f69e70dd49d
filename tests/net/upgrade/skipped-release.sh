#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that this release and release 0.1 refuse each other with a remedy, and that the remedy works.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.1
need_release released
cluster_up
cluster_vip
tmpdir
redis n1
wait_for "an answer" 20 answers
count_begin -i 2

step "a node that skips a release names the nodes that are too old"
install_release n3
cluster netd n3 stop
cluster netd n3 start
wait_get n3 status '.[0].problems | any((.problem | test("n[12] runs a release before 0.2")) and (.remedy | test("0.2 first")))' true 20
wait_for "the old nodes log the refusal" 20 grep -q 'runs a release before 0.2; upgrade to release 0.2 first' "$NETDIR"/log/n[12]/netd.log

step "the node returns with the release in between"
for node in n3 n2 n1; do upgrade $node released; done
levels() { wait_get "$1" nodes 'map(.level) | join(" ")' "$2" 20; }
upgrade n3
levels n3 '1 1 2'
for node in n2 n1; do upgrade $node; done
levels n1 '2 2 2'
on n1 netctl migrate redis-server n2

step "the cluster notices a downgrade"
upgrade n3 released
levels n1 '2 2 1'

step "a node of release 0.1 cannot join"
on n3 netctl leave
install_release n3 release-0.1
cluster netd n3 stop
cluster netd n3 start
on n1 netctl token >"$TMP/token"
assert_fails 1 on n3 netctl join 10.77.0.1 --token-file - <"$TMP/token" 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'release before 0.2.*0.2 first'
count_end
