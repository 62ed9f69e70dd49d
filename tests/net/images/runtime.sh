#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verify what a container runtime provides: PID 1 and its signals, the output, /dev, /etc, the cgroup, mounts,
# volumes and the image's health check. podman.sh compares these with podman.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox nginx
root_begin "$SHARE/root" /usr/bin/setpriv
install -d -o 999 -g 999 "$SHARE/root/state"
head -c 1M /dev/zero | install -m 4755 /dev/stdin "$SHARE/root/state/setuid"
mknod "$SHARE/root/state/device" c 1 5
cc -static -o "$SHARE/root/bin/waiter" -xc - <<'END'
#include <signal.h>
#include <stdio.h>
int main(void)
{
	sigset_t term;
	int sig;

	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, NULL);
	fputs("ready\n", stderr);
	sigwait(&term, &sig);
	return 7;
}
END
root_pack "$SHARE/root" "$SHARE/layout:tools"
run() { on n1 ssi-run --name app --image "$IMAGES:$1" "${@:2}" </dev/null; }
start()
{
	run "$1" --detach "${@:2}"
	wait_for "the start" 10 logged app ready
}

step "the program is PID 1, unless --init is given"
assert_eq "$(run busybox sh -c 'echo $$ $PPID')" "1 0"
assert_eq "$(run busybox --init sh -c 'echo $$ $PPID')" "3 2"

step "a signal ends a program without a handler, and reaches one that waits for it"
ends_with()
{
	local status=$1 signal=$2
	: >"$TMP/out"
	on n1 sh -c 'ssi-run "$@"; exit $?' - --name app --image $IMAGES:tools "${@:3}" </dev/null >"$TMP/out" 2>&1 &
	wait_for "the start" 20 grep -q '^ready' "$TMP/out"
	migrate app n2
	stop app "$signal"
	assert_fails "$status" wait $!
}
ends_with 143 TERM sh -c 'echo ready; exec sleep 1d'
ends_with 129 HUP sh -c 'echo ready; exec sleep 1d'
ends_with 7 TERM waiter

step "a program that waits for the signal gets it while a tracer is attached"
: >"$TMP/out"
on n1 sh -c 'ssi-run "$@"; exit $?' - --name app --image $IMAGES:tools waiter </dev/null >"$TMP/out" 2>&1 &
supervisor=$!
wait_for "the start" 20 grep -q '^ready' "$TMP/out"
on n1 strace -o /dev/null -p "$(on n1 pgrep -x waiter)" 2>"$TMP/tracer" &
wait_for "the tracer" 20 grep -q attached "$TMP/tracer"
stop app TERM
assert_fails 7 wait $supervisor

step "output, orphans and the program's files in /dev and /etc survive migrations and a checkpoint"
start tools sh -c 'trap "/usr/bin/setpriv --reuid 5 --regid 5 --clear-groups sh -c \"echo other user on \\\$(hostname) >/dev/stdout\"" USR1
	sleep 1d & exec 7</proc/$!/stat; kill -KILL $!; wait
	setsid sh -c "sleep 2d &"; sleep 3d 3</proc/1/status 4>/proc/1/fd/1 5</sys/fs/cgroup/cgroup.max.depth &
	echo 192.0.2.8 own >>/etc/hosts; mkfifo /dev/queue; exec 6<>/dev/queue; syslogd -O /log; echo ready; while :; do wait; done'
wait_for "syslogd" 10 inside app test -S /dev/log
for node in n2 n1 n2; do
	migrate app $node
done
on n2 netctl checkpoint app /share/checkpoint
on n1 netctl restore /share/checkpoint
on n1 netctl signal app USR1
wait_for "the other user's output" 10 logged app 'other user on n1'
migrate app n2
inside app sh -exc 'echo through PID 1 >/proc/1/fd/1; logger through syslogd; grep -q own /etc/hosts; test -p /dev/queue'
wait_for "the output" 10 logged app 'through PID 1'
wait_for "the message" 10 inside app grep -q 'through syslogd' /log
assert_eq "$(inside app cat /etc/hostname)" n1
assert_eq "$(inside app ps -o ppid,args | awk '$3 == "2d" { print $1 }')" 1 "the parent of the orphan"

