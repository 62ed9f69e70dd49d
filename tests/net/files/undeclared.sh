#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a migration or checkpoint is refused while an application has left files in a directory that does not
# follow it, however the files got there, and that nothing else counts.
# shellcheck disable=SC2016 # expanded on the node
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# The application runs each Python script that appears in /share/job. `job SCRIPT` waits for it.
cat >"$NETDIR/share/obey.py" <<'X'
import mmap, os, shutil, time
def put(path):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as file:
        file.write("text")
while True:
    if os.path.exists("/share/job"):
        exec(open("/share/job").read())
        os.unlink("/share/job")
    time.sleep(0.02)
X
job()
{
	echo "$1" >"$NETDIR/share/job.new"
	mv "$NETDIR/share/job.new" "$NETDIR/share/job"
	wait_for "the application has run: $1" 20 test ! -e "$NETDIR/share/job"
}
# refused_for DIRS [NODE] compares the directories that prevent a migration.
refused_for()
{
	on n1 netctl migrate app "${2-n2}" --dry-run -j >"$TMP/verdict" 2>&1 || :
	assert_eq "$(jq -r '[.. | objects | select(.kind == "undeclared-files") | .path // empty] | unique | join(" ")' "$TMP/verdict")" "$1"
}

for node in n1 n2; do
	on $node sh -ec 'mkdir -p /srv/old /var/tmp/old; echo old >/srv/old/file; mount -t tmpfs disk /mnt; mount --make-shared /mnt'
done
on n1 mkdir /mnt/data

# after SCRIPT DIRS: a new application runs the script. Other programs have created the files in /srv/queue.
after()
{
	on n1 sh -c 'rm -rf /srv/queue /srv/done; mkdir -p /srv/queue/tree /srv/done; cd /srv/queue; echo job | tee 1 tree/2 /mnt/data/3 >old.log; sleep 0.1'
	on n1 ssi-run --detach --name app --data /mnt/data python3 /share/obey.py
	job "$1"
	refused_for "$2"
}
over() { on n1 netctl signal app KILL; wait_get n1 apps length 0; }
if [ -n "${PROBED-}" ]; then
	step "the removal of the application's own names, of logs and of data does not count, nor does a call that fails"
	after 'os.chdir("/srv/done"); put("a/x"); os.rename("a", "b"); os.link("b/x", "y"); os.symlink("y", "z")
for name in "y", "z", "b/x", "/srv/queue/old.log", "/mnt/data/3": os.unlink(name)
os.system("setpriv --reuid nobody sh -c \"rm -f /srv/queue/1; mv /srv/queue/1 /srv/queue/tree/2\"")
os.system("unshare -m sh -c \"mount -t tmpfs own /srv/done; echo x >/srv/done/x\""); os.chdir("/")' ''
	on n1 rm /srv/queue/1
	on n1 netctl migrate app n2
	on n1 netctl migrate app n1
	refused_for ''
	over

	step "files count that the application renames, links or truncates, or writes in another mount namespace"
	after 'os.rename("/srv/queue/1", "/srv/done/1")' '/srv/done /srv/queue'
	over
	after 'os.link("/srv/queue/1", "/srv/done/1"); os.truncate("/srv/queue/tree/2", 1); os.symlink("x", "/mnt/link")' \
		'/mnt /srv/done /srv/queue/tree'
	job 'os.unlink("/srv/done/1"); os.unlink("/mnt/link")
os.system("unshare -m sh -c \"mount --bind /srv/done /opt; echo x >/opt/y\"")'
	refused_for '/srv/done /srv/queue/tree'
	over

	step "changed attributes count, but not those that a file already has"
	after 'os.chmod("/srv/queue/1", os.stat("/srv/queue/1").st_mode); os.chown("/srv/queue/tree", 0, 0); os.chmod("/mnt/data/3", 0o600)' ''
	over
	on n1 sh -c 'for d in acl chattr chmod chown removexattr setxattr utime; do mkdir /mnt/$d; echo old >/mnt/$d/x; done
python3 -c "import os; os.setxattr(\"/mnt/removexattr/x\", \"trusted.a\", b\"1\")"'
	after 'import fcntl, struct; os.chdir("/mnt"); os.chmod("chmod/x", 0o600); os.chown("chown/x", 1, -1); os.utime("utime/x", (1, 1))
