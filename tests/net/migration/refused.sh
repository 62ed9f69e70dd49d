#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that a migration that cannot succeed is refused before the program is disturbed, and that the error
# gives the reason, the affected resource and a remedy.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
on n1 netctl set streams stay # Connections to other programs then block migration too.
tmpdir

on n1 sh -c 'mkdir /var/tmp/held && cd /var/tmp/held && mkfifo pipe && echo 1 >here && cp /bin/true other
	mkdir users && chown nobody users && mkfifo named'
on n1 sh -c 'exec socat UNIX-LISTEN:/var/tmp/held/socket,socktype=5,fork EXEC:cat </dev/null >/dev/null 2>&1' &
at_exit "kill $! 2>/dev/null"
on n1 sh -c 'exec cat <>/var/tmp/held/pipe >/dev/null' &
at_exit "kill $! 2>/dev/null"
wait_for "a server outside" 5 on n1 test -S /var/tmp/held/socket
on n2 sh -c 'mkdir /var/tmp/held && echo another >/var/tmp/held/other && mkfifo /var/tmp/held/pipe'

# Each line has an argument for `held`, which names the resource to open, the kind of the expected
# refusal, and a pattern for its text.
cat >"$TMP/kinds" <<'END'
uring;io-uring;io_uring
bpf;bpf;BPF maps
perf;descriptor;perf event
queue;mq-notify;mq_notify
thread;descriptor;pidfd for a thread
protocol=262;protocol;MPTCP
protocol=132;protocol;SCTP
md5=7101;socket-keys;MD5
tls=7102;socket-keys;tls
zerocopy=7104;zerocopy;zero-copy
urgent=7103;unread;urgent data
open=/dev/net/tun;device;/dev/net/tun.*device
unix=/var/tmp/held/socket;outside-peer;UNIX socket is connected to a process outside
written=/var/tmp/held/pipe;outside-peer;other end of this pipe
open=/var/tmp/held/here;target-file;/var/tmp/held/here.*n2: .*is missing on the target node
map=/var/tmp/held/other;target-file;/var/tmp/held/other.*n2: .*differs on the target node
removed=/var/tmp/held/users/file;deleted-file;/var/tmp/held/users/file.*deleted file has other hard links
packets;descriptor;pipe in packet mode
shared=vm;shared-state;CLONE_VM
shared=fs;shared-state;CLONE_FS
secret;secret-memory;memfd_secret
netlink;unread;netlink socket has unread messages
credentials;unread;SO_PASSCRED
watch=/var/tmp/held;watch;overlay
code;shared-code;lowest executable mapping of this process is shared
address=10.77.0.1;target-network;10.77.0.1: n2: .*socket with this address
space;namespace;network namespace of its own
END

cannot()
{
	local rc=0
	on n2 netctl "$@" >"$TMP/out" 2>"$TMP/err" </dev/null || rc=$?
	[ $rc = 1 ] || fail "netctl $* ended with $rc: $(cat "$TMP/out" "$TMP/err")"
	assert_eq "$(wc -l <"$TMP/err")" 1 "lines on stderr: $(cat "$TMP/err")"
}
ready() { on n1 netctl logs "$1" | has '^ready$'; }
start()
{
	local name=$1
	shift
	on n1 ssi-run --detach --calls all --name "$name" held "$@"
	wait_for "$name" 5 ready "$name"
	# The next command runs on n2, so wait until n2 sees the application.
	wait_get n2 apps '.[] | select(.app == "'"$name"'").state' running
}
asleep() { [ "$(on n1 sh -c 'ps -o stat= -p '"$1"' | cut -c1')" = S ]; }
untouched()
{
	assert_eq "$(get n2 apps '.[] | select(.app == "'"$1"'") | "\(.node) \(.state) \(.pid)"')" "n1 running $2"
	wait_for "the process sleeps" 5 asleep "$2"
	assert_eq "$(get n1 moves length)" 0
	assert_eq "$(on n1 sh -c 'ls /run/netssi/images 2>/dev/null | wc -l')" 0 "images"
}
pid_of() { get n1 apps '.[] | select(.app == "'"$1"'") | .pid'; }

step "--dry-run succeeds if nothing blocks the migration"
start plain
on n2 netctl migrate plain n2 --dry-run | has 'plain can be migrated to n2'
untouched plain "$(pid_of plain)"

