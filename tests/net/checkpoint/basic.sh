#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that an application can be checkpointed to a directory and restored on the same or another node.
# Damaged or foreign checkpoints must be rejected before anything starts.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

D=/var/tmp/kept
runs() { get n1 apps '[.[] | select(.app == "redis-server") | "\(.node) \(.state)"] | join(" ")'; }
# bad WORDS NODE CMD...: expect exit status 1 and one error line that matches WORDS and has a remedy.
bad()
{
	local rc=0 words=$1
	shift
	on "$@" >"$TMP/out" 2>"$TMP/err" </dev/null || rc=$?
	[ $rc = 1 ] || fail "'$*' ended with $rc: $(cat "$TMP/out" "$TMP/err")"
	assert_eq "$(wc -l <"$TMP/err")" 1 "lines on stderr: $(cat "$TMP/err")"
	assert_match "$(cat "$TMP/err")" "$words.*; ."
}
nothing_left()
{
	for n in n1 n2; do
		no_images() { [ "$(on $n sh -c 'ls /run/netssi/images 2>/dev/null | wc -l')" = 0 ]; }
		wait_for "no images on $n" 5 no_images
		no_keeper() { prints_nothing on $n ls /run/netssi/apps; }
		wait_for "no supervisor on $n" 5 no_keeper
	done
	assert_eq "$(get n1 apps length)" 0 "applications"
}

# Mount this before the server starts. Test nodes have no shared mounts, so the server would not see a later
# mount.
on n1 sh -c 'mkdir /var/tmp/full; mount -t tmpfs -o size=1m,mode=700 none /var/tmp/full'
redis n1
wait_for "an answer" 5 answers
cli set kept one

