#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that the files and directories that an application has created in /tmp, /var/tmp and /run migrate
# with it even when they are closed, and that the files of other programs stay where they are.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# The application is a shell that runs each script that appears in /share/job. `job COMMANDS` waits for it.
cat >"$NETDIR/share/shell" <<'X'
import os, subprocess, time
while True:
    if os.path.exists("/share/job"):
        text = open("/share/job").read()
        exec(text[1:]) if text[0] == "!" else subprocess.run(["sh", "-ec", text], check=True)
        os.unlink("/share/job")
    time.sleep(0.02)
X
job()
{
	echo "$1" >"$NETDIR/share/job.new"
	mv "$NETDIR/share/job.new" "$NETDIR/share/job"
	wait_for "the application has run: $1" 20 test ! -e "$NETDIR/share/job"
}
listing() { on "$1" sh -c 'find /tmp/own* /var/tmp/own* /run/own* -printf "%p %y %m %u %l\n" -type f -exec cat {} \; 2>/dev/null | sort'; }
no_supervisor() { ! on "$1" pgrep -x ssi-run >/dev/null; }

step "closed files, directories, symlinks and named pipes follow the application"
on n1 mkdir /run/existing
on n1 ssi-run --detach --name job python3 /share/shell
# /var/tmp is not a tmpfs, so it is watched directory by directory.
# shellcheck disable=SC2016
job 'for d in /tmp /var/tmp /run; do
	echo plain >$d/own; chown nobody $d/own; chmod 640 $d/own
	mkdir -p $d/new/a/empty; echo deep >$d/new/a/file; mv $d/new $d/own.d
	echo renamed >$d/own.d/a/new; mv $d/own.d/a/new $d/own.d/a/renamed
	ln -s own $d/own.link; mkfifo $d/own.pipe; echo removed >$d/own.gone; rm $d/own.gone
done; echo inside >/run/existing/file; echo first >/tmp/replaced'
job '!os.chdir("/tmp/own.d/a/empty")'
on n1 sh -c 'echo other >/tmp/other; rm /tmp/replaced; echo second >/tmp/replaced'
was=$(listing n1)
assert_eq "$(wc -l <<<"$was")" 33
for to in n2 n1 n2; do
	assert_eq "$(on n1 netctl migrate job $to -j | jq -c '.[0].notes | map(select(.pid == 0))')" '[]'
	assert_eq "$(listing $to)" "$was"
	assert_eq "$(on $to cat /run/existing/file)" inside
done
assert_eq "$(listing n1)" "$(grep own.pipe <<<"$was")" "the named pipes, which the home keeps"
assert_eq "$(on n1 cat /tmp/other /tmp/replaced | xargs)" "other second"
on n2 test ! -e /tmp/other -a ! -e /tmp/replaced

step "large files are pre-copied with their hard links, and another program's file on the target is a loss"
job 'head -c 20M /dev/urandom >/tmp/large; ln /tmp/large /tmp/large.link
	echo small >/run/small; ln /run/small /run/small.link; echo mine >/tmp/other'
large=$(on n2 cksum /tmp/large)
loses temporary-files job n1 "/tmp/other: .*another program's file has this name"
assert_eq "$(on n1 cat /tmp/other /tmp/other.migrated | xargs)" "other mine"
assert_eq "$(on n1 cksum /tmp/large)" "$large"
assert_eq "$(on n1 stat -c %h /tmp/large /tmp/large.link /run/small /run/small.link | xargs)" "2 2 2 2"
on n1 test /tmp/large -ef /tmp/large.link -a /run/small -ef /run/small.link
wait_for "the removal of the staging directory" 10 on n1 sh -c '! ls -d /tmp/.netssi-*'
wait_for "the removal on n2" 10 on n2 test ! -e /tmp/large -a ! -e /tmp/large.link

full || exit 0
step "the application replaces its own earlier files when it returns to a node"
job '!kept = open("/tmp/open", "w"); kept.write("old"); kept.flush()'
on n1 netctl checkpoint job /share/kept
on n1 sh -c 'setsid sleep 1000 </tmp/open >/dev/null 2>&1 &'
wait_for "the end of the supervisors" 10 no_supervisor n2
on n2 netctl restore /share/kept
assert_eq "$(listing n2)" "$was"
assert_eq "$(on n2 cksum /tmp/large)" "$large"
on n2 test /tmp/large -ef /tmp/large.link
job '!kept.write(" and new"); kept.flush()'
job 'echo newer >/tmp/new; chown nobody /tmp/new; mv /tmp/new /tmp/own'
wait_for "the end of the supervisors" 10 no_supervisor n1
on n1 netctl migrate job n1
assert_eq "$(on n1 cat /tmp/own /tmp/open | xargs)" "newer old and new"
on n1 netctl signal job KILL

step "a file that another program wrote just before the start is not the application's"
on n2 sh -c 'echo n2 >/run/node'
on n1 sh -c 'echo n1 >/run/node; exec ssi-run --detach --name reader sh -c "exec sleep 1000 </run/node"'
wait_for "the program" 10 on n1 sh -c 'readlink /proc/[0-9]*/fd/0 | grep -x /run/node'
loses file-differs reader n2 /run/node
assert_eq "$(on n1 cat /run/node)" n1
on n1 netctl signal reader KILL