step "the cgroup and its limits are visible, but read-only"
assert_eq "$(inside app grep ^0:: /proc/1/cgroup)" 0::/
on n2 sh -c 'echo 5 >"$(findmnt -nt cgroup2 -o TARGET | head -n 1)/ssi.slice/ssi-app.scope/cgroup.max.depth"'
assert_eq "$(inside app cat /sys/fs/cgroup/cgroup.max.depth)" 5
assert_fails 1 inside app mkdir /sys/fs/cgroup/child
on n1 netctl freeze app
on n1 netctl thaw app
stop app

step "the connections of several processes take the fast path"
run nginx --detach "${AS_SERVER[@]}"
wait_for "nginx" 20 on client curl -sm 2 "http://$VIP/"
on client python3 -c 'import os, socket, sys, time
def ask(s):
    s.sendall(b"HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
    assert b" 200 " in s.recv(1000)
clients = [socket.create_connection((sys.argv[1], 80), 30) for _ in range(60)]
for step in "first", "second":
    list(map(ask, clients))
    print(step, flush=True)
    while not os.path.exists("/share/" + step):
        time.sleep(0.05)
list(map(ask, clients))' $VIP >"$TMP/clients" &
for step in first:n2 second:n1; do
	wait_for "the ${step%:*} requests" 30 grep -q "${step%:*}" "$TMP/clients"
	migrate app "${step#*:}" | jq -e '.fast_sockets > 50'
	touch "$SHARE/${step%:*}"
done
assert wait $!
stop app

step "--mount follows the system's symlinks, and includes the file systems below its path"
on n1 sh -ec 'mkdir -p /usr/share/zones/real /srv/outer/inner; echo zone >/usr/share/zones/real/file; ln -s real /usr/share/zones/link
	ln -sf ../usr/share/zones/link/file /etc/localtime; mount -t tmpfs inner /srv/outer/inner'
assert_eq "$(run busybox --mount /etc/localtime:/etc/localtime:ro cat /etc/localtime)" zone
run busybox --mount /srv/outer:/mnt touch /mnt/inner/written
assert on n1 test -e /srv/outer/inner/written
assert_fails 1 run busybox --mount /srv/outer:/mnt:ro rm /mnt/inner/written

step "an empty volume gets the image's owner and harmless files, or stays empty"
on n1 sh -ec 'cd /srv; mkdir new unknown used small; touch used/file; mount -t tmpfs -o size=64k small small; mkdir small/full'
run tools --user server --data /srv/new:/state --data /srv/unknown:/absent touch /state/own /absent/own
assert_eq "$(on n1 sh -c 'cd /srv/new; stat -c "%n %u %a" . *' | xargs)" ". 999 755 own 999 644 setuid 0 755"
assert_match "$(run tools --user server --data /srv/used:/state true 2>&1)" "cannot write to /srv/used; run: chown -R 999:999"
assert_eq "$(on n1 ls /srv/used)" file
assert_fails 125 run tools --data /srv/small/full:/state true 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "cannot copy the image's /state .*No space left"
assert_empty on n1 ls -A /srv/small/full

step "--health-from-image uses the HEALTHCHECK, which needs no shell"
root_begin "$SHARE/root"
rm "$SHARE/root/bin/sh"
mkdir "$TMP/archive"
tar -C "$SHARE/root" -cf "$TMP/archive/layer.tar" .
jq -n --arg id "sha256:$(sha256sum <"$TMP/archive/layer.tar" | cut -c-64)" '{architecture: "riscv64", os: "linux", rootfs: {type: "layers", diff_ids: [$id]},
	config: {Cmd: ["sleep", "1d"], Healthcheck: {Test: ["CMD", "ls", "/is healthy"], Interval: 200000000, Retries: 1000}}}' >"$TMP/archive/config.json"
echo '[{"Config": "config.json", "Layers": ["layer.tar"]}]' >"$TMP/archive/manifest.json"
tar -C "$TMP/archive" -cf "$SHARE/checked.tar" config.json layer.tar manifest.json
health_is() { wait_get n1 "apps checked" '.[0].health' "$1" 20; }
on n1 ssi-run --detach --image docker-archive:/share/checked.tar --health-from-image 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "is for the architecture riscv64, but this node is"
health_is failing
migrate checked n2
inside checked touch '/is healthy'
health_is ok
stop checked
assert run busybox --health-from-image true
wait_for "nothing is left" 20 nothing_left n1 n2
