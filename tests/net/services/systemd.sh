#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 400
# Under systemd, a service gets systemd's limits with more open files and waits for the mounts, and no process of it escapes the fence.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/systemd.sh"
systemd_up 3
cluster_form
on n1 netctl set lease_ms 4000
share=$NETDIR/share
unit() { on n1 sh -c "cat >/etc/systemd/system/$1; systemctl daemon-reload"; }

step "nothing of netd's process leaks into a service"
describe='grep -v "open files" /proc/self/limits; cat /proc/self/oom_score_adj; nice; ionice; umask'
on n1 sh -c 'renice -n 5 -p $0; ionice -c 3 -p $0' "$(on n1 pgrep -x netd)"
echo "$describe" >"$share/describe"
unit plain.service <<<$'[Service]\nType=oneshot\nExecStart=sh /share/describe\nStandardOutput=file:/share/of-unit'
on n1 systemctl start plain
on n1 netctl service add plain --nodes n1 --health 'test -e /share/described' -- sh -c 'sh /share/describe >/share/of-service; touch /share/described; exec sleep 1d'
diff "$share"/of-{unit,service}
read -r soft hard < <(on n1 prlimit --nofile --noheadings -o SOFT,HARD --pid "$(get n1 'apps plain' '.[0].pid')")
assert_eq "$soft" $((hard < 65536 ? hard : 65536)) "the limit of open files"
on n1 netctl service del plain

step "after a boot, a service starts only when the remote file systems are mounted"
unit storage.service <<'END'
[Unit]
Before=remote-fs.target
Wants=remote-fs.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'until test -e /share/online; do sleep 0.1; done; mount -t tmpfs storage /mnt'
[Install]
WantedBy=multi-user.target
END
on n1 systemctl -q enable storage
on n2 netctl service add user --nodes n1 --stopped -- sh -c 'mountpoint /mnt >/share/seen; exec sleep 1d'
cluster kill n1
cluster start n1
on n2 netctl service start user --no-wait
wait_for "the start" 30 on n1 pgrep -f 'ssi-run --service user'
on n2 netctl service add other --nodes n2 -- sleep 1d # this lasts longer than a start that does not wait
assert test ! -e "$share/seen"
touch "$share/online"
wait_for "the program" 10 grep -qs 'is a mountpoint' "$share/seen"
wait_get n1 status '.[0].state' up 20

step "a process that systemd moves to another scope returns to its application"
on n1 netctl service add writer --node n1 -- sh -c 'trap "echo \$(cat /etc/nodename) saves >>/share/journal; exit" TERM
	while :; do readlink /etc/nodename >>/share/journal; sleep 0.1; done'
writer=$(on n1 pgrep -of '^sh -c trap')
is_inside() { on n1 grep -q ssi-writer.scope "/proc/$writer/cgroup"; }
move_out() { on n1 sh -ec 'mkdir -p /sys/fs/cgroup/session; echo $0 >/sys/fs/cgroup/session/cgroup.procs' "$writer"; }
move_out
wait_for "the return of the process" 2 is_inside

step "the fence also holds for a process that has left while netd was hung, and against a thaw and a reboot"
on n1 pkill -STOP -x netd
move_out
wait_for "another node takes over" 30 grep -qs 'n[23]' "$share/journal"
assert is_inside
assert_fails 2 on n1 sh -c 'echo 0 >/sys/fs/cgroup/ssi.slice/cgroup.freeze'
cluster cut n1
on n1 pkill -CONT -x netd
on n1 systemctl reboot || :
is_off() { cluster status | has 'n1 off'; }
wait_for "n1 is off" 40 is_off
assert_empty sed -n '/n[23]/,${/n1/p}' "$share/journal"