step "all blockers of one program are reported together"
mapfile -t all < <(cut -d';' -f1 "$TMP/kinds")
start all "${all[@]}"
pid=$(pid_of all)
on n1 netctl logs all >"$TMP/held"
grep '^no ' "$TMP/held" || :
cannot migrate all n2 --dry-run
while IFS=';' read -r kind expected words; do
	if grep -q "^no $kind:" "$TMP/held"; then continue; fi
	grep -E "$words" "$TMP/out" | has '; .' || fail "$kind: nothing of '$words' in: $(cat "$TMP/out")"
done <"$TMP/kinds"
assert_eq "$(wc -l <"$TMP/out")" "$(grep -c '^held' "$TMP/held")" "reasons: $(cat "$TMP/out")"
[ "$(grep -c '^held' "$TMP/held")" -ge 14 ] || fail "this kernel supports too few of the tested features: $(cat "$TMP/held")"
rc=0
on n2 netctl migrate all n2 --dry-run -j >"$TMP/json" || rc=$?
assert_eq $rc 1 "exit status with -j"
assert_eq "$(jq '.[0].refusals | length' "$TMP/json")" "$(wc -l <"$TMP/out")"
jq -e '.[0].refusals | all(.reason and .remedy and .kind and .transient != null and .path != null and .pid != null and .fd != null)' "$TMP/json" >/dev/null
while IFS=';' read -r kind expected words; do
	grep -q "^no $kind:" "$TMP/held" ||
		assert_eq "$(jq -r --arg words "$words" 'first(.[0].refusals[] | select("\(.path): \(.reason)" | test($words))) |
			"\(.kind) \(.transient == (.kind == "unread"))"' "$TMP/json")" "$expected true" "$kind"
done <"$TMP/kinds"
cannot migrate nothing n2 -j
assert_eq "$(jq -c '[.kind, .transient, .code]' "$TMP/err")" '["no-such-app",false,1]'
cannot migrate all n2
assert_match "$(cat "$TMP/err")" "pid [0-9]+ fd [0-9]+ .*and [0-9]+ more"
untouched all "$pid"
on n1 netctl signal all KILL

full || exit 0
step "without a relay, a named pipe that is missing on the target blocks migration"
on n1 ssi-run --detach --name named sh -c 'exec 3<>/var/tmp/held/named; exec sleep 1000'
wait_for "the program is ready" 5 on n1 pgrep -x sleep
cannot migrate named n2
assert_match "$(cat "$TMP/err")" '/var/tmp/held/named: n2: .*is missing on the target node; create it: mkfifo /var/tmp/held/named'
on n1 netctl signal named KILL

step "zombie processes are not mistaken for processes that share resources"
on n1 ssi-run --detach --name ended sh -c 'sleep 0 & sleep 0 & exec sleep 1000'
ended() { [ "$(on n1 ps -e -o comm=,stat= | grep -c '^sleep .*Z')" = 2 ]; }
wait_for "both children are zombies" 5 ended
on n2 netctl migrate ended n2 --dry-run | has 'ended can be migrated to n2'
on n1 netctl signal ended KILL

step "processes that start and exit during the check do not block migration"
on n1 ssi-run --detach --name forks sh -c 'while :; do echo x | cat | cat >/dev/null; done'
wait_get n2 apps '.[] | select(.app == "forks").state' running
for ((i = 0; i < 20; i++)); do
	on n2 netctl migrate forks n2 --dry-run
done
on n1 netctl signal forks KILL

step "children that briefly share their parent's memory before exec do not block migration"
start starts starts
for n in n2 n1 n2; do
	on n1 netctl migrate starts $n --dry-run | has "starts can be migrated to $n"
	on n1 netctl migrate starts $n | has "migrated to $n"
done
on n2 netctl signal starts KILL

step "resource limits that would make CRIU fail block migration"
on n1 ssi-run --detach --name few sh -c 'ulimit -n 4; exec sleep 1000'
wait_for "the program has set its limit" 5 on n1 pgrep -x sleep
cannot migrate few n2
assert_match "$(cat "$TMP/err")" 'reached its open file limit.*raise its open file limit'
cannot checkpoint few /var/tmp/few -j
assert_eq "$(jq -c '[.kind, .transient]' "$TMP/err")" '["fd-limit",true]'
on n1 netctl signal few KILL
on n1 ssi-run --detach --name nobody --user nobody prlimit --nofile=77:88 sleep 1001
wait_for "the limits" 5 on n1 pgrep -fx 'sleep 1001'
on n2 netctl migrate nobody n2
on n2 cat "/proc/$(on n2 pgrep -fx 'sleep 1001')/limits" | has -E 'open files +77 +88 '
on n1 netctl signal nobody KILL

