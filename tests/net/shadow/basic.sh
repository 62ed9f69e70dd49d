#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# A service keeps its memory and its files through a power cut, and its rounds disturb no client.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
tmpdir
cluster_up
cluster_vip
on n1 netctl set shadow_freeze_percent 50

step "rounds break no connection"
on n1 mkdir /srv/cache
on n1 netctl service add cache --shadow 500ms --data /srv/cache -- \
	redis-server --protected-mode no --save '' --dir /srv/cache --enable-debug-command yes
wait_for "an answer" 20 answers
count_begin
shadow_usable n2 cache
cli DEBUG POPULATE 20000 key 500
cli SAVE
shadow_current n2 cache
count_end

step "the service resumes on the shadow's node"
cli SET unsaved kept
DIGEST=$(cli DEBUG DIGEST)
FILE=$(on n1 md5sum /srv/cache/dump.rdb)
shadow_current n2 cache
SECOND=$(shadow_node n2 cache)
cluster kill n1
wait_get n2 'service show cache' '.[0] | "\(.state) \(.nodes[0])"' "running $SECOND" 20
wait_for "an answer" 20 answers
assert_eq "$(cli GET unsaved) $(cli DEBUG DIGEST)" "kept $DIGEST"
assert_eq "$(on "$SECOND" md5sum /srv/cache/dump.rdb)" "$FILE"
wait_get n2 'history cache' 'map(select(.event == "failover").detail | test("shadow")) | tojson' '[true]'
on n2 netctl logs cache | has "resumed from its shadow on $SECOND"

step "the third node gets the next shadow"
shadow_usable n2 cache
assert_match "$SECOND $(shadow_node n2 cache)" '^(n2 n3|n3 n2)$'
