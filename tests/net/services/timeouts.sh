#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 400
# The timeouts of a service suit a database, and count only the time during which it can run.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form
on n1 netctl set lease_ms 4000

step "a recovery may take longer than the default start timeout"
on n1 netctl service add recovers --nodes n1 --no-wait --start-timeout 1h --health 'test -e /share/recovered' --health-interval 1s -- \
	sh -c 'sleep 95; touch /share/recovered; exec sleep 1d'

step "a short start timeout leaves a minute for the first health check"
on n1 netctl service add warms --nodes n1 --start-timeout 1s --health 'test -e /share/warm' --health-interval 1s -- \
	sh -c 'sleep 15; touch /share/warm; exec sleep 1d'
on n1 netctl service del warms

step "by default, a service has more than a few seconds to save its data"
saves='trap "touch /share/saving; for i in \$(seq $0); do sleep 1; done; touch /share/saved; exit" TERM; sleep 1d & wait'
on n1 netctl service add db --nodes n1 -- sh -c "$saves" 8
on n1 netctl service del db
rm "$NETDIR"/share/{saving,saved}

step "so has a program without a service, also after a failed health check"
on n1 ssi-run --detach --name ill --health 'test ! -e /share/ill -o -e /share/saved' --health-interval 100ms --health-failures 1 sh -c "$saves" 8
wait_get n1 'apps ill' '.[0].health' ok
touch "$NETDIR/share/ill"
wait_for "the saved data" 20 test -e "$NETDIR/share/saved"
wait_get n1 'apps ill' '.[0].health' ok 20
on n1 netctl signal ill KILL
rm "$NETDIR"/share/{saving,saved}
wait_get n1 services '.[0] | "\(.state) \(.restarts)"' 'running 0' 100

step "time without a quorum counts neither for a start nor for a stop"
on n1 netctl service add db --nodes n1 --stop-timeout 12s -- sh -c "$saves" 8
on n1 netctl service add late --nodes n1 --no-wait --start-timeout 12s --post 'for i in $(seq 8); do sleep 1; done' -- sleep 1d
wait_get n1 apps 'any(.app == "late" and .state == "running")' true
on n1 netctl service stop db --no-wait
wait_for "the stop" 5 test -e "$NETDIR/share/saving"
cluster cut n2
cluster cut n3
sleep 15 # longer than both timeouts
cluster heal n2
wait_get n1 services 'map("\(.state) \(.restarts)") | join(" ")' 'stopped 0 running 0 running 0' 30
assert test -e "$NETDIR/share/saved"
