#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that every operation which would cause a loss is refused until --accept names its kind, and that the history
# records the loss.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
cp "$TEST_TOP/tests/net/support/state/lossy.py" "$NETDIR/share"
LOSSY=(python3 /share/lossy.py)
REMEDY='or allow the loss with --accept cpu-time'

is_ready()
{
	wait_for "$1 is ready" 30 test -e "$NETDIR/share/$1.ready"
	rm "$NETDIR/share/$1.ready"
}
# start NAME CASES [OPTION...]
start()
{
	rm -f "$NETDIR/share/$1.ready"
	# shellcheck disable=SC2086
	on n1 ssi-run --detach --name "$1" "${@:3}" "${LOSSY[@]}" "$1" $2 >/dev/null
	is_ready "$1"
}
stop()
{
	on n1 netctl signal "$1" KILL >/dev/null
	wait_for "$1 exits" 20 app_is_gone "$1"
}
runs_on() { wait_get n1 "apps $1" '.[0] | "\(.node) \(.state)"' "$2 running"; }
last_loss() { wait_get n1 "history $1" 'map(select(.event == "state-lost")) | last.detail' "$2"; }

step "a migration and its dry run are refused for each kind that is not named"
start limited limit
assert_command 1 "RLIMIT_CPU.*$REMEDY" n1 netctl migrate limited n2 --dry-run
assert_command 1 "$REMEDY" n1 netctl migrate limited n2 --accept stdio
assert_command 0 'note: .*RLIMIT_CPU' n1 netctl migrate limited n2 --dry-run --accept cpu-time --accept stdio
assert_command 2 'a kind of loss' n1 netctl migrate limited n2 --accept device
loses cpu-time limited n2 RLIMIT_CPU
stop limited
full || exit 0

step "the kinds are validated and completed"
assert_command 125 'a kind of loss' n1 ssi-run --accept duration true
assert_command 2 'a kind of loss' n1 netctl service add bad --accept cpu -- true
assert_eq "$(on n1 netctl --complete drain --accept cpu)" cpu-time
assert_eq "$(on n1 netctl --complete service set bad --accept cpu)" cpu-time

step "a loss that arises after the check causes a rollback"
on n1 netctl set notice_ms 30000
start late late_limit
assert_command 1 "migration aborted.*$REMEDY" n1 netctl migrate late n2
runs_on late n1
stop late

step "every subscriber gets a notice, or the migration is refused"
start late late_subscriber
on n1 netctl migrate late n2
wait_for "the notice of the migration" 10 log_has n2 late "^2\$"
stop late
start many subscribers
on n1 netctl set notice_ms 1
loses no-notice many n2 'more than 32'
stop many

step "a checkpoint leaves the program running"
start limited limit
assert_command 1 "cannot be checkpointed.*$REMEDY" n1 netctl checkpoint limited /share/saved
runs_on limited n1
on n1 netctl checkpoint limited /share/saved --leave-running --accept cpu-time
last_loss limited 'cpu-time, accepted'

step "the balancer, a drain and a rolling operation leave it, and migrate the others first"
start a-reader directory
assert_command 0 'limited stays on n1: .*without --accept cpu-time' n1 netctl balance --even --dry-run
assert_command 0 'limited would migrate' n1 netctl balance --even --dry-run --accept cpu-time
start plain ''
assert_command 1 "limited .*$REMEDY" n1 netctl drain --dry-run
assert_command 1 "limited .*$REMEDY" n1 netctl drain
assert_match "$(cat "$TMP/said")" 'plain migrated.*a-reader stays.*a-reader .*--accept pending-input'
assert_eq "$(cluster log n1 | grep -c 'migration of a-reader: retry 1 ')" 2 "the waits of the dry run and the drain"
on n1 netctl resume --return
loses pending-input a-reader n2
stop a-reader
assert_command 1 "limited stays on n1.*$REMEDY" n1 netctl exec n1 --rolling --ignore-warnings -- true
on n1 netctl exec n1 --rolling --ignore-warnings --accept cpu-time -- true
runs_on limited n1
stop plain
stop limited

step "a drain names an accepted loss, and only that of a shutdown accepts all"
start limited limit
assert_command 0 'would migrate.*note: limited: .*RLIMIT_CPU' n1 netctl drain --dry-run --accept cpu-time
assert_command 1 "$REMEDY" n1 netctl drain --until-boot
read -ra at_shutdown < <(sed -n 's/^ExecStop=.*ssictl //p' "$TEST_TOP/packaging/systemd/netssi-drain.service.in")
assert_command 0 'note: limited: .*RLIMIT_CPU' n1 netctl "${at_shutdown[@]}"
last_loss limited 'cpu-time, because the application could not stay'
assert status_matches n2 'note .*limited.*RLIMIT_CPU'
on n1 netctl resume
stop limited

step "an application accepts a loss for its shadow and its migrations, and a service does so without a restart"
start own limit --accept cpu-time
on n1 netctl migrate own n2
stop own
on n1 netctl service add kept --node n1 -- "${LOSSY[@]}" kept limit
is_ready kept
pid=$(get n1 'apps kept' '.[0].pid')
assert_command 1 'refused without --accept cpu-time' n1 netctl service set kept --shadow 500ms
assert_command 1 'refused without --accept cpu-time' n1 netctl service add kept --node n1 --shadow 500ms -- "${LOSSY[@]}" kept limit
on n1 netctl service set kept --accept cpu-time
wait_get n1 'apps kept' '.[0] | "\(.pid) \(.shadow.state)"' "$pid usable" 60
on n1 netctl migrate kept n2
