#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that symlinks which a user creates on the target node, in the paths of an application's files,
# cannot make root access files that the user does not own.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
tmpdir

# The application runs as root so that it can also be migrated in containers. Only the owner of the symlinks
# matters.
for n in n1 n2; do
	on $n sh -c 'mkdir -p /var/log/alice && chown nobody /var/log/alice'
done
on n1 sh -c 'mkdir /var/log/alice/d && chown nobody /var/log/alice/d'
on n2 sh -c 'mkdir -p /srv/root && echo secret >/srv/root/there && chmod 644 /srv/root/there'
as_link() { on n2 sh -c "rm -rf /var/log/alice/d; ln -s $1 /var/log/alice/d; chown -h nobody /var/log/alice/d"; }
writer()
{
	on n1 ssi-run --detach --name "$1" sh -c "exec 3>>/var/log/alice/d/$2; while sleep 0.1; do echo line >&3; done"
	wait_for "$1 writes" 5 on n1 test -s "/var/log/alice/d/$2"
}
refused_by() { assert_fails 1 on n1 netctl migrate "$1" n2 2>"$TMP/err"; has "$2" <"$TMP/err" || fail "$(cat "$TMP/err")"; }

step "a user's symlink cannot redirect a new log file into root's directory"
writer new new.log
as_link /srv/root
refused_by new "contains a user's symlink"
assert_eq "$(on n2 ls /srv/root)" there "what is in root's directory"

step "... nor redirect a log to an existing file of root"
writer old there
refused_by old "contains a user's symlink"
assert_eq "$(on n2 cat /srv/root/there)" secret

step "... nor redirect a socket, whose path CRIU unlinks first"
for how in /var/log/alice/d/there there; do
	on n1 sh -c 'mv /var/log/alice/d/there /var/log/alice/d/log' 2>/dev/null || :
	on n1 ssi-run --detach --name socket python3 -c 'import os, socket, sys, time
os.chdir("/var/log/alice/d")
s = socket.socket(socket.AF_UNIX)
s.bind(sys.argv[1])
s.listen()
time.sleep(1000)' $how
	wait_for "the application listens" 10 on n1 test -S /var/log/alice/d/there
	refused_by socket "contains a user's symlink"
	assert_eq "$(on n2 cat /srv/root/there)" secret
	on n1 netctl signal socket KILL
	wait_get n1 apps '[.[] | select(.app == "socket")] | length' 0
	on n1 rm /var/log/alice/d/there
done
on n1 mv /var/log/alice/d/log /var/log/alice/d/there
wait_get n1 apps '[.[] | "\(.app) \(.node) \(.state)"] | sort | join(", ")' "new n1 running, old n1 running"

criu_is() { on "$1" sh -c "echo 'criu = $2' >/etc/netssi/netd.conf"; restart_netd "$1"; }
step "CRIU does not follow a symlink when it relinks a file that was unlinked after the check"
# A CRIU wrapper that tells the application when the dump starts.
for n in n1 n2; do
	on $n sh -c 'mkdir -p /srv/root /var/log/alice/r; echo "echo mine" >/var/log/alice/r/f; chown -R nobody /var/log/alice/r'
done
on n1 sh -c 'ln /var/log/alice/r/f /var/log/alice/keep; cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu' <<'EOF2'
#!/bin/sh
if [ "$2" = swrk ]; then
	touch /var/log/alice/go
	until [ -L /var/log/alice/r ]; do :; done
fi
exec /opt/criu-testing/criu "$@"
EOF2
criu_is n1 /etc/netssi/criu
on n1 ssi-run --detach --name gone sh -c 'exec 3</var/log/alice/r/f; cd /var/log/alice; until [ -e go ]; do :; done
	rm -r r; ln -s /srv/root r; sleep 1000'
refused_by gone "deleted file has other hard links"
assert_empty on n1 ls /srv/root
on n1 netctl signal gone KILL
criu_is n1 /opt/criu-testing/criu

step "a symlink created after the check is not followed"
on n2 sh -c 'rm /var/log/alice/d; mkdir /var/log/alice/d; ln -s /srv/root /var/log/alice/l; chown -h nobody /var/log/alice/d /var/log/alice/l'
# A CRIU wrapper that stops CRIU while it waits for the images, until the user has swapped the directory for
# a symlink. The helper that stops CRIU needs real-time priority, as CRIU has.
on n2 sh -c 'cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu' <<'EOF2'
#!/bin/sh
image="/run/netssi/images/*/inventory.img"
[ "$2" != swrk ] || ({
	chrt -r -p 50 "$(exec sh -c 'echo $PPID')"
	: >/run/looks
	until [ -p $image ]; do :; done
	while [ -p $image ]; do :; done
	kill -STOP $$
} &) # the helper must not be a child of CRIU
[ "$2" != swrk ] || until [ -e /run/looks ]; do :; done
exec /opt/criu-testing/criu "$@"
EOF2
criu_is n2 /etc/netssi/criu
refused_by old "Too many levels of symbolic links" &
migration=$!
# The restore disables symlinks in CRIU's mounts after its last check of the paths.
is_checked() { criu=$(on n2 pgrep -r T -x criu) && on n2 grep -q nosymfollow "/proc/$criu/mountinfo"; }
wait_for "the paths are checked" 10 is_checked
on n2 sh -c "mv -T --exchange /var/log/alice/l /var/log/alice/d; kill -CONT $criu"
wait $migration
assert_eq "$(on n2 cat /srv/root/there)" secret
wait_get n1 apps '[.[] | "\(.app) \(.node) \(.state)"] | sort | join(", ")' "new n1 running, old n1 running"

