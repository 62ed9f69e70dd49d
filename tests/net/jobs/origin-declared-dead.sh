#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A submitter does not wait forever if its job ends on another node while its own node is considered dead. It still
# gets the exit status if its netd was only restarted.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form
tmpdir

# end_without_netd NAME: submit a job on n1, and let it exit on n2 while n1 has no netd.
end_without_netd()
{
	on n1 timeout $((20 * ${SLACK:-5})) ssi-run --job --node n2 --name "$1" \
		sh -c "echo started; until [ -e /share/$1 ]; do sleep 0.05; done; exit 7" >"$TMP/$1" 2>&1 &
	submitter=$!
	wait_for "the job has started" 20 grep -q started "$TMP/$1"
	cluster netd n1 kill
	on n2 touch "/share/$1"
	wait_get n2 apps length 0 20
}

step "netd returns within the lease"
on n1 netctl set lease_ms 15000
wait_get n2 nodes 'all(.lease_left_ms > 8000)' true 20
end_without_netd first
cluster netd n1 start
assert_fails 7 wait $submitter

step "the node is declared dead"
on n2 netctl set lease_ms 5000
end_without_netd second
wait_get n2 nodes '.[] | select(.node == "n1") | .state' dead 20
has_given_up() { ! on n2 pgrep -x ssi-run >/dev/null; }
wait_for "the job's supervisor on n2 has exited" 20 has_given_up
cluster netd n1 start
assert_fails 125 wait $submitter
assert_match "$(cat "$TMP/second")" 'second was lost'
