#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 120
# Only a successor that executes ends a suspension, and a returning node reports the exits that it has seen.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
tmpdir
LEASE_MS=4000
cluster_up
cluster_vip

n3_is() { wait_get n1 nodes '.[] | select(.node == "n3").state' "$1" 30; }
pids() { get n1 apps 'map(select(.node == "n3" and (.app | IN("db", "typo", "local", "guarded", "saved"))) | "\(.app):\(.pid)") | join(" ")'; }
exits_with() { local status=0; wait "$2" || status=$?; assert_eq $status "$1"; }
last_event() { wait_get n1 "history $1" '.[-1].event' "$2" 20; }

step "applications whose successors cannot run"
on n3 mkdir /srv/db
on n3 install /bin/sleep /srv/sleep
for node in n1 n2 n3; do on $node touch /srv/input; done
on n3 ssi-run --detach --name db --data /srv/db sleep 1d
on n3 ssi-run --detach --name typo sleep 1d
on n1 netctl service add local --node n3 -- /srv/sleep 1d
on n3 ssi-run --detach --name guarded --shadow 1s sh -c 'exec sleep 1d 3</srv/input'
on n3 ssi-run --detach --name saved sh -c 'exec sleep 1d 3</srv/input'
on n3 netctl checkpoint saved /share/saved --leave-running
on n3 ssi-run --detach --name replaced sleep 2d
ending='echo begun; until [ -e /share/end ]; do sleep 0.05; done; echo last words; touch /share/$1; exit $0'
on n1 ssi-run --job --detach --name detached --node n3 sh -c "$ending" 0 detached
on n3 ssi-run --detach --name abandoned sh -c "$ending" 0 abandoned
on n1 ssi-run --job --name attached --node n3 sh -c "$ending" 7 attached >"$TMP/attached" 2>&1 </dev/null &
attached=$!
wait_for "the job" 10 grep -q begun "$TMP/attached"
wait_get n1 jobs 'all(.state == "running")' true
shadow_usable n1 guarded
before=$(pids)

cluster cut n3
touch "$NETDIR/share/end"
for job in detached abandoned attached; do wait_for "the end of the job" 2 test -e "$NETDIR/share/$job"; done
for node in n1 n2; do on $node sh -c 'echo changed >/srv/input'; done
n3_is dead

step "a start waits for the data, a command is missing, and a takeover and a restore fail"
on n1 ssi-run --name db --data /srv/db touch /share/ran 2>"$TMP/db" </dev/null &
waiting=$!
wait_for "the message" 10 grep -q 'n3 is lost for good' "$TMP/db"
assert_command 127 "cannot run 'slepe'" n1 ssi-run --node n2 --name typo slepe 1d
assert_command 127 "cannot run 'slepe'" n1 ssi-run --job --node n2 --name typo slepe 1d
wait_get n1 'history local' 'any(.event == "failed")' true
wait_get n1 'history guarded' 'tojson | test("shadow was not used")' true 20
assert_command 1 'input' n2 netctl restore /share/saved
on n2 ssi-run --name replaced true
on n1 netctl signal abandoned KILL
wait_get n1 'history abandoned' 'any(.event == "lost")' true

step "the originals continue, except the one that was replaced"
cluster heal n3
n3_is up
wait_for "the same processes" 20 eval '[ "$(pids)" = "$before" ]'
exits_with 124 $waiting
assert test ! -e "$NETDIR/share/ran"
wait_for "the end of the replaced program" 10 on n3 sh -c "! pgrep -fx 'sleep 2d'"
wait_get n1 'service show local' '.[0] | "\(.state) \(.nodes)"' 'running ["n3"]'

step "the jobs that ended before the freeze have their results"
last_event detached finished
assert_eq "$(get n1 'history detached' 'any(.event == "lost")')" false
last_event abandoned exited
last_event attached failed
exits_with 7 $attached
assert has -x 'last words' "$TMP/attached"

step "starts that get the names of two jobs, but cannot execute because their supervisors are stopped"
rm "$NETDIR/share/end"
on n1 ssi-run --job --detach --name brief --node n3 sh -c "$ending" 0 brief
on n1 ssi-run --job --name patient --node n3 sh -c 'echo begun; until [ -e /share/go ]; do sleep 0.1; done' \
	>"$TMP/patient" 2>&1 </dev/null &
patient=$!
wait_for "the job" 10 grep -q begun "$TMP/patient"
wait_get n1 jobs 'map(.state) | join(" ")' 'running running'
cluster cut n3
touch "$NETDIR/share/end"
wait_for "the end of the job" 2 test -e "$NETDIR/share/brief"
n3_is dead
# With --workdir, a supervisor first looks for its command when it has the name of a suspended application.
# strace stops it there.
declare -A successor
for job in brief patient; do
	on n2 strace -o /dev/null -P /usr/bin/touch -e inject=all:signal=STOP:when=1 \
		ssi-run --name $job --workdir / touch /share/$job.successor >"$TMP/$job.successor" 2>&1 </dev/null &
	successor[$job]=$!
	wait_get n1 "apps $job" '.[0].node' n2
done
wait_get n1 'apps patient' '.[0] | "\(.state) \(.node)"' 'starting n2'
wait_get n1 jobs 'map("\(.state) \(.node)") | join(", ")' 'frozen n3, frozen n3'

step "the node returns with a new netd, and its jobs take precedence"
cluster netd n3 kill
cluster netd n3 start
cluster heal n3
n3_is up
wait_get n1 'history brief' 'any(.event == "finished")' true 20
on n2 pkill -CONT -x ssi-run
wait "${successor[brief]}" || :
exits_with 124 "${successor[patient]}"
wait_get n1 'apps patient' '.[0] | "\(.state) \(.node)"' 'running n3'
assert test ! -e "$NETDIR/share/patient.successor"
touch "$NETDIR/share/go"
exits_with 0 $patient