step "another program's file stays although the application once used its name"
on n1 ssi-run --detach --name stale python3 /share/shell
# shellcheck disable=SC2016
job 'for d in /tmp /var/tmp; do mkdir $d/reused; echo mine >$d/reused/file; done'
on n1 netctl migrate stale n2 --dry-run # PID 1 has now listed the files
# shellcheck disable=SC2016
on n1 sh -ec 'for d in /tmp /var/tmp; do
	mkdir $d/staged; echo other >$d/staged/file; rm -r $d/reused; mv $d/staged $d/reused
done'
on n1 netctl migrate stale n2
assert_eq "$(on n1 cat /tmp/reused/file /var/tmp/reused/file | xargs)" "other other"
on n2 test ! -e /tmp/reused -a ! -e /var/tmp/reused
on n1 netctl signal stale KILL

step "the files of a process in a child PID namespace follow the application"
on n1 ssi-run --detach --calls all --name nested python3 /share/shell
job 'unshare --pid --fork sh -c "echo exited >/tmp/nested"'
on n1 netctl migrate nested n2
assert_eq "$(on n2 cat /tmp/nested)" exited
on n1 netctl signal nested KILL

step "another user's file is only copied, and not at all from a private directory"
on n1 sh -ec 'mkdir -m 777 /tmp/public; cd /tmp/public; mkdir -m 700 theirs; echo secret >theirs/file
	echo shared >writable; chmod 666 writable'
on n1 ssi-run --detach --name user setpriv --reuid nobody --regid nogroup --clear-groups sh -ec '
	cd /tmp/public; echo mine >mine; mv theirs renamed; ln writable linked; rm writable; cd /; exec sleep 1000'
wait_for "the last command of the application" 10 on n1 pgrep -u nobody -fx 'sleep 1000'
on n1 netctl migrate user n2 --dry-run -j >"$TMP/out" || true
assert_eq "$(jq -r '.. | objects | select(.reason? // "" | test("another user owns")) | .path' "$TMP/out" | sort | xargs)" \
	/tmp/public/renamed/file
on n1 netctl migrate user n2 --accept temporary-files
assert_eq "$(on n2 stat -c '%u %a' /tmp/public/linked)" "0 666"
on n2 test ! -e /tmp/public/renamed/file
on n1 test -e /tmp/public/linked -a -e /tmp/public/renamed/file
on n1 netctl signal user KILL

step "a file that is filled and closed after the check arrives with its content"
on n1 sh -c 'cat >/etc/netssi/criu; chmod 755 /etc/netssi/criu; echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' <<'X'
#!/bin/sh
[ "$2" != swrk ] || { : >/share/starts; until [ -e /share/filled ]; do :; done; }
exec /opt/criu-testing/criu "$@"
X
restart_netd n1
on n1 ssi-run --detach --name late python3 /share/shell
job '!filled, removed = open("/tmp/filled", "w"), open("/tmp/removed", "w")'
on n1 netctl migrate late n2 &
wait_for "CRIU's start" 30 test -e "$NETDIR/share/starts"
job '!filled.write("content"); filled.close(); removed.close(); os.unlink("/tmp/removed")'
: >"$NETDIR/share/filled"
wait $!
assert_eq "$(on n2 cat /tmp/filled)" content
on n2 test ! -e /tmp/removed

if full; then
	step "a migration rolls back if a closed file's directory becomes unusable after the check"
	rm "$NETDIR/share/starts" "$NETDIR/share/filled"
	on n2 netctl signal late KILL
	wait_for "the end of the supervisors" 10 no_supervisor n1
	on n1 ssi-run --detach --name late python3 /share/shell
	job 'mkdir /tmp/parent; echo kept >/tmp/parent/file'
	on n1 netctl migrate late n2 2>"$TMP/said" &
	wait_for "CRIU's start" 30 test -e "$NETDIR/share/starts"
	on n2 touch /tmp/parent
	: >"$NETDIR/share/filled"
	assert_fails 1 wait $!
	job 'grep kept /tmp/parent/file'
	assert_command 1 '/tmp/parent: .*has this name' n1 netctl migrate late n2 --accept temporary-files
	on n2 rm /tmp/parent
	on n1 netctl migrate late n2
fi

step "a file that is filled after the check does not prevent the restore of a checkpoint on the same node"
wait_for "the end of the supervisors" 10 no_supervisor n1
rm "$NETDIR/share/starts" "$NETDIR/share/filled"
on n2 netctl signal late KILL
on n1 ssi-run --detach --name saved python3 /share/shell
job '!filled = open("/tmp/saved", "w")' # CRIU's wrapper makes the first write to /share, after the check
on n1 netctl checkpoint saved /srv/saved &
wait_for "CRIU's start" 30 test -e "$NETDIR/share/starts"
job '!filled.write("content"); filled.close()'
: >"$NETDIR/share/filled"
wait $!
on n1 netctl restore /srv/saved
assert_eq "$(on n1 cat /tmp/saved)" content

step "a directory that has remained on a node still follows the application after a return"
on n1 netctl signal saved KILL
on n1 ssi-run --detach --name visitor python3 /share/shell
job '!os.mkdir("/var/tmp/visited"); os.chdir("/var/tmp/visited")'
on n1 touch /var/tmp/visited/other
on n1 netctl migrate visitor n2
on n1 netctl migrate visitor n1
job 'touch later'
wait_for "the removal on n2" 10 on n2 test ! -e /var/tmp/visited
on n1 netctl migrate visitor n2
assert_eq "$(on n2 ls /var/tmp/visited)" later
