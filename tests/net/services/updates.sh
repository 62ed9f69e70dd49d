#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# runs in: check, check-full
# A change restarts an instance only if its process must change, and `service set` changes a part of a definition.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease

refused() { assert_fails "$1" "${@:3}" 2>"$TMP/err"; has -e "$2" "$TMP/err"; }
change() { on n1 netctl service set "$@"; }
starts() { wc -l <"$NETDIR/share/$1"; }
# live NAME COMMAND...: the command announces no restart, and causes none.
live()
{
	local before
	before=$(starts "$1")
	"${@:2}" >"$TMP/out"
	has 'needs no restart' "$TMP/out"
	assert_eq "$(starts "$1")" "$before" "the starts of $1"
}
update() { live "$1" change "$@"; }
web_has() { wait_get n1 apps "map(select(.app | startswith(\"web\")) | .$1) | unique | tojson" "[$2]"; }
is_probed() { rm -f "$NETDIR/share/$1"; wait_for "the check $1" 15 test -e "$NETDIR/share/$1"; }

step "a health check, a weight and a rule apply to the running instances"
on n1 netctl service add web --share --instances 2 --min-healthy 0 -- sh -c 'echo >>/share/web; exec count-server 7000'
update web --health tcp:7000 --health-interval 200ms --weight 7 --move never
web_has weight 7
web_has health '"ok"'
refused 1 never on n1 netctl migrate "$(get n1 apps '.[0].app')" "$(get n1 services '["n1", "n2", "n3"] - .[0].nodes | .[0]')"

step "a check that fails is not applied, and a rollback finds the definition that worked"
for port in 1 2; do refused 1 'earlier options: the new health check' change web --health tcp:$port --health-failures 1; done
web_has health '"ok"'
live web on n2 netctl service rollback web
has -x '  + --health tcp:7000' "$TMP/out"

step "the definition is the only source of the rules and the weight, and has no abbreviations"
refused 1 'netctl service set' on n1 netctl rules "$(get n1 apps '.[0].app')" --move auto
refused 1 'netctl service set' on n1 netctl weight web 9
refused 2 'unknown option --wei' change web --wei 9
change web --weight=7 | has '^unchanged'
change web --pre --json --dry-run | has -x '  + --pre --json'

step "options can be removed, and a dry run says whether a restart follows"
update web --unset health --unset=weight --unset move
web_has weight 100
web_has health null
assert_eq "$(change web --nice 1 --dry-run -j | jq '.[0].restart') $(starts web)" 'true 2'
full || exit 0

step "an instance that is starting gets a new check and a new start timeout"
on n1 netctl service add slow --no-wait --health false -- sh -c 'echo >>/share/slow; exec sleep 1d'
wait_for "the start" 20 test -s "$NETDIR/share/slow"
update slow --health true
on n1 netctl service add mute --no-wait --type notify -- sh -c 'echo >>/share/mute; exec sleep 1d'
wait_for "the start" 20 test -s "$NETDIR/share/mute"
refused 1 'not ready in time' change mute --start-timeout 500ms >"$TMP/out"
has 'needs no restart' "$TMP/out"
on n1 netctl service del mute

step "--weight replaces the weight of a backend, even if the definition stays"
on n1 netctl service add two --share --instances 2 --weight 50 --after slow --min-healthy 0 -- sh -c 'echo >>/share/two; exec count-server 7001'
app=$(get n1 apps 'map(.app | select(startswith("two")))[0]')
on n1 netctl weight "$app" 3
update two --weight 50
wait_get n1 apps "map(select(.app == \"$app\"))[0].weight" 50

step "a stricter option says that it waits for a service of --after"
assert_fails 1 change slow --health false -- false
refused 1 'earlier options: .*slow' on n1 timeout 20 netctl service set two --health tcp:7001
change slow --health true -- sleep 1d
wait_get n1 apps 'map(.health | select(. == "ok")) | length' 3 20
for name in two slow; do on n1 netctl service del $name; done

step "a rollback and a command file restart nothing either"
live web on n2 netctl service rollback web
web_has weight 7
on n1 netctl export | sed 's/--weight 7/--weight 9/' >"$NETDIR/share/file"
live web on n1 netctl -f /share/file --dry-run
on n1 netctl -f /share/file
web_has weight 9
change web --instances 3
assert_eq "$(starts web)" 3

step "a check that passes once and then fails reaches one instance"
refused 1 'failed its health checks' change web --min-healthy 20s --health 'mkdir /dev/shm/once'
assert_eq "$(get n1 services '.[0].instances | map(select(.outdated and .restarts == 0)) | length')" 2
on n1 netctl service rollback web | has -x '  + --health tcp:7000'
on n1 netctl service del web

step "wrong input changes nothing"
on n1 netctl service add db --node n1 --env A=1 --env B=2 --env C=3 -- sh -c 'echo >>/share/db; trap "" TERM; exec sleep 1d'
refused 1 'no such service' change none --nice 1
refused 1 'no option --nice' change db --unset nice
refused 2 'need a name' change db --unset
refused 2 'unknown option' change db --wrong 1
refused 2 'requires --share' change db --instances 2
refused 2 'must follow' change db
change db --env A=1 | has '^unchanged'

step "a frozen instance is updated, but its new check has to wait"
on n1 netctl freeze db
update db --stop-timeout 200ms
refused 1 'is frozen' change db --health 'touch /share/first' --health-interval 200ms
cluster netd n1 kill
cluster netd n1 start
wait_for "the thaw" 20 on n1 netctl thaw db
wait_get n1 services '.[0].state' running 20
is_probed first

step "the options follow a migration, also one that is in progress"
on n1 netctl migrate db n2
is_probed first
for node in n3 n1 n2; do
	on n1 netctl migrate db $node </dev/null &
	update db --health "touch /share/on-$node"
	wait $!
	is_probed on-$node
done
assert_eq "$(starts db)" 1

step "a limit is set and removed, or refused by a node without the controller"
root=/proc/$(cat "$NETDIR/holder")/root/sys/fs/cgroup
if has -w pids "$root/cgroup.controllers"; then
	limited() { find "$root/" -name pids.max -exec grep -lx 4321 {} + || :; }
	update db --tasks-max 4321
	limited | has db
	update db --unset tasks-max
	assert_empty limited
else
	refused 1 'earlier options: .*cannot enforce --tasks-max' change db --tasks-max 4321
	live db on n1 netctl service rollback db
fi

step "a rule that excludes the node and a variable need a restart, which has the new stop timeout"
update db --nodes n2,n3
on n1 timeout 30 netctl service set db --nodes n3 | has 'needs a restart'
change db --env A=4 --unset-env B | has 'needs a restart'
assert_eq "$(on n1 netctl enter db -- sh -c 'echo $A$B$C' </dev/null) $(starts db)" '43 3'

step "the forecast includes a suspended instance"
cluster netd n3 kill
wait_get n1 services '.[0].state == "running"' false 90
change db --nice 1 --dry-run | has 'needs a restart'
change db --stop-timeout 1s --dry-run | has 'needs no restart'
