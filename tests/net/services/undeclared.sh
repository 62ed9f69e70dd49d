#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# A service with undeclared files starts only on their node, until they are declared, gone or given up.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/data.sh"
parts failover stopped adoption unmarked
if [ ${#PARTS[@]} -gt 1 ]; then # each part needs a cluster of its own
	for part in "${PARTS[@]}"; do PART=$part "$0"; done
	exit
fi
tmpdir
cluster_up
cluster_vip
long_lease

# add NAME SCRIPT OPTION...: the script runs on n3, with the directory /srv/NAME as $0.
add()
{
	for node in n1 n2 n3; do on $node mkdir -p "/srv/$1"; done
	on n1 netctl service add "$1" --node n3 "${@:3}" -- sh -c "$2"'; sleep 1d & wait' "/srv/$1"
}
WRITES='echo text >>"$0/file"'
undeclared_is() { wait_get n1 "service show $1" '.[0].undeclared | join(" ")' "$2" 40; }
warned() { get n1 status '[.[0].problems[].problem | capture("service (?<s>.*) has undeclared").s] | sort | join(" ")'; }
warns_of() { [ "$(warned)" = "$1" ]; }
remedy() { get n1 status ".[0].problems[] | select(.problem | test(\"$1\")).remedy" | cut -d'`' -f"$2"; }
runs_elsewhere() { wait_get n1 "service show $1" '.[0] | .state == "running" and .nodes != ["n3"]' true 30; }
pid_of() { get n1 "apps $1" '.[0].pid'; }

part_failover()
{
	step "the status names only the services whose files would stay behind"
	mount_disk n3
	for name in waits forced late gone; do add $name "$WRITES"; done
	add disposable "$WRITES" --no-data
	add accepting "$WRITES" --accept undeclared-files
	add backend "$WRITES" --share --health true
	add shared 'mkdir -p /share/dir; echo text >/share/dir/file'
	wait_for "the warnings" 10 warns_of 'forced gone late waits'
	assert_fails 1 on n1 netctl status --check

	step "a restart keeps the mark, although the new process writes nothing"
	on n1 netctl service add waits --node n3 -- sleep 1d
	restart_netd n3
	on n3 rm /srv/gone/file
	undeclared_is gone ''
	wait_for "the warnings" 10 warns_of 'forced late waits'

	step "the others fail over"
	on n1 netctl set lease_ms 3000
	cluster kill n3
	for name in gone disposable accepting backend shared; do runs_elsewhere $name; done
	wait_get n1 services 'map(select(.reason == "is waiting: its undeclared files are on node n3, which is not up").service) | join(" ")' \
		'forced late waits'
	assert_command 1 'only current data of service' n1 netctl leave n3

	step "the printed commands end the wait"
	on n1 sh -c "$(remedy 'forced is waiting' 2)"
	on n1 sh -c "$(remedy 'late has undeclared' 4)"
	for name in forced late; do runs_elsewhere $name; done
	wait_for "the new mark" 10 status_matches n1 'service forced has undeclared files in /srv/forced on n[12]'

	step "the history has the accepted losses"
	wait_get n1 history 'map(select(.event == "state-lost") | "\(.object): \(.detail)") | unique | join("; ")' \
		'accepting: undeclared-files, accepted; forced: undeclared-files, accepted'

	step "the service starts when its node returns"
	power_on n3
	wait_get n1 'service show waits' '.[0] | "\(.state) \(.nodes[0])"' 'running n3' 30
}

part_stopped()
{
	step "files that are written only during the stop count"
	add saver 'trap "echo saved >$0/file; exit" TERM'
	add sharer 'trap "echo saved >/share/saved; exit" TERM'
	assert_command 1 'undeclared files are on node n3, which is excluded' n1 netctl service set saver --nodes n1,n2
	on n1 netctl service set saver --unset nodes
	for name in saver sharer; do on n1 netctl service stop $name; done
	undeclared_is saver /srv/saver
	assert_command 1 'saver.*undeclared files in /srv/saver' n1 netctl drain n3
	assert_command 1 'which is drained.*--accept undeclared-files' n1 netctl service start saver
	on n1 netctl service start sharer

	step "the remedy for a file in the root directory does not name it with --data"
	on n1 netctl service add top --node n2 -- sh -c 'echo text >/top; exec sleep 1d'
	wait_get n1 status '[.[0].problems[] | select(.problem | test("top has")).remedy | test("directory of its own")] == [true]' true
	on n1 netctl service del top

	step "the remedy for an SQLite database is a volume"
	on n2 mkdir /srv/lite
	on n1 netctl service add lite --node n2 -- python3 -c 'import signal, sqlite3
db = sqlite3.connect("/srv/lite/a.db")
db.execute("create table t (c)")
signal.pause()'
	wait_get n1 status '[.[0].problems[] | select(.problem | test("lite has")).remedy | test("with --volume")] == [true]' true 40
	on n1 netctl service del lite

	step "a service that is added again starts on the node with its files, unless they were disposable"
	on n1 netctl resume n3
	wait_get n1 'service show saver' '.[0].state' running
	add again "$WRITES"
	undeclared_is again /srv/again
	for options in '--node n1' '--data /srv/again'; do
		on n1 netctl service del again
		# shellcheck disable=SC2086
		on n1 netctl service add again $options -- sleep 1d | has 'running on n3'
	done
	on n1 netctl service del again
	add spent "$WRITES" --no-data
	wait_for "the file" 10 on n3 test -e /srv/spent/file
	on n1 netctl service del spent
	on n1 netctl service add spent --node n1 -- sleep 1d | has 'running on n1'

	step "once they are declared, a drain takes them along"
	assert_command 1 'saver stays' n1 netctl drain n3 --allow-restart
	on n1 netctl resume n3
	on n1 netctl service stop saver
	on n1 sh -c "$(remedy 'saver has undeclared' 2)"
	on n1 netctl drain n3
	on n1 netctl service start saver
	assert_eq "$(on n1 netctl enter saver cat /srv/saver/file </dev/null)" saved
}

part_adoption()
{
	local pid

	step "the printed command adds a directory to those of a running service with a shadow"
	on n3 mkdir /srv/first '/srv/a b'
	add db 'while sleep 0.1; do [ ! -e /share/go ] || [ -e "/srv/a b/file" ] || echo kept >"/srv/a b/file"; done' \
		--data /srv/first --shadow 500ms
	shadow_usable n1 db
	pid=$(pid_of db)
	touch "$NETDIR/share/go"
	wait_for "the warning" 10 warns_of db
	rm "$NETDIR/share/go"
	on n1 sh -c "$(remedy 'db has undeclared' 2)" | has 'needs no restart'
	assert_eq "$(pid_of db)" "$pid"
	assert_empty warned
	assert_eq "$(get n1 data 'map(.dir) | sort | join(",")')" '/srv/a b,/srv/first'

	step "the shadow has both directories"
	shadow_current n1 db
	on n1 netctl set lease_ms 3000
	cluster kill n3
	runs_elsewhere db
	assert_eq "$(on n1 netctl enter db cat '/srv/a b/file' </dev/null)" kept

	step "a wrong directory is refused, and changes nothing"
	long_lease
	on n1 mkdir /srv/late
	on n1 netctl service add late --node n1 -- sleep 1d
	pid=$(pid_of late)
	on n1 touch /srv/plain
	for path in /srv/missing /srv/plain /etc; do
		assert_command 1 "unchanged: on n1, --data $path: " n2 netctl service set late --data $path
	done
	on n1 sh -c 'mkdir /srv/used; ssi-run --detach --name user --data /srv/used sleep 1d'
	for path in /srv/missing /srv/plain /srv/used; do
		assert_command 1 "new was not added: on n1, --data $path: " n2 netctl service add new --node n1 --data $path -- sleep 1d
		assert_command 1 'no such service' n2 netctl service show new
	done
	assert_eq "$(get n1 'service show late' '.[0].definition.data | length')" 0
	assert_eq "$(pid_of late)" "$pid"

	step "an adopted directory migrates, and only a restart undoes the adoption"
	on n1 sh -c 'netctl service set late --data /srv/late; echo moved >/srv/late/file'
	assert_eq "$(pid_of late)" "$pid"
	on n1 netctl migrate late n2
	assert_eq "$(on n2 cat /srv/late/file)" moved
	pid=$(pid_of late)
	on n1 netctl service rollback late | has 'needs a restart'
	assert [ "$(pid_of late)" != "$pid" ]
}

part_unmarked()
{
	local late='until [ -e /run/go ]; do sleep 0.1; done; '$WRITES

	step "a node that fails before it has marked the files marks them on its return"
	mount_disk n3
	add pinned "$late" --nodes n3
	add moving "$late"
	add disposable "$late" --no-data
	add marked "$WRITES" --accept undeclared-files
	wait_for "the mark" 10 on n3 sh -c '[ -e /srv/marked/file -a -d /var/lib/netssi/written -a ! -e /var/lib/netssi/written/marked ]'
	on n1 netctl set lease_ms 5000
	on n3 sh -c 'pkill -STOP -x netd; touch /run/go'
	wait_for "the notes" 10 on n3 ls /var/lib/netssi/written/{pinned,moving,disposable}
	cluster kill n3
	for name in moving disposable marked; do runs_elsewhere $name; done
	power_on n3
	undeclared_is pinned /srv/pinned

	step "... or reports their loss if the service has failed over"
	wait_get n1 history 'map(select(.event == "state-lost") | "\(.object): \(.detail)") | sort | join("; ")' \
		'marked: undeclared-files, accepted; moving: undeclared-files, not accepted'
	status_matches n1 'without its files in /srv/moving'
	assert_empty on n3 ls /var/lib/netssi/written
}

"part_${PARTS[0]}"
