#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# Data outside a volume blocks a failover, and a unit does not start on the files that its volume has hidden.
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
for node in n1 n2; do
	on $node sh -ec 'mkdir -p /srv/db /srv/fast; ln -s /srv/fast /srv/db/wal
		printf "#!/bin/sh\necho start >>/srv/db/starts; exec sleep 1d 3>/srv/db/wal/1\n" | install /dev/stdin /usr/local/bin/db
		printf "[Service]\nExecStart=/usr/local/bin/db\n" >/etc/systemd/system/db.service'
done
NODES=2 volumes_up 60000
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
assert_fails 23 on n1 rsync -a /srv/db/ /srv/backup/ 2>/dev/null

step "the returned unit starts only after the printed steps"
steps=$(on n1 netctl service del db 2>&1 >/dev/null | sed -n 's|(replace.*|rm -r /srv/db; mv NEW_DIR /srv/db|; s|NEW_DIR|/srv/new|; s/^  //p')
for node in n1 n2; do
	assert on $node sh -c 'systemctl start db && ! systemctl is-active db && test ! -e /srv/db/starts'
done
on n1 sh -exc "$steps
	grep start /srv/db/starts; systemctl start db; systemctl is-active db"
