#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Signals, time limits, back pressure, terminals, restarts of netd, refusals and a node that is cut off.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up
cluster_form
exec_begin

step "the command inherits nothing from netd"
run 0 on n1 env SECRET=1 ssi-rsh n2 'echo $PWD ${SECRET-} $(cat /proc/self/oom_score_adj) $(chrt -p $$ | grep -o "SCHED_.*")
	grep -c netd /proc/self/cgroup; grep ^SigIgn /proc/self/status | tail -c 8; ls /proc/self/fd'
assert_eq "$(xargs <<<"$out")" "/root 0 SCHED_OTHER 0 0000000 0 1 2 3"

step "time limits, also for a command that ignores SIGTERM and leaves a daemon behind"
run 1 on n1 netctl exec n2,n3 -j --timeout 2s -- sh -c '[ $NETSSI_NODE = n2 ] || { trap "" TERM; setsid tail -f /dev/null & }; exec sleep 1000'
assert_eq "$(jq -r '.[] | .state, .status' <<<"$out" | xargs)" "timed-out 143 timed-out 137"

step "Ctrl-C is forwarded even if the input is blocked, and a second one stops waiting"
start n1 sh -c 'exec env --default-signal=INT netctl exec n2,n3 -- sh -c "$0" </dev/zero' '[ $NETSSI_NODE = n2 ] || trap "" INT; '"$HOLD"'; touch /share/n2.ended'
started n2
started n3
on n1 pkill -INT -x netctl
wait_for "the command ends on n2" 10 process_is_gone n2 -x ssi-rsh
on n1 pkill -INT -x netctl
finish 130
assert_match "$err" 'n2: killed by signal 2.*n3: unknown: interrupted'
touch "$SHARE/go"
wait_for "the command on n3 finishes without its client" 10 test -e "$SHARE/n2.ended"
reset_hold

step "a closed output ends the commands, as in a local pipeline"
on n1 sh -c 'netctl exec all -- yes 2>/dev/null | head -n 1; ssi-rsh n2 yes | head -n 1'
assert process_is_gone n2 -x yes
run 255 on n1 sh -c 'ssi-rsh n2 echo lost >/dev/full'

step "a reader that pauses loses nothing, and does not block the other direction"
head -c 30000000 /dev/urandom >"$SHARE/data"
on n1 sh -c 'ssi-rsh n2 "cat /share/data & cat >/tmp/copy; touch /share/go" </share/data |
	{ until [ -e /share/go ]; do sleep 0.1; done; sleep 17; cmp - /share/data; }'
on n2 cmp /tmp/copy /share/data
reset_hold

step "control characters reach pipes, but not terminals; JSON stays valid and bounded"
assert_eq "$(on n1 netctl exec n2 --no-input -- printf 'a\033[2Jb\rn3: c')" $'n2: a\e[2Jb\rn3: c'
for option in '' --group; do
	run 0 on n1 python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' netctl exec n2 $option -- printf 'a\033[2Jb\0\302\233\rn3: c'
	assert_match "$out" 'a\\x1b\[2Jb\\x00\\u009b n3: c'
done
run 0 on n1 netctl exec n2 -j -- sh -c 'printf "\303\244\377\n"; head -c 5000000 /dev/zero >&2'
assert_eq "$(jq -c '.[0] | [.stdout, (.stderr | length), .truncated]' <<<"$out")" '["ä?\n",4194304,true]'

step "a command and its output survive restarts of netd on both nodes"
start n1 netctl exec n1,n2 --group -- sh -c "$HOLD; echo survived; exit 3"
started n1
started n2
for node in n1 n2; do
	cluster netd $node stop
	cluster netd $node start
done
touch "$SHARE/go"
finish 1
assert_eq "$out $err" $'==> n1,n2 <==\nsurvived netctl: n1,n2: exit status 3'
reset_hold

step "other users are refused"
for groups in netssi 65534; do
	as=(setpriv --reuid 65534 --regid "$groups" --clear-groups)
	run 1 on n1 "${as[@]}" netctl exec all -- touch /share/forbidden
	run 1 on n1 "${as[@]}" netctl push all /etc/hostname /share/forbidden
	run 255 on n1 "${as[@]}" ssi-rsh n2 touch /share/forbidden
	assert_match "$err" 'as root'
done
run 255 on n1 ssi-rsh nobody@n2 touch /share/forbidden
assert test ! -e "$SHARE/forbidden"

step "bad input"
run 1 on n1 netctl exec n1,n9 -- true
run 2 on n1 netctl exec n1,,n2 -- true
run 2 on n1 netctl exec all --
run 2 on n1 netctl exec all --reboot -- true
run 1 on n1 netctl push all /missing /tmp
run 1 on n1 netctl get n2 /missing /tmp
run 255 on n1 ssi-rsh n9 true
run 255 on n1 ssi-rsh n2
assert_eq "$(on n1 netctl --complete exec n1,n | xargs)" "n1,n1 n1,n2 n1,n3"

step "exec = no"
on n3 sh -c 'echo "exec = no" >>/etc/netssi/netd.conf'
cluster netd n3 stop
cluster netd n3 start
wait_for "n3 can send commands" 20 on n3 ssi-rsh -n n1 true
run 1 on n3 netctl exec all -- true
assert_eq "$err" "netctl: n3: not started: the node's netd.conf has exec = no"
run 1 on n1 netctl push n3 /etc/hostname /tmp/x
assert_match "$err" 'not started.*exec = no'

step "a node that is cut off in the middle"
start n1 netctl exec n1,n2 -j -- sh -c "$HOLD; seq 100000; touch /share/\$NETSSI_NODE.finished"
started n1
started n2
cluster cut n2
touch "$SHARE/go"
finish 1
assert_eq "$(jq -r '.[] | .state, .status' <<<"$out" | xargs)" "exited 0 unknown null"
wait_for "the command finishes on n2" 10 test -e "$SHARE/n2.finished"
run 1 on n1 netctl exec n2 -- true
assert_match "$err" 'n2: not started'

step "a node without a quorum can still run commands"
wait_get n2 status '.[0].quorum' false 20
run 0 on n2 netctl exec n2 -- true
run 3 on n2 netctl exec n2 --rolling -- true
