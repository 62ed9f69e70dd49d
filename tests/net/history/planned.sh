#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 200
# The reboot of a drained node raises no alarm, whatever the exit status of the services that it ends. A crash there still does.
. "${TEST_TOP:?}/tests/net/support/units.sh"
export NETD_VERIFY=0
at_exit "rm -rf '$own_layer'"
systemd_cluster 3
is_off() { cluster status | has 'n2 off'; }
alarms() { get n1 history 'map(select(.important) | "\(.event) \(.object)") | join(",")'; }

on n1 netctl service add clean --nodes n2 -- sleep 1d
on n1 netctl service add grumpy --nodes n2 -- sh -c 'trap "exit 3" TERM; sleep 1d & wait'
on n1 netctl service add crash --nodes n2 -- sleep 1d
assert_fails 1 on n1 netctl drain n2
on n1 netctl signal crash SEGV
wait_get n1 'history crash' 'any(.event == "failed" and .important)' true

step "the node shuts down"
on n2 systemctl poweroff || :
wait_for "n2 is off" 30 is_off
for service in clean grumpy; do
	wait_get n1 "history $service" 'map(select(.event == "stopped").cause) | join(",")' 'the drained node n2 was shut down'
done

step "the node returns"
cluster start n2
wait_get n1 'history n2' 'any(.event == "up")' true 60
on n1 netctl resume n2
wait_get n1 services 'map(.state) | unique | join(",")' running 30
assert_eq "$(alarms)" 'failed crash'
