#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# nodes: 0
# Two emulated arm64 guests with the cross-built bundle run the basic migration and verify the registers. `make soak`
# adds the table of process states, blocked calls, the installer and the refusal of another platform. Set STEPS to
# select steps.
# shellcheck disable=SC2016
[ -n "${SYSTEM-}" ] || exec "$TEST_TOP/tests/system" arm64 "$0"
export CLUSTER=$TEST_TOP/tests/vm/cluster NODES=2 SLOW=2 SLACK=${SLACK:-20}
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir

net_test() { FULL=0 NETDIR=$VMDIR "$TEST_TOP/tests/net/$1.sh"; }

end_applications()
{
	for app in $(get n1 apps '.[].app'); do on n1 netctl signal "$app" KILL; done
	wait_get n1 apps length 0
}

basic() { COUNT_INTERVAL_MS=2000 net_test migration/basic; }

# The guests do not see each other's locks on /share, so the states that such a lock blocks are left out. So is the
# state "thousands", because the emulator needs longer than netd's limit of 60 s to inspect its 10,000 files.
table()
{
	local all
	all=$(sed -n '/^\(\* \)\?shared-.*!/d; /^thousands /d; s/^[*-] //; s/^\([a-z][^ ]*\).*/\1/p' "$TEST_TOP/tests/net/support/state/states.table" | xargs)
	STATES=${STATES-$(by_size 'many mounts' 'many more rest mounts' "$all")} net_test state/table
}

calls()
{
	CASES=${CASES-calls_stay_blocked calls_end_at_their_timeout time_already_waited_counts main_thread_sleeps} net_test state/events
}

logged() { on n1 netctl logs held | has -x "ok $1"; }
intact()
{
	on n1 netctl signal held USR1 >/dev/null || fail "$(on n1 netctl logs held)"
	wait_for "report $((++reports))" 5 logged $reports
}

registers()
{
	local reports=0
	on n1 ssi-run --detach --name held --cpu-max 10% held-registers
	wait_for "the program" 5 logged 0
	intact
	step "a migration with pre-copy"
	on n1 netctl migrate held n2 -j | tee -a /dev/stderr | jq -e '.[0].memory_stream_bytes > 0'
	intact
	step "a dump after which the program continues"
	on n2 netctl checkpoint held /var/tmp/held --leave-running
	intact
}

installer()
{
	cp "$TEST_O"/../arm64/bundle/netssi-*-arm64.tar.gz "$VMDIR/share/bundle.tar.gz"
	on n2 sh -ec 'tar -C /tmp -xf /share/bundle.tar.gz; systemctl stop netd; cd /usr/local
		cat /tmp/netssi-*/usr/lib/netssi/setup/files | xargs rm -f sbin/netd bin/netctl bin/ssi-run lib/systemd/system/netd.service
		/tmp/netssi-*/install'
	wait_get n2 status '.[0].state' up 20
	on n2 ssi-run --test-fast-path /usr/libexec/netssi/criu
}

platform()
{
	cluster kill n2
	LACKS=sve cluster start n2
	wait_get n1 nodes 'map(select(.state == "up")) | length' 2 20
	on n1 ssi-run --detach --name idle sleep 1d
	assert_fails 1 on n1 netctl migrate idle n2 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'needs the platform "arm64 with 4 KiB pages, 256-bit SVE, .*target has "arm64 with 4 KiB pages, pointer'
	assert_fails 1 on n1 netctl migrate idle auto 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'no other node can take the application'
}

cluster up --nodes 2 --owner $$
at_exit '[ $rc = 0 ] || for n in n1 n2; do on $n journalctl -u netd -n 40; done'
assert_eq "$(on n1 uname -m)" aarch64
cluster_vip
on n1 netctl set pause_ms 600000
# The first migration starts the helper programs of both nodes, which can outlast its time limits on a busy host.
on n1 ssi-run --detach --name first sleep 1d
wait_for "the first migration" 15 on n1 netctl migrate first n2
end_applications
export FORMED=1 # booting the guests again would take minutes
for name in ${STEPS-$(by_size 'basic registers' 'basic registers' 'basic table calls registers installer platform')}; do
	step "$name, after $SECONDS s"
	$name
	end_applications
done
cluster check