step "... and a file of root with the name, size and mode of the user's file is not opened"
on n1 sh -c 'echo mine >/tmp/ticket; chmod 600 /tmp/ticket; chown nobody /tmp/ticket'
on n2 sh -c 'echo mine >/tmp/ticket; chmod 600 /tmp/ticket; chown root /tmp/ticket'
on n1 ssi-run --detach --name ticket sh -c 'exec 3</tmp/ticket; exec sleep 1000'
wait_for "its file" 5 on n1 pgrep -x sleep
refused_by ticket "/tmp/ticket: n2: .*different owner on the target node: 0:0, not 65534"
# The owner changes after the check.
on n2 sh -c 'chown nobody /tmp/ticket; cat >/etc/netssi/criu' <<'EOF2'
#!/bin/sh
[ "$2" != swrk ] || chown root /tmp/ticket
exec /opt/criu-testing/criu "$@"
EOF2
refused_by ticket "/tmp/ticket: this file has a different owner here"
criu_is n2 /opt/criu-testing/criu
on n1 netctl signal ticket KILL

step "without symlinks, the applications migrate"
on n2 sh -c 'rm -rf /var/log/alice/*; mkdir /var/log/alice/d; chown nobody /var/log/alice/d'
for app in new old; do
	on n1 netctl migrate $app n2
done
lines() { [ "$(on n2 cat /var/log/alice/d/there | wc -l)" -gt "$1" ]; }
wait_for "the application keeps writing" 10 lines "$(on n2 cat /var/log/alice/d/there | wc -l)"

step "symlinks owned by root are resolved on the target node"
on n1 mkdir /srv/work
on n2 sh -c 'mkdir /srv/elsewhere; ln -s elsewhere /srv/work'
on n1 ssi-run --detach --name led python3 -c 'import os, socket
os.chdir("/srv/work")
s = socket.socket(socket.AF_UNIX)
s.bind("/var/run/led")
s.listen()
while True:
    s.accept()[0].send(os.getcwd().encode())'
asked() { [ "$(on "$1" socat -u UNIX-CONNECT:/run/led -)" = "$2" ]; }
wait_for "an answer" 5 asked n1 /srv/work
on n1 netctl migrate led n2
wait_for "an answer on n2" 5 asked n2 /srv/elsewhere

step "... also for a --data directory, in both directions"
on n2 sh -c 'mkdir /srv/disk; ln -s disk /srv/data'
on n1 sh -c 'mkdir -p /srv/data/d; cd /srv/data/d
	exec ssi-run --detach --name along --data . sh -c "exec 3>>file; while sleep 0.05; do echo line >&3; done"'
grows() { local n; n=$(on "$1" sh -c 'cat /srv/data/d/file | wc -l'); [ "$n" -gt "$2" ]; }
wait_for "lines" 5 grows n1 0
for n in n2 n1; do
	on n1 netctl migrate along $n
	wait_for "lines on $n" 5 grows $n "$(on $n sh -c 'cat /srv/data/d/file | wc -l')"
done

step "a user's symlinks to the user's own files are followed, such as current -> releases/1"
for n in n1 n2; do
	on $n sh -c 'mkdir -p /srv/app/releases/1; ln -s releases/1 /srv/app/current; chown -hR nobody /srv/app'
done
on n1 ssi-run --detach --name release python3 -c 'import os, socket
s = socket.socket(socket.AF_UNIX)
s.bind("/srv/app/current/socket")
os.chown("/srv/app/current/socket", 65534, 0)
s.listen()
while True:
    s.accept()[0].send(b"here")'
answers() { [ "$(on "$1" socat -u UNIX-CONNECT:/srv/app/current/socket -)" = here ]; }
wait_for "an answer" 5 answers n1
on n1 netctl migrate release n2
wait_for "an answer on n2" 5 answers n2

step "an open directory that was deleted is migrated"
for n in n1 n2; do
	on $n sh -c 'mkdir -p /var/log/alice/gone; chown -R nobody /var/log/alice'
done
on n2 rmdir /var/log/alice/gone
on n1 ssi-run --detach --name gone sh -c 'exec 3</var/log/alice/gone; rmdir /var/log/alice/gone; exec sleep 1234'
wait_for "the application is ready" 5 on n1 pgrep -x -f "sleep 1234"
on n1 netctl migrate gone n2