os.setxattr("setxattr/x", "trusted.a", b"1"); os.removexattr("removexattr/x", "trusted.a")
os.setxattr("acl/x", "system.posix_acl_access", struct.pack("I" + "HHi" * 3, 2, 1, 6, -1, 4, 0, -1, 32, 0, -1))
fcntl.ioctl(os.open("chattr/x", 0), 0x40086602, struct.pack("l", 0x40)) # chattr +d
os.open("/srv/done/empty", os.O_CREAT)' '/mnt/acl /mnt/chattr /mnt/chmod /mnt/chown /mnt/removexattr /mnt/setxattr /mnt/utime /srv/done'
	over

	step "nothing is missed while ssi-tmpwatch is dead"
	after pass ''
	supervisor=$(on n1 pgrep -ox ssi-run)
	on n1 sh -c "kill -STOP $supervisor; pkill -KILL -x ssi-tmpwatch"
	job 'os.unlink("/srv/queue/tree/2")'
	on n1 sh -c "ssi-run true; kill -CONT $supervisor"
	refused_for /srv/queue/tree
	on n1 pkill -KILL -x ssi-tmpwatch
	job 'os.link("/srv/queue/1", "/srv/done/1")'
	refused_for '/srv/done /srv/queue/tree'

	step "the files are unknown if the probe has ended too"
	on n1 sh -c 'rm /sys/fs/bpf/netssi-kept-names-*; pkill -KILL -x ssi-tmpwatch'
	assert_command 1 'could not record' n1 netctl migrate app n2 --dry-run --accept temporary-files
	over

	step "a service may delete what its earlier run has left"
	on n1 rm /srv/done/1
	on n1 netctl service add tidy --node n1 -- sh -c 'rm /srv/done/left || echo text >/srv/done/left; echo run >>/run/tidy; exec sleep 1d'
	wait_get n1 'service show tidy' '.[0].undeclared[0]' /srv/done 20
	on n1 netctl service restart tidy
	wait_for "the second run" 20 on n1 sh -c '[ $(wc -l </run/tidy) = 2 ]'
	on n1 netctl migrate tidy n2 --dry-run
	on n1 netctl service del tidy

	step "a directory from which a file was deleted counts although it is empty, also after a restart"
	after 'shutil.rmtree("/srv/queue/tree")' /srv/queue
	over
	on n1 netctl service add queue --node n1 -- sh -c 'rm -f /srv/queue/*; echo run >>/run/queue; exec sleep 1d'
	wait_get n1 status '.[0].problems | any(.remedy | test("--data /srv/queue`"))' true 20
	on n1 netctl service restart queue
	wait_for "the second run" 20 on n1 sh -c '[ $(wc -l </run/queue) = 2 ]'
	assert_command 1 '/srv/queue: .*has removed files' n1 netctl migrate queue n2
	on n1 netctl service set queue --data /srv/queue
	on n1 netctl migrate queue n2
	on n1 netctl service del queue
	wait_get n1 apps length 0
fi

on n1 ssi-run --detach --name app --data /mnt/data python3 /share/obey.py

step "data, shared storage, temporary files, logs, caches, deleted files and other programs' files do not count"
job 'for path in "/mnt/data/a/file /share/own/file /tmp/file /var/log/app/x /var/cache/app/x /srv/a/app.log /srv/a/__pycache__/x.pyc /srv/a/x".split(): put(path)'
refused_for /srv/a
job 'os.unlink("/srv/a/x"); os.mkdir("/srv/empty"); open("/srv/old/file", "r+").close()'
on n1 sh -c 'echo other >/srv/a/other'
refused_for ''

step "files count that are closed, open, mapped, or in the root directory"
job 'put("/srv/b/x"); put("/srv/b/below/x"); put("/top"); os.mkdir("/srv/c"); held = open("/srv/c/x", "wb", 0); held.write(b"x")'
refused_for '/srv/b /srv/c /top'
assert_command 1 '/top: .*a directory of its own' n1 netctl migrate app n2 --dry-run
job 'held.close(); shutil.rmtree("/srv/b"); shutil.rmtree("/srv/c"); os.unlink("/top")'
job 'held = open("/srv/old/file", "r+b"); pages = mmap.mmap(held.fileno(), 0); pages[0] = 1'
is_recorded() { { on n1 netctl migrate app n2 --dry-run || :; } 2>&1 | has "$1: .*has written files"; }
wait_for "the record of the mapped file" 90 is_recorded /srv/old
job 'pages.close(); held.close()'
on n1 rm /srv/old/file

