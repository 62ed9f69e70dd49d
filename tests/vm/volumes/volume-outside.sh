#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Data outside a volume blocks a failover, and a unit does not start on the files that its volume has hidden.
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
for node in n1 n2 n3; do
	on $node sh -ec 'mkdir -p /srv/db /srv/fast; ln -s /srv/fast /srv/db/wal
		printf "#!/bin/sh\necho start >>/srv/db/starts; exec sleep 1d 3>/srv/db/wal/1\n" | install /dev/stdin /usr/local/bin/db
		printf "[Service]\nExecStart=/usr/local/bin/db\n" >/etc/systemd/system/db.service'
done
volumes_up 60000
named() { status_matches n2 'db has undeclared files in /srv/fast.*move the files into the volume'; }

step "the commands name the link, which keeps the service on its node until the files are declared"
assert_match "$(on n2 netctl volume create db --size 16M --nodes n1,n2 --from /srv/db 2>&1 >/dev/null)" 'wal -> /srv/fast'
assert_match "$(on n1 netctl service add db --unit db --volume db:/srv/db 2>&1 >/dev/null)" 'wal -> /srv/fast'
wait_for "the warning" 60 slowly named
on n1 netctl service stop db
assert_command 1 'undeclared files' n1 netctl drain "$(get n1 volumes '.[0].owner')"
on n1 netctl service set db --no-data
! named || fail "declared files count as a problem"
for node in n1 n2; do on n1 netctl resume $node; done

step "a backup of the hidden files fails"
on n1 sh -c 'mkdir /srv/backup; touch /srv/backup/saved'
assert_fails 23 on n1 rsync -a --delete /srv/db/ /srv/backup/ 2>/dev/null
assert on n1 test -e /srv/backup/saved
assert_fails 2 on n1 tar -C /srv/db -cf /srv/backup.tar . 2>/dev/null

step "a new volume does not get the hidden files unasked"
assert_command 1 'is outdated.*netssi-the-current-data-is-not-here' n1 netctl volume create again --size 16M --nodes n1,n2 --from /srv/db

step "the returned unit starts only after the printed steps"
steps=$(on n1 netctl service del db 2>&1 >/dev/null | sed -n 's|(replace.*|rm -r /srv/db; mv NEW_DIR /srv/db|; s|NEW_DIR|/srv/new|; s/^  //p')
for node in n1 n2; do
	assert on $node sh -c 'systemctl start db && ! systemctl is-active db && test ! -e /srv/db/starts'
done
on n1 sh -exc "$steps
	grep start /srv/db/starts; systemctl start db; systemctl is-active db"

step "a service that is added again gets the host name of its volume"
on n1 netctl volume create queue --size 16M --nodes n1,n2
add_queue() { on n1 netctl service add queue --volume queue:/srv/queue "$@"; }
add_queue -- sleep 1d
on n1 netctl migrate queue n2
on n1 netctl service del queue
add_queue -- sh -c 'hostname >/srv/queue/name; cat /etc/hostname >>/srv/queue/name; exec sleep 1d' | has 'running on n2'
wait_get n1 'service show queue' '.[0].resolved.hostname' n1
assert_eq "$(on n1 netctl enter queue cat /srv/queue/name </dev/null | xargs)" 'n1 n1'

step "closed files outside the volume, also in /etc, keep the service from failing over without them"
add_queue -- sh -c 'mkdir -p /etc/queue /srv/index; echo text | tee /etc/queue/users >/srv/index/1; exec sleep 1d'
wait_for "the warning" 60 slowly status_matches n1 'queue has undeclared files in /etc/queue.*/srv/index on n2'
assert_fails 1 on n1 netctl status --check
wait_healthy queue
on n1 netctl set lease_ms 10000
cluster kill n2
wait_get n1 'service show queue' '.[0].reason' 'is waiting: its undeclared files are on node n2, which is not up' 90
on n1 netctl service start queue --accept undeclared-files | has 'running on n1'
