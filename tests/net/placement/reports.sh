#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the errors, warnings and lists that concern rules, drains and the balancer's advice.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 20000
on n1 netctl set balance_memory_high 100

step "every kind of start refuses unknown nodes and empty rules"
for options in '' '--node n2' '--node auto' --job; do
	# shellcheck disable=SC2086
	fails 125 'n9: no such node' on n1 ssi-run $options --nodes n1,n2,n9 true
done
fails 125 'not empty' on n1 ssi-run --nodes '' true
fails 125 'not empty' on n1 ssi-run --apart '' true
fails 125 'separated by commas' on n1 ssi-run --nodes n1,,n2 true
idler n1 a --apart g
fails 2 'must not be empty' on n1 netctl rules a --nodes ''
fails 2 'separated by commas' on n1 netctl rules a --nodes ,

step "bad values are explained"
fails 2 'with its unit.*1.5s' on n1 netctl migrate a n2 --max-pause 1.5
fails 2 'such as 90s' on n1 netctl token --ttl 1,5h
fails 125 '100ms to 24h' on n1 ssi-run --health true --health-interval 0.05s true
on n1 netctl set pause_ms '1m 1.5s'
assert_eq "$(on n1 netctl set pause_ms)" 61500
fails 2 "bad argument 'file'; specify one of shm" on n1 netctl ipc save file 1 /tmp/saved
assert_eq "$(on n2 netctl migrate a n1 --dry-run)" "a already runs on n1, so nothing would be migrated"

step "status suggests a migration only for an application that may migrate"
remedies_are() { wait_get n1 status '[.[0].problems[] | select(.problem | test("its rule")).remedy] | join(",")' "$1"; }
idler n1 b --move never
on n1 netctl rules b --apart g
remedies_are 'run `netctl migrate a auto`'
on n1 netctl rules b --apart - --nodes n2
remedies_are 'it has the rule --move never, so change its rules with `netctl rules b`, or start it on another node'

step "the balancer withdraws advice that a new rule forbids"
on n1 netctl rules a --nodes n2
on n1 netctl set balance_ms 500
wait_get n1 load '.[0].advice.to' n2 20
on n1 netctl rules a --move never
wait_get n1 load '.[0].advice' null
on n1 netctl set balance off

step "a drain counts down, whether the applications migrate or stay"
idler n1 c
fails 1 'a stays, 2 left.*b stays, 1 left.*c migrated, 0 left' on n1 netctl drain n1

step "apps lists a restart that waits for a drained node, and in JSON only on request"
idler n3 sick --move never --health 'test ! -e /run/sick' --health-interval 100ms --health-failures 1
wait_get n1 'apps sick' '.[0].health' ok
fails 1 'sick stays' on n1 netctl drain n3
on n3 touch /run/sick
wait_get n2 'apps sick --waiting' '.[0] | "\(.node) \(.state)"' 'n3 waiting' 20
assert_eq "$(get n2 apps '[.[].app] | join(" ")')" "a b c"
on n2 netctl apps | has -E '^sick +n3 +waiting'
fails 1 'sick is not running; it is waiting on n3' on n1 netctl apps sick