step "files count that are renamed or linked into place, at once or later"
job 'put("/var/cache/app/new"); os.rename("/var/cache/app/new", "/srv/old/new")
put("/var/cache/app/late")
for name in "renamed", "linked", "tree/x": put("/mnt/data/" + name)'
refused_for /srv/old
job 'os.unlink("/srv/old/new"); os.mkdir("/mnt/r"); os.mkdir("/mnt/l"); os.rename("/mnt/data/renamed", "/mnt/r/x")
os.link("/mnt/data/linked", "/mnt/l/x"); os.unlink("/mnt/data/linked"); os.rename("/mnt/data/tree", "/mnt/t")
os.rename("/var/cache/app/late", "/srv/empty/x")'
refused_for '/mnt/l /mnt/r /mnt/t /srv/empty'
job 'os.unlink("/srv/empty/x")
for name in "lrt": shutil.rmtree("/mnt/" + name)'

step "a later mount is watched"
on n1 mount --mkdir -t tmpfs late /mnt/late
refused_for ''
job 'put("/mnt/late/x")'
refused_for /mnt/late
job 'os.unlink("/mnt/late/x"); os.chdir("/mnt/late")'
refused_for ''

step "the mount stands for a file whose path is too long"
job 'for _ in range(20): os.mkdir("d" * 250); os.chdir("d" * 250)
put("./x"); os.chdir("/")'
refused_for /mnt/late
on n1 umount /mnt/late

step "many files in many directories count until the last one is gone"
job 'for i in range(2000): put("/srv/many/%d/%d" % (i % 50, i))'
job 'for i in range(1, 2000): os.unlink("/srv/many/%d/%d" % (i % 50, i))'
refused_for /srv/many
job 'os.unlink("/srv/many/0/0")'
refused_for ''

step "a temporary file in another program's directory on a disk migrates, and an earlier checkpoint does not count"
on n1 netctl checkpoint app /srv/images --leave-running
job 'put("/var/tmp/old/file")'
on n1 netctl migrate app n2
assert_eq "$(on n2 cat /var/tmp/old/file)" text

step "the record survives a restart of netd, a checkpoint and a migration"
job 'put("/srv/kept/x")'
restart_netd n2
assert_command 1 '/srv/kept.*--data /srv/kept.*--accept undeclared-files' n2 netctl checkpoint app /srv/saved
on n2 netctl checkpoint app /srv/saved --accept undeclared-files
on n2 netctl restore /srv/saved
refused_for /srv/kept n1
on n1 sh -c 'mkdir /srv/kept; echo stale >/srv/kept/x'
loses undeclared-files app n1 /srv/kept
has 'the files stay on n2' "$TMP/said"
refused_for /srv/kept
on n1 netctl signal app KILL

step "the record survives a restart, and --no-data gives the files up"
once='[ -e /run/ran ] || { mkdir /srv/$0; echo text >/srv/$0/file; }; echo run >>/run/ran; exec sleep 1d'
has_run() { [ "$(on n1 grep -c run /run/ran)" = "$1" ]; }
on n1 netctl service add site --node n1 -- sh -c "$once" site
wait_for "the first run" 10 has_run 1
on n1 netctl service restart site
wait_for "the second run" 10 has_run 2
assert_command 1 'netctl service set site --data /srv/site' n1 netctl migrate site n2
on n1 netctl service set site --no-data
on n1 netctl migrate site n2

step "a file server that hangs delays no start, and a write makes its whole mount count"
cp "$TEST_TOP/tests/net/support/state/fuse_file.py" "$NETDIR/share"
on n1 sh -c 'touch /srv/remote; setsid -f python3 /share/fuse_file.py /srv/remote </dev/null >/dev/null 2>&1'
wait_for "the mount" 10 on n1 grep -q /srv/remote /proc/mounts
on n1 pkill -STOP -f '^python3 /share/fuse_file'
on n1 ssi-run --detach --name app python3 /share/obey.py
job 'pass'
on n1 pkill -CONT -f '^python3 /share/fuse_file'
is_marked() { [ "$(on n1 pgrep -cx ssi-run)" = 1 ]; }
wait_for "the exit of the process that adds the mark" 10 is_marked
refused_for ''
job 'os.write(os.open("/srv/remote", os.O_WRONLY), b"text")'
refused_for /srv/remote
