#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Repeated dumps must not harm an application that keeps running. SOAK=1 makes 10,000 checkpoints.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 1
cluster_form 1
expose
long_lease
redis n1
wait_for "an answer" 20 answers
count_begin -i 20

step "no checkpoint fails, and no client notices one"
on client sh -c 'until [ -e /share/end ]; do redis-cli -h $0 PING; sleep 0.5; done 2>&1' $VIP >"$TMP/new" &
NEW=$!
on n1 sh -c 'for i in $(seq $0); do
	netctl checkpoint redis-server /run/saved --leave-running >/run/said 2>&1 || { echo "checkpoint $i:"; cat /run/said; }
	rm -rf /run/saved
	echo $i >/share/made
done' "$(by_size 100 100 10000)" | tee "$TMP/failures"
touch "$NETDIR/share/end"
wait $NEW
count_end
assert_eq "$(sort -u "$TMP/new")" PONG
assert_empty cat "$TMP/failures"
