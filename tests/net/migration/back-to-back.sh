#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that commands wait for the record of a finished migration to be removed. The source's supervisor
# is stopped, so the record remains although the application already runs on the target. After a cancellation, a stalled
# leader keeps the record.
. "${TEST_TOP:?}/tests/net/lib.sh"
STALL_S=3 # longer than BRIEF_MS in await_start.c
cluster_up
gate_criu n2
cluster_vip
on n1 netctl set lease_ms 60000

runs() { on n2 supervisor-call "$1" hello | has '"state": *"running"'; }
requested() { cluster log n3 | has " $1, by "; }

# after_migration COMMAND APP [ARGUMENT...]
after_migration()
{
	local first second
	step "$1"
	on n1 ssi-run --detach --name "$2" sleep 1000
	on n2 touch /run/shut
	on n1 netctl migrate "$2" n2 &
	first=$!
	wait_get n2 moves '.[0].step' image-complete 60
	on n1 pkill -STOP -x ssi-run
	on n2 rm /run/shut
	wait_for "the application runs on n2" 60 runs "$2"
	wait_get n3 "apps $2" '.[0].node' n2

	on n3 netctl "$@" &
	second=$!
	wait_for "the request" 30 requested "$2"
	sleep $STALL_S
	on n1 pkill -CONT -x ssi-run
	wait $first
	wait $second
}

after_migration checkpoint one /var/tmp/saved
step "a checkpoint has released the name when it returns"
assert same_value n2 apps length 0
after_migration freeze two
after_migration migrate three n3

step "a migration follows a cancellation while the leader stalls"
leader=$(get n1 status '.[0].leader')
read -r source target < <(printf '%s\n' n1 n2 n3 | grep -vx "$leader" | xargs)
on "$source" ssi-run --detach --name large python3 -c 'import os, time; data = os.urandom(60 << 20); print("ready", flush=True); time.sleep(999)'
wait_for "the start" 20 log_has "$source" large ready
on "$source" netctl migrate large "$target" --bandwidth 2M &
wait_for "pre-copy" 20 on "$source" pgrep -x ssi-tracker
supervisor=$(on "$source" pgrep -of '^ssi-run --detach --name large')
on "$source" kill -STOP "$supervisor"
on "$source" sh -c "netctl cancel large && netctl migrate large $target" &
commands=$!
wait_get "$source" moves '.[0].step' aborted
cluster stop "$leader"
on "$source" kill -CONT "$supervisor"
sleep $STALL_S
cluster cont "$leader"
wait $commands
