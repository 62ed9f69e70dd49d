#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A start or restore returns just before the cluster has recorded its end. Verifies that the commands that need a running
# application wait for that record. A gate before CRIU keeps a restore in that state until netd has received the command.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up 2
gate_criu n1 "$IN_MIGRATION"
cluster_vip 2
long_lease
tmpdir
on n1 ssi-run --detach sleep 1d
on n1 netctl checkpoint sleep /var/tmp/saved

begin_restore()
{
	wait_get n1 apps length 0 20
	wait_for "the supervisor's exit" 20 on n1 sh -c '! pgrep -x ssi-run'
	on n1 sh -c 'rm -f /run/at-gate; touch /run/shut'
	on n1 netctl restore /var/tmp/saved &
	wait_for "the gate" 20 on n1 test -e /run/at-gate
	wait_get n1 apps '.[0].state' starting 20
}

for command in 'freeze sleep' 'checkpoint sleep /var/tmp/again --leave-running' 'rules sleep --move never' 'migrate sleep n2'; do
	step "netctl $command"
	begin_restore
	on n1 sh -ec 'netctl $0 & until grep -q "pid $!: " /var/log/node/netd.log; do sleep 0.01; done; rm /run/shut; wait $!' "$command"
	wait $!
	on n1 netctl signal sleep KILL
done

step "the wait is limited"
begin_restore
assert_command 1 'still starting' n1 netctl freeze sleep
on n1 rm /run/shut
wait $!
