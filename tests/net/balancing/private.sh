#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Options without an effect cause a warning, and the way that the warning names for private backends does balance them.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 2
cluster_vip 2
long_lease

step "each ineffective option is named"
while IFS='|' read -r options warning; do
	# shellcheck disable=SC2086
	assert_command 0 "warning: $warning" n1 netctl service add idle --stopped $options -- true </dev/null
done <<'END'
--share --listen localhost|--share does not balance localhost.*--listen VIP
--affinity connection|--affinity has no effect
--health-interval 1s|--health-interval has no effect
--no-healthcheck|--no-healthcheck has no effect
--memory-max 100M --memory-high 1G|--memory-high has no effect
--min-healthy 1s|--min-healthy has no effect
END
assert_command 2 'only the last --health' n1 netctl service add idle --stopped --health true --health tcp:80 -- true
assert_command 125 'only the last --nodes' n1 ssi-run --nodes n1 --nodes n2 true
assert_command 0 'warning: --health-failures has no effect' n1 ssi-run --health-failures 2 true
on n1 netctl service add idle --stopped --share --listen localhost,$VIP --affinity client --health true --health-interval 1s \
	--memory-max 1G --memory-high 100M --min-healthy 1s -- true 2>&1 | lacks warning
assert_command 0 'does not balance localhost' n1 netctl service set idle --listen localhost

step "a weight without a balanced port causes a note"
on n1 ssi-run --detach --share --name local socat tcp-listen:7001,bind=127.0.0.1,fork exec:hostname
assert_command 0 'note: local@n1 listens on no VIP' n1 netctl weight local@n1 0

step "the clients of a node follow the weights on a VIP"
on n1 netctl service add web --share --instances 2 --home shop --listen $VIP -- socat tcp-listen:7000,fork,reuseaddr exec:hostname
on n1 netctl weight web@n1 0 2>&1 | lacks note
only_n2() { [ "$(on n1 ssi-run --home shop sh -c "for i in 1 2 3 4 5 6 7 8; do nc -d -w 5 $VIP 7000; done" </dev/null | uniq -c | xargs)" = '8 n2' ]; }
wait_for "only n2 gets clients" 20 only_n2