step "a checkpoint terminates the application, closes its connections and releases its port"
cli set kept three
on client sh -c 'python3 -c "import socket
socket.create_connection((\"$0\", 6379)).recv(1)"; : >/run/closed' $VIP 2>/dev/null &
client=$!
at_exit "kill $client 2>/dev/null || :"
clients() { [ "$(cli client list | wc -l)" = "$1" ]; }
wait_for "the client connects" 5 clients 2
on n1 netctl checkpoint redis-server $D | has "$D/1 on n1: .* was stopped"
wait_for "the application exits" 5 prints_nothing runs
wait_get n2 "ports :6379" length 0
assert refused 6379
nothing_left
closed() { on client test -e /run/closed; }
wait_for "the client sees the connection close" 5 closed

step "a restore brings back the application's state, but not its connections"
on n1 netctl restore $D | has "restored redis-server on n1 from $D, version 1"
wait_for "an answer" 5 answers
assert_eq "$(cli get kept)" three
wait_for "no connections but ours" 5 clients 1
wait_get n2 "ports :6379" '.[0] | "\(.node) \(.app) \(.state)"' "n1 redis-server owned"
assert_eq "$(get n2 apps '.[0].flags | join(" ")')" detached
bad 'redis-server is already running on n1' n1 netctl restore $D

step "the home supervisor exits with status 0, so that a service manager does not restart the application"
on n1 ssi-run --name fore sleep 1000 >"$TMP/fore" 2>&1 &
fore=$!
wait_get n1 apps '.[] | select(.app == "fore").state' running
on n1 netctl migrate fore n2
on n1 netctl checkpoint fore /var/tmp/fore | has 'was stopped'
wait $fore || fail "the program exited with $?: $(cat "$TMP/fore")"
has 'checkpointed to /var/tmp/fore/1 on n2' <"$TMP/fore"

step "checkpoint and restore reject a path that a non-root user could replace"
on n1 sh -c "mkdir /var/tmp/theirs /var/tmp/ours; cp -a $D /var/tmp/theirs/kept; chown 65534 /var/tmp/theirs
	ln -s theirs /var/tmp/way; ln -s ours /var/tmp/led; chown -h 65534 /var/tmp/led"
for way in theirs way; do
	bad ': /var/tmp/theirs[^ ]* is writable by users other than root' n1 netctl checkpoint redis-server /var/tmp/$way/kept --leave-running
	bad ': /var/tmp/theirs[^ ]* is writable by users other than root' n1 netctl restore /var/tmp/$way/kept
done
bad ': /var/tmp/led[^ ]* is writable by users other than root' n1 netctl checkpoint redis-server /var/tmp/led/new
assert_empty on n1 ls -A /var/tmp/ours
on n1 netctl signal redis-server TERM
wait_for "the application exits" 5 prints_nothing runs

step "a damaged checkpoint is rejected"
image=$(on n1 sh -c "ls $D/1/pages-*.img | head -n 1")
on n1 cp "$image" /var/tmp/whole
on n1 sh -c "printf X | dd of=$image bs=1 seek=5000 conv=notrunc 2>/dev/null"
bad 'damaged: pages' n1 netctl restore $D
nothing_left

full || exit 0
step "the application resumes if netd is killed during a checkpoint"
on n1 sh -c 'mkdir /var/tmp/slow; touch /usr/shut
	mv /usr/bin/tar /usr/bin/tar.real # tar can only see files under /usr.
	printf "%s\n" "#!/bin/sh" "while [ -e /usr/shut ]; do sleep 0.02; done" "exec /usr/bin/tar.real \"\$@\"" >/usr/bin/tar; chmod +x /usr/bin/tar
	exec ssi-run --detach --name slow --data /var/tmp/slow sh -c "while sleep 0.01; do echo; done >>/var/tmp/slow/log"'
lines() { on n1 sh -c 'wc -l </var/tmp/slow/log'; }
more() { [ "$(lines)" -gt "$1" ]; }
wait_for "lines" 5 more 10
on n1 netctl checkpoint slow /var/tmp/none >"$TMP/out" 2>&1 &
asked=$!
packs() { on n1 pgrep -f /usr/bin/tar >/dev/null; }
wait_for "tar" 20 packs
was=$(lines)
cluster netd n1 kill
wait $asked || :
cluster netd n1 start
wait_get n1 status '.[0].state' up
assert_eq "$(lines)" "$was" "lines while it is frozen"
on n1 rm /usr/shut
wait_for "more lines" 10 more "$was"
assert_eq "$(get n1 apps '.[0] | "\(.app) \(.state)"')" "slow running"
assert_empty on n1 ls -A /var/tmp/none
on n1 netctl signal slow KILL
wait_get n1 apps length 0

step "checkpoint and freeze are refused once a migration has begun its checks"
wait_get n1 vips '.[0].state' up 20 # A migration needs the restarted netd to have loaded its BPF programs.
on n1 ssi-run --detach --name seen sleep 1000
wait_get n1 apps '.[0].state' running
on n1 pkill -STOP -x ssi-run
on n1 netctl drain >"$TMP/drain" 2>&1 &
drain=$!
begun() { grep -q 'seen to n2' "$TMP/drain"; }
wait_for "the migration starts" 5 begun
bad 'being migrated' n1 netctl checkpoint seen /var/tmp/seen --leave-running
bad 'being migrated' n1 netctl freeze seen
on n1 pkill -CONT -x ssi-run
wait $drain || fail "$(cat "$TMP/drain")"
on n1 netctl resume n1
on n1 netctl signal seen KILL
wait_get n1 apps length 0

step "the repaired checkpoint can be restored"
on n1 cp /var/tmp/whole "$image"
on n1 netctl restore $D
wait_for "an answer" 5 answers
cli set kept four

step "with --leave-running, clients keep their connections"
count_begin -i 5 -c 5
on n2 netctl checkpoint redis-server $D --leave-running | has "$D/2 on n1: .* is still running"
on n1 netctl checkpoint redis-server $D --leave-running -j >"$TMP/json"
jq -e '.[0] | .version == 3 and .running and .bytes > 100000 and .frozen_ms > 0' "$TMP/json" >/dev/null || fail "$(cat "$TMP/json")"
count_end
assert_eq "$(runs)" "n1 running"

step "an earlier version is restored on another node"
on n1 netctl signal redis-server TERM
wait_for "the application exits" 5 prints_nothing runs
on n1 tar -C /var/tmp -c kept | on n2 tar -C /var/tmp -xp
on n1 netctl restore $D/2 --node n2 | has "restored redis-server on n2 from $D/2, version 2"
wait_for "an answer" 5 answers
assert_eq "$(cli get kept)" four
wait_get n1 "ports :6379" '.[0].node' n2
on n1 netctl migrate redis-server n1 | has 'migrated to n1'
assert_eq "$(cli get kept)" four

step "unusable checkpoint directories are rejected"
on n1 sh -c 'mkdir -m 777 /var/tmp/open; mkdir /var/tmp/used; touch /var/tmp/used/mine /var/tmp/file'
bad 'users other than root' n1 netctl checkpoint redis-server /var/tmp/open
bad 'not empty: mine' n1 netctl checkpoint redis-server /var/tmp/used
bad 'not a directory' n1 netctl checkpoint redis-server /var/tmp/file
bad '/var/tmp/missing does not exist' n1 netctl checkpoint redis-server /var/tmp/missing/none
bad 'nobody' n1 netctl checkpoint nobody /var/tmp/new
bad 'No space left.*; the application continues to run' n1 netctl checkpoint redis-server /var/tmp/full
assert_eq "$(on n1 sh -c 'ls -A /var/tmp/full; ls -A /var/tmp/open; ls /var/tmp/used')" mine "left there"
assert_eq "$(runs)" "n1 running"
assert_eq "$(cli get kept)" four
on n1 netctl signal redis-server TERM
wait_for "the application exits" 5 prints_nothing runs

step "incomplete and foreign checkpoints are rejected"
on n1 sed -i.own 's/"cpu": *\[/&"platform: arm64 with 64 KiB pages", /' $D/3/manifest.json
bad 'needs the platform "arm64 with 64 KiB pages", but the target has "amd64 with 4 KiB pages"' n1 netctl restore $D
on n1 mv $D/3/manifest.json.own $D/3/manifest.json
image=$(on n1 sh -c "ls $D/3/pages-*.img | head -n 1")
on n1 sh -c "truncate -s -1 $image"
bad 'damaged: pages' n1 netctl restore $D
on n1 rm "$image"
bad 'incomplete: pages' n1 netctl restore $D
on n1 sh -c "echo '{\"netssi\": 99}' >$D/3/manifest.json"
bad 'unsupported checkpoint format' n1 netctl restore $D
on n1 sh -c "echo foreign >$D/3/manifest.json"
bad 'not a netssi checkpoint' n1 netctl restore $D
bad 'contains no checkpoint' n1 netctl restore /var/tmp/used
bad '/var/tmp/nothing does not exist on this node' n1 netctl restore /var/tmp/nothing
bad 'users other than root' n1 netctl restore /var/tmp/open
on n1 chown -R 65534 $D/2
bad 'users other than root' n1 netctl restore $D/2
bad 'n9' n1 netctl restore $D --node n9
nothing_left

step "checkpoint with more open files than fit in one supervisor message"
on n1 bash -c 'mkdir /var/tmp/many && cd /var/tmp/many && for ((i = 0; i < 400; i++)); do echo $i >a-name-that-is-long-enough-to-fill-the-list-$i; done'
on n1 ssi-run --detach --name many python3 -c 'import os, time
files = [open("/var/tmp/many/" + name) for name in os.listdir("/var/tmp/many")]
print(len(files), flush=True)
time.sleep(1000)'
opened() { on n1 netctl logs many | has '^400$'; }
wait_for "the program has opened the files" 10 opened
on n1 netctl checkpoint many /var/tmp/kept-many | has 'was stopped'
on n1 netctl restore /var/tmp/kept-many
assert_eq "$(on n1 sh -c 'ls -l /proc/$(pgrep -x python3)/fd | grep -c a-name')" 400 "files that it has open"
on n1 netctl signal many KILL

step "a stopped process stays stopped, and invalid options are reported"
# An unlimited tmpfs reports 0 of 0 blocks free. Without systemd, a later mount may not reach the application.
on n1 sh -c 'mkdir /var/tmp/any && mount -t tmpfs -o size=0,mode=700 none /var/tmp/any'
on n1 ssi-run --detach --name still sleep 1000
wait_get n1 apps '.[0].state' running
sleeper() { on n1 ps -o stat= -C sleep; }
stopped() { [[ $(sleeper) == T* ]]; }
on n1 netctl signal still STOP
wait_for "the process is stopped" 5 stopped
on n1 netctl checkpoint still /var/tmp/still --leave-running
stopped || fail "the process is not stopped: $(sleeper)"
assert_fails 2 on n1 netctl checkpoint still /var/tmp/still --leave-running --keep 0 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '1 to .* versions.*--keep 5'
bad '/nope does not exist.*mkdir -p /nope' n1 netctl checkpoint still /nope/x
on n1 netctl checkpoint still /var/tmp/any --leave-running
on n1 netctl signal still KILL
wait_get n1 apps length 0

step "a restore fails if an application on another node has taken the port"
on n2 ssi-run --detach --name other redis-server --port 6379 --protected-mode no --save ''
wait_get n1 "ports :6379" '.[0] | "\(.node) \(.app)"' "n2 other"
bad 'Address already in use' n1 netctl restore $D/1
assert_match "$(cat "$TMP/err")" 'netctl ports'
assert_eq "$(get n1 apps '.[] | "\(.app) \(.node) \(.state)"')" "other n2 running"
wait_get n1 "ports :6379" '.[0] | "\(.node) \(.app)"' "n2 other"
assert_empty cli get kept
