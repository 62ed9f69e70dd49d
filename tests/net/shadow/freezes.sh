#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# An application with shared memory, its tracker and its node can be stopped at any point of a round.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
cluster_up
cluster_form
long_lease
on n1 netctl set shadow_freeze_percent 100
on n1 mkdir /srv/app
on n1 netctl service add app --shadow 100ms --data /srv/app -- python3 -c 'import mmap, time
shared = mmap.mmap(-1, 12 << 20)
shared.write(b"x" * len(shared))
with open("/srv/app/beats", "ab", 0) as beats:
    while beats.write(b"."):
        shared[0] ^= 1
        time.sleep(0.002)'
shadow_current n1 app
tracker=$(on n1 pgrep -ox ssi-tracker)
tracker_sleeps() { [[ $(on n1 ps -Lo state= "$tracker" | xargs) =~ ^S(\ S)+$ ]]; }

step "the freeze that ssi-fence uses completes during a dump, and the application does not run"
on n1 timeout 120 chrt 10 bash -ec 'cd /sys/fs/cgroup/ssi.slice
	app=$(pgrep -ox python3)
	for _ in {1..30}; do
		while [[ $(</proc/$app/status) =~ TracerPid:.0 ]]; do sleep 0.005; done
		sleep 0.0$((RANDOM % 3))$((RANDOM % 10))
		echo 1 >cgroup.freeze
		timeout 5 sh -c "until grep -q \"frozen 1\" cgroup.events; do sleep 0.01; done"
		size=$(stat -c %s /srv/app/beats)
		sleep 0.05 # Allow time for a wrong write.
		[ "$(stat -c %s /srv/app/beats)" = "$size" ]
		grep -q "frozen 1" cgroup.events
		echo 0 >cgroup.freeze
	done'
shadow_current n1 app

step "no thread of the tracker stays busy after a freeze of the whole node"
for _ in 1 2 3 4 5; do
	cluster stop n1
	cluster cont n1
	wait_for "an idle tracker" 3 tracker_sleeps
done
shadow_current n1 app

step "a stopped tracker continues"
on n1 kill -STOP "$tracker"
shadow_current n1 app
wait_for "an idle tracker" 3 tracker_sleeps
assert_eq "$(on n1 pgrep -ox ssi-tracker)" "$tracker" "the tracker"
