#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a health check with --health-action withhold decides which backends get clients, and never restarts one.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
share=$NETDIR/share
check=(--health 'test ! -e /share/ill-$(readlink /etc/nodename)' --health-interval 100ms --health-failures 1)
server=(sh -c 'echo >>/share/starts; exec socat TCP-LISTEN:8000,reuseaddr,fork "EXEC:cat /etc/nodename"')
answering() { on client sh -c 'for i in $(seq 24); do nc -d -w 5 $0 8000; done' "$VIP" | sort -u | xargs; }
are_answering() { [ "$(answering)" = "$1" ]; }
health_is() { wait_get n1 apps 'sort_by(.node) | map(.health) | join(" ")' "$1"; }
starts() { wc -l <"$share/starts"; }

step "the option is set without a restart"
on n1 netctl service add web --share --instances 2 --min-healthy 0 "${check[@]}" -- "${server[@]}"
assert_fails 2 on n1 netctl service set web --health-action ignore
assert_eq "$(get n1 'service set web --health-action withhold' '.[0].restart')" false
wait_get n2 apps 'map(.health_action) | join(" ")' 'withhold withhold'
on n1 netctl export | has -e '--health-action withhold'

step "a backend that is not ready gets no clients, unless no backend is ready"
touch "$share/ill-n1"
wait_for "only n2" 10 are_answering n2
on n2 netctl status | has 'it is not restarted'
touch "$share/ill-n2"
health_is 'failing failing'
wait_for "both backends" 10 are_answering 'n1 n2'
rm "$share/ill-n1"
wait_for "only n1" 10 are_answering n1
wait_get n1 'history web' 'map(select(.node == "n1").event | select(test("ready"))) | join(" ")' 'unready ready'
rm "$share/ill-n2"
health_is 'ok ok'
assert_eq "$(starts)" 2

step "a rollout stops at an instance that does not become ready, and continues automatically"
on n1 netctl service set web --start-timeout 1s --health 'test -z "$NEW" -o -e /share/fixed'
assert_fails 1 on n1 netctl service set web --env NEW=1 2>"$TMP/err"
has 'has not passed its health check within the start timeout' "$TMP/err"
assert_eq "$(answering | wc -w) $(starts)" '1 3'
touch "$share/fixed"
wait_for "the second restart" 20 eval '[ "$(starts)" = 4 ]'
wait_get n1 services '.[0] | "\(.state) \(.restarts)"' 'running 0'

step "without the option, a failure restarts the program again"
on n1 netctl service set web --unset health-action --start-timeout 90s
rm "$share/fixed"
wait_for "a restart" 20 eval '[ "$(starts)" -gt 4 ]'
on n1 netctl service del web

step "a single program of ssi-run keeps its clients, also after a migration"
: >"$share/starts"
on n1 ssi-run --detach --name alone --health-action withhold "${check[@]}" "${server[@]}"
health_is ok
touch "$share/ill-n2"
on n1 netctl migrate alone n2
health_is failing
assert_eq "$(answering)" n2
rm "$share/ill-n2"
health_is ok
assert_eq "$(starts)" 1