step "reserved but unused memory needs no space on the target, and poll() is not interrupted"
start same reserved poll
for n in n2 n1 n2; do
	on n1 netctl migrate same $n | has "migrated to $n"
	assert_eq "$(on n1 netctl logs same | xargs)" "held reserved held poll ready"
done
on n1 netctl signal same KILL

step "optional features that would block migration are disabled by default"
on n1 ssi-run --detach --name without held uring protocol=262 protocol=6
wait_for "the program is ready" 5 ready without
assert_eq "$(on n1 netctl logs without | cut -d: -f1 | xargs)" "no uring no protocol=262 held protocol=6 ready"
for n in n2 n1 n2; do
	on n1 netctl migrate without $n | has "migrated to $n"
	wait_get n1 apps '.[] | select(.app == "without") | "\(.node) \(.state)"' "$n running"
	assert_eq "$(on $n sed -n 's/^Seccomp_filters:\t*//p' "/proc/$(on $n pgrep -P "$(pid_of without)")/status")" 2 "filters on $n"
done
on n1 netctl signal without KILL

step "a target CPU with fewer features blocks migration"
on n2 sh -c 'sed "s/^\(flags.*\) sse2/\1/; s/^\(Features.*\) fp/\1/" /proc/cpuinfo >/run/cpuinfo && mount --bind /run/cpuinfo /proc/cpuinfo'
cannot migrate plain n2
assert_match "$(cat "$TMP/err")" 'n2: the target.s CPU lacks .*: (sse2|fp); .*'
untouched plain "$(pid_of plain)"
on n2 ssi-run --detach --name less sleep 1000
on n2 netctl migrate less n1 | has 'migrated to n1'
on n1 netctl migrate less n2 | has 'migrated to n2' # The program detected CPU features only once, on n2.
on n2 ssi-run --detach --name looks sh -c 'while sleep 0.2; do :; done'
on n2 netctl migrate looks n1 | has 'migrated to n1'
looked() { { on n1 netctl migrate looks n2 --dry-run 2>&1 || :; } | has 'CPU lacks'; }
wait_for "the application has executed a program on n1" 5 looked
on n2 umount /proc/cpuinfo
on n2 netctl migrate plain n2 | has 'migrated to n2'

step "a port pinned to the source node blocks migration"
on n1 netctl port add :7100 node n1 >/dev/null
on n1 ssi-run --detach --name pinned nc -lk 7100
wait_for "the program listens" 5 on client nc -z -w 5 $VIP 7100
cannot migrate pinned n2
assert_match "$(cat "$TMP/err")" 'port 7100, which is pinned to n1; run .netctl port del :7100.'
on n1 netctl port del :7100 >/dev/null
wait_get n1 'ports :7100' '.[0].app' pinned
on n1 netctl migrate pinned n2 | has 'migrated to n2'
on n1 netctl signal pinned KILL

step "ssi-run rejects systemd socket activation"
# shellcheck disable=SC2016
assert_fails 125 on n1 sh -c 'LISTEN_FDS=1 LISTEN_PID=$$ exec ssi-run --name unit sleep 1000' 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'socket activation.*disable'

step "a user with a different UID on the target blocks migration"
on n1 ssi-run --detach --name user --user daemon sleep 1000
on n2 sed -i 's/^daemon:x:[0-9]*:/daemon:x:4242:/' /etc/passwd
wait_get n2 apps '.[] | select(.app == "user").state' running
assert_fails 1 on n1 netctl migrate user n2 --dry-run >"$TMP/out" 2>"$TMP/err"
assert_match "$(cat "$TMP/out")" 'user daemon has UID 4242 on the target node, not 1'
on n1 netctl signal user KILL

step "each blocker is also reported on its own"
i=0
while IFS=';' read -r kind expected words <&3; do
	if grep -q "^no $kind:" "$TMP/held"; then continue; fi
	i=$((i + 1))
	start alone$i "$kind"
	pid=$(pid_of alone$i)
	cannot migrate alone$i n2
	assert_match "$(cat "$TMP/err")" "$words"
	untouched alone$i "$pid"
	on n1 netctl signal alone$i KILL
done 3<"$TMP/kinds"
