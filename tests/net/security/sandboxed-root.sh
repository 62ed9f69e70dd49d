#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verifies that a sandboxed root unit reaches neither the cluster's files nor its sockets, wherever it runs, and that paths
# which its first node lacks are restricted on the others.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/units.sh"
# The program runs each script that appears in its /dev/shm.
add_file /usr/local/lib/demo.py <<'END'
import os, signal, socket, subprocess
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
    notify.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
while signal.sigwait([signal.SIGUSR1]):
    subprocess.run("sh /dev/shm/script >/dev/shm/partial 2>/dev/null; mv /dev/shm/partial /dev/shm/output", shell=True)
END
add_file /usr/local/bin/reaches 755 <<'END'
#!/bin/sh
for dir in /etc/netssi /var/lib/netssi /run/netssi /run/netssi/images /run/netssi/apps /run/netssi/notice; do
	touch $dir/new && echo "writes $dir"
done
test -s /etc/netssi/key && echo key
netctl nodes >/dev/null && echo netd
find /run/netssi -name names -prune -o ! -type l -exec test -S {} ';' -print
END
systemd_cluster 3
on n2 ssi-run --detach --name other sleep 1000

program='^/usr/bin/python3 .*demo.py'
take_output() { on "$1" sh -c 'f=/proc/$(pgrep -of "$0")/root/dev/shm/output; test -e $f && cat $f && rm $f' "$program"; }
# in_unit NODE SCRIPT
in_unit()
{
	on "$1" sh -c 'pid=$(pgrep -of "$0"); echo "$1" >/proc/$pid/root/dev/shm/script; kill -USR1 $pid' "$program" "$2"
	wait_for "the output" 10 take_output "$1"
}
assert_confined()
{
	assert_eq "$(in_unit "$1" 'reaches | sort' | xargs)" "/run/netssi/notice/demo /run/netssi/notify/demo" "what the unit reaches on $1"
}

step "the unit has only its own sockets, at the start and after a migration"
on n2 sh -c 'mkdir /srv/sealed /srv/hidden /efi; touch /srv/hidden/file'
on n1 sh -c 'mkdir /srv/both; mount --bind -o ro /srv/both /srv/both'
on n2 mkdir /srv/both
write_unit demo 'ExecStart=/usr/bin/python3 -S /usr/local/lib/demo.py' Type=notify ProtectSystem=yes \
	'ReadOnlyPaths=-/srv/sealed /srv/both' InaccessiblePaths=-/srv/hidden ReadWritePaths=-/srv/sealed/open \
	'ExecStartPre=+/usr/bin/test -s /etc/netssi/key'
on n2 mkdir /srv/sealed/open
on n1 netctl service add demo --unit demo --node n1 --no-data
assert_confined n1
on n1 netctl enter demo -- netctl nodes
on n1 sh -c 'mkdir /run/echo; socat UNIX-LISTEN:/run/echo/socket,fork EXEC:cat >/dev/null 2>&1 &'
wait_for "the server" 10 on n1 test -S /run/echo/socket
in_unit n1 'mkfifo /dev/shm/in; socat - UNIX:/run/echo/socket <>/dev/shm/in >/dev/shm/out &
	echo one >/dev/shm/in; until grep -q one /dev/shm/out; do sleep 0.1; done'
for app in earlier later; do
	on n1 ssi-run --detach --name $app sh -c 'mkdir /run/$0; exec socat UNIX-LISTEN:/run/$0/socket,fork PIPE' $app
	wait_for "the server" 10 on n1 test -S /run/$app/socket
done
on n1 netctl migrate earlier n2
on n1 netctl migrate demo n2

step "its connections to the home node are relayed"
in_unit n2 'echo two >/dev/shm/in; until grep -q two /dev/shm/out; do sleep 0.1; done; pkill socat; rm /dev/shm/in'
assert_eq "$(in_unit n2 'echo three | socat - UNIX:/run/echo/socket')" three
assert_confined n2

step "it reaches the sockets of its neighbours, but does not share their file system"
on n1 netctl migrate later n2
assert_eq "$(in_unit n2 'ls /run/netssi/names/apps')" demo
assert_eq "$(on n2 netctl enter later -- ls /run/netssi/names/apps | xargs)" "earlier later"
answers() { [ "$(in_unit n2 "echo four | socat -t 5 - UNIX:/run/$1/socket")" = four ]; }
for app in earlier later; do
	wait_for "the reply of $app" 10 answers $app
	on n2 netctl signal $app KILL
done

step "it cannot redirect the worker that places its names"
assert_eq "$(in_unit n2 'cd /run/netssi/names && for dir in . run apps apps/demo /run/echo; do
	ln -s /srv $dir/link && echo $dir; done' | xargs)" /run/echo
on n1 sh -c 'mkdir -p /run/echo/link/below; cd /run/echo
	for dir in link/below new; do mkdir -p $dir; socat UNIX-LISTEN:$PWD/$dir/socket,fork PIPE >/dev/null 2>&1 & done'
wait_for "the reply of the new server" 10 answers echo/new
assert_fails 1 on n2 test -e /srv/below
in_unit n2 'rm /run/echo/link; echo kept >/run/echo/own'
on n2 netctl migrate demo n3
assert_eq "$(in_unit n3 'cat /run/echo/own; touch /run/netssi/names/new && echo writable')" kept
on n2 netctl migrate demo n2

step "paths that were missing or read-only on the first node are restricted"
assert_eq "$(in_unit n2 'for dir in /srv /srv/sealed /srv/sealed/open /srv/both /efi; do touch $dir/new && echo $dir; done
	ls /srv/hidden' | xargs)" "/srv /srv/sealed/open"

step "the same holds after a restore"
on n2 netctl checkpoint demo /var/saved --leave-running
on n2 netctl service stop demo
wait_for "the end" 20 app_is_gone demo
on n2 netctl restore /var/saved
assert_confined n2
on n2 netctl signal demo KILL
wait_for "the end" 20 app_is_gone demo

step "and after the takeover of a shadow"
on n1 netctl service add demo --unit demo --nodes n1,n3 --no-data --shadow 500ms
on n1 netctl service start demo
shadow_current n2 demo
second=$(shadow_node n2 demo)
cluster kill "$(app_node n2 demo)"
wait_for "the takeover" 40 log_has n2 demo "resumed from its shadow on $second"
assert_confined "$second"
