#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a CRIU which is newer than the tested ones neither dumps nor restores until netd.conf allows its version,
# and that services still fail over.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/harness/criu.sh"
cluster_up 3
for node in n1 n2 n3; do
	alterable_criu $node
done
cluster_vip
on n1 ssi-run --detach --name idle sleep 1d
on n1 ssi-run --detach --name saved sleep 1d
on n1 netctl checkpoint saved /share/saved

refused()
{
	local said
	! said=$(on "$1" netctl "${@:2}" 2>&1) || fail "netctl ${*:2} has succeeded: $said"
	assert_match "$said" 'CRIU 9.9 is newer than the tested.*untested_criu = 9.9'
}
allow() { on "$1" sh -c "sed -i /^untested_criu/d /etc/netssi/netd.conf; echo 'untested_criu = $2' >>/etc/netssi/netd.conf"; }
verdict() { { on "$1" netctl check --no-bpf -j || :; } | jq -r '.[] | select(.what == "criu") | "\(.ok): \(.text); \(.remedy)"'; }
warned() { cluster log "$1" | has 'CRIU 9.9 is newer .* this node refuses'; }

step "CRIU changes behind a script, so only the process that would do the work reveals it"
alter_criu n2 version
refused n1 migrate idle n2
refused n2 restore /share/saved
alter_criu n2
alter_criu n1 version
refused n1 migrate idle n2
refused n1 checkpoint idle /share/idle
assert_eq "$(app_node n1 idle)" n1

step "netd notices a replaced executable, and refuses beforehand"
on n1 touch /etc/netssi/criu
wait_for "the warning" 10 warned n1
refused n1 migrate idle n2 --dry-run
assert status_matches n1 'CRIU 9.9 is newer'
assert_match "$(verdict n1)" '^warn: 9.9 is newer .* refuses migrations.*untested_criu = 9.9'

step "only the exact version is allowed, without a restart"
allow n1 9.8
refused n1 migrate idle n2
allow n1 9.9
assert_match "$(verdict n1)" '^warn: 9.9 is newer .* netd.conf allows it'
on n1 netctl migrate idle n2
allow n1 9.8
refused n2 migrate idle n1 --dry-run
allow n1 9.9
on n2 netctl migrate idle n1

step "netd starts with such a CRIU, and a service gets no shadow but fails over"
allow n1 9.8
for node in n2 n3; do
	alter_criu $node version
	cluster netd $node stop
	cluster netd $node start
	wait_for "the warning" 10 warned $node
	wait_get $node vips 'all(.state == "up")' true 20
done
assert_fails 1 on n1 netctl service add cache --shadow 500ms -- redis-server --protected-mode no --save ''
wait_get n1 'apps cache' '.[0].shadow | tojson | test("CRIU 9.9 is newer")' true 20
first=$(app_node n1 cache)
other=$([ "$first" = n1 ] && echo n2 || echo n1)
cluster kill "$first"
wait_get "$other" 'service show cache' ".[0] | .state == \"running\" and .nodes[0] != \"$first\"" true 30
wait_for "an answer" 20 answers
