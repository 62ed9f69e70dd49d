#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A slow health check reaches its result despite repeated requests, dry runs and the rounds of a shadow.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
cluster_up
cluster_vip
long_lease
on n1 netctl set shadow_freeze_percent 100

check=(--health 'sleep 1; test ! -e /share/hung || sleep 600' --health-interval 100ms --health-timeout 4s --health-failures 1000)
health_is() { [ "$(get n1 "apps $1" '.[0].health')" = "$2" ]; }

for app in measured inspected; do on n1 ssi-run --detach --name $app "${check[@]}" sleep 600; done
on n1 netctl service add shadowed --shadow 100ms "${check[@]}" -- sleep 600
for app in measured inspected shadowed; do wait_for "a passed check of $app" 20 health_is $app ok; done

step "the rounds of a shadow find the gaps between slow checks"
shadow_current n1 shadowed

step "hung servers fail their checks while they are asked continually"
touch "$NETDIR/share/hung"
all_fail()
{
	on n1 supervisor-call measured volume >/dev/null
	on n1 supervisor-call measured place dir=/srv >/dev/null || :
	on n1 netctl migrate --dry-run inspected n2 >/dev/null || :
	health_is measured failing && health_is inspected failing && health_is shadowed failing
}
wait_for "three failed checks" 25 all_fail

step "a migration still interrupts the check"
on n1 netctl migrate inspected n2
rm "$NETDIR/share/hung"
wait_for "a passed check on n2" 20 health_is inspected ok
