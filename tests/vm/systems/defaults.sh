#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# layer: apparmor
# Migrates a server that AppArmor confines. n2 has the defaults of other distributions: Ubuntu's security modules, no
# pressure accounting like RHEL, and no TIPC like Amazon Linux.
# shellcheck disable=SC2016
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir

load_profile()
{
	on "$1" apparmor_parser -r <<-'END'
		#include <tunables/global>
		profile cache /usr/bin/redis-check-rdb {
			#include <abstractions/base>
			network inet,
			network inet6,
			/usr/bin/redis-check-rdb mr,
			/proc/** r,
			/proc/ r,
			/sys/** r,
		}
	END
}
warnings() { on "$1" netctl check --no-bpf -j | jq -r '.[] | select(.ok != "ok").what' | grep -Ex 'lsm|psi|tipc|listen' | xargs; }
is_confined()
{
	assert_eq "$(on "$1" ps -o label= -C redis-server)" 'cache (enforce)' "the label on $1"
	assert_match "$(on "$1" sh -c 'grep CapPrm "/proc/$(pgrep -x redis-server)/status"')" fff "the capabilities that the profile forbids"
	assert_match "$(cli save)" ERR "a write that the profile forbids"
}

cluster kill n2
cluster start n2 lsm=landlock,lockdown,yama,integrity,apparmor psi=0 module_blacklist=tipc

step "netctl check names what n2 lacks"
assert_eq "$(get n1 'check --no-bpf' 'map(select(.ok != "ok" and (.what | test("^(lsm|psi|tipc|listen)$")))) | length')" 0 warnings
assert_eq "$(warnings n2)" 'lsm psi tipc listen'
SLOW=2 cluster_vip 2
wait_get n1 load '.[] | select(.node == "n2") | .memory > 0 and .cpu_pressure == 0' true

step "a target without the profile is refused before the freeze"
load_profile n1
redis n1
wait_for "an answer" 20 answers
is_confined n1
session
id=$(in_session client id)
assert_fails 1 on n1 netctl migrate redis-server n2 --dry-run >"$TMP/out" 2>&1
assert_match "$(cat "$TMP/out")" 'cache.*AppArmor profile.*apparmor_parser'

load_profile n2
for node in n2 n1; do
	step "the server stays confined on $node"
	on n1 netctl migrate redis-server $node
	assert_eq "$(in_session client id)" "$id" "the connection"
	is_confined $node
done
