#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify the options that start, reload and stop a program, also after a migration, and that a unit takes control of
# its migrated application again.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
NODES=2
cluster_up
cluster_vip
long_lease
tmpdir

logged() { on n1 netctl logs "$1" | has -x -- "$2"; }
refuses()
{
	local status=$1 pattern=$2 said rc=0
	shift 2
	said=$(on n1 ssi-run "$@" 2>&1) || rc=$?
	assert_eq "$rc" "$status" "the status of ssi-run $*: $said"
	assert_match "$said" "$pattern"
}

step "process attributes"
assert_eq "$(on n1 ssi-run --user nobody:daemon --groups adm --umask 027 --nice 3 --oom-score-adj 7 --ulimit nofile=100:200 \
	--capabilities net_bind_service --no-new-privileges --env A=b --workdir /run/made --directory /run/made:750 \
	--pre '+id -u' --pre 'id -u' sh -c 'echo $(id -G; umask; nice; cat /proc/self/oom_score_adj; ulimit -Sn; ulimit -Hn
		grep -e CapAmb -e NoNew /proc/self/status; echo $A; stat -c "%a %U" .; pwd; env | grep SSI_INIT)' | xargs)" \
	"0 65534 1 4 0027 3 7 100 200 CapAmb: 0000000000000400 NoNewPrivs: 1 b 750 nobody /run/made"

step "a runtime directory stays until the last application that uses it on the node has exited"
on n1 ssi-run --detach --name inner --runtime-directory /run/common/inner sleep 1000
for app in first second third; do
	on n1 ssi-run --detach --name $app --runtime-directory /run/common --pre "touch /run/common/$app" sleep 1000
done
assert on n1 test -d /run/common/inner
on n1 netctl signal inner TERM
wait_for "the exit" 5 app_is_gone inner
on n1 netctl migrate third n2
on n1 netctl signal second TERM
wait_for "the exit" 5 app_is_gone second
assert on n1 test -e /run/common/first
on n1 netctl signal first TERM
wait_for "the removal" 5 on n1 test ! -e /run/common
on n1 netctl signal third TERM
wait_for "the removal" 5 on n2 test ! -e /run/common

step "bad options and failed starts"
refuses 125 'use a size of at least 1M' --memory-max 512 true
refuses 125 'requires --type forking' --pid-file /run/a true
refuses 125 "unknown group 'none'" --groups none true
refuses 3 'pre exited with status 3' --pre 'exit 3' true
refuses 125 'post exited with status 4: why' --detach --name post --post 'echo why; exit 4' sleep 1000
refuses 125 'not ready in time' --detach --name late --type notify --start-timeout 100ms sleep 1000
refuses 125 'exited before it was ready' --detach --name none --type forking --pid-file /run/none.pid true
has -w memory /proc/"$(cat "$NETDIR/holder")"/root/sys/fs/cgroup/cgroup.controllers ||
	refuses 125 'cannot enforce --memory-max' --memory-max 1G true

step "as in systemd, a reload command that outlasts the program decides the result"
for mode in mixed control-group; do
	on n1 ssi-run --detach --name $mode --kill-mode $mode --reload 'kill $MAINPID; tail --pid $MAINPID -f /dev/null' \
		--reload "touch /run/$mode" sleep 1000
	on n1 supervisor-call $mode reload
	on n1 test -e /run/$mode
	wait_for "the exit" 5 app_is_gone $mode
done
on n1 ssi-run --detach --name hung --stop-timeout 1s --reload 'kill $MAINPID; sleep 1000' sleep 1000
assert_fails 1 on n1 timeout 20 supervisor-call hung reload
wait_for "the exit" 5 app_is_gone hung

# exit_unnoticed COMMAND: while the supervisor is stopped, the reader of race.fifo exits, and COMMAND ends another process.
exit_unnoticed()
{
	on n1 timeout 20 sh -ec 'exec 3>/run/race.fifo; init=$(pgrep -ox ssi-run-init); supervisor=$(ps -o ppid= $init)
		children=$(pgrep -cP $init)
		await_exits() { until [ "$(pgrep -cP $init)" = $((children - $1)) ]; do sleep 0.02; done; }
		kill -STOP $supervisor; exec 3>&-; await_exits 1
		eval "$1"; await_exits 2; kill -CONT $supervisor' - "$1"
}

step "the next command also runs if the supervisor has not yet noticed the exit"
on n1 mkfifo /run/race.fifo
on n1 ssi-run --detach --name race --reload 'cat /run/race.fifo' --reload 'touch /run/race' sleep 1001
on n1 supervisor-call race reload &
reload=$!
exit_unnoticed 'pkill -fx "sleep 1001"'
wait $reload
on n1 test -e /run/race

step "a command does not get the exit status of an earlier process whose exit is still unread"
on n1 mkfifo /run/session.fifo
wait_for "the exit" 5 on n1 sh -c '! pgrep -x ssi-run-init'
on n1 ssi-run --detach --name reuse --reload 'cat /run/race.fifo' --reload 'exit 7' sleep 1002
on n1 netctl enter reuse cat /run/session.fifo </dev/null &
wait_for "the session" 10 on n1 pgrep -fx 'cat /run/session.fifo'
on n1 supervisor-call reuse reload >"$TMP/reuse" 2>&1 &
reload=$!
exit_unnoticed ': >/run/session.fifo'
wait $reload || :
assert has 'exited with status 7' "$TMP/reuse"
on n1 netctl signal reuse KILL

step "the stop commands finish after the exit"
on n1 ssi-run --detach --name stops --stop 'kill $MAINPID; tail -s 0.2 --pid $MAINPID -f /dev/null' \
	--stop 'setsid -w sleep 0.3' --stop 'touch /run/stops; sleep 1000' --stop-timeout infinity sleep 1000
on n1 netctl signal stops TERM
wait_for "the last command" 5 on n1 test -e /run/stops
on n1 netctl signal stops KILL
wait_for "the exit" 5 app_is_gone stops

step "a signal arrives before ssi-init has created the program's process"
on n2 sh -c 'cd /usr/local/libexec/netssi && mv ssi-init kept && printf "#!/bin/bash\nread -r <>/run/never\n" >ssi-init &&
	chmod +x ssi-init && mkfifo /run/never'
for signal in KILL TERM; do
	on n2 ssi-run --detach --name "early-$signal" sleep 1000
	on n2 netctl signal "early-$signal" $signal
	wait_for "the exit after $signal" 5 app_is_gone "early-$signal"
done
on n2 sh -c 'cd /usr/local/libexec/netssi && mv kept ssi-init'

step "SIGSTOP before a forking daemon is known stops the daemon"
touch "$TMP/late"
on n2 ssi-run --name late --type forking --pid-file /run/late.pid -- \
	sh -c 'echo forks; read -r _ <>/run/never; sleep 1000 & echo $! >/run/late.pid' >"$TMP/late" 2>&1 &
wait_for "the first process" 5 has forks "$TMP/late"
on n2 netctl signal late STOP
on n2 sh -c 'echo >/run/never'
wait_for "the stop" 5 on n2 pgrep -r T -x sleep
on n2 netctl signal late KILL

step "a forking daemon is reloaded and stopped after a migration"
# ssi-init migrates with a daemon, and differs between nodes during an upgrade.
on n2 sh -c 'cd /usr/local/libexec/netssi && { cat ssi-init; echo; } >new && chmod +x new && mv new ssi-init'
cat >"$NETDIR/share/daemon" <<'END'
trap 'echo "signal in $$"' USR1
trap 'echo "ignores the stop signal"' USR2
echo $$ >/run/daemon/pid
while :; do sleep 1000 & wait; done
END
on n1 ssi-run --detach --name daemon --type forking --directory /run/daemon --pid-file /run/daemon/pid \
	--post 'echo "main is $MAINPID"' --reload '[ ! -e /run/wrong ] || { echo wrong file; exit 1; }' --reload-signal USR1 \
	--stop 'echo "stops $MAINPID"; cp /run/daemon/pid /share/stopped' --stop-signal USR2 --stop-timeout 1s -- setsid -f sh /share/daemon
pid=$(on n1 cat /run/daemon/pid)
on n1 netctl migrate daemon n2
on n2 supervisor-call daemon reload
wait_for "the reload" 5 logged daemon "signal in $pid"
on n2 touch /run/wrong
assert_match "$(on n2 supervisor-call daemon reload 2>&1 || :)" 'reload exited with status 1: wrong file'
on n1 netctl signal daemon TERM
wait_for "the daemon is killed" 5 app_is_gone daemon
assert logged daemon "ssi-run: --stop: stops $pid"
assert logged daemon 'ssi-run: daemon was killed by signal 9 (Killed)'

step "a program that is migrated before it is ready gets its --post on the new node"
touch "$TMP/slow" "$TMP/unit" "$NETDIR/share/post"
on n1 ssi-run --name slow --type notify --start-timeout infinity --post 'cat /etc/nodename >/share/post' -- \
	sh -c 'trap "systemd-notify --no-block --ready" USR1; echo waits; sleep 1000 & while :; do wait; done' >"$TMP/slow" 2>&1 &
wait_for "the start" 5 has waits "$TMP/slow"
on n1 netctl migrate slow n2
on n1 netctl signal slow USR1
wait_for "--post" 5 has n2 "$NETDIR/share/post"
on n1 netctl signal slow KILL

step "a unit takes control of its application again"
echo 'trap "echo on \$(cat /etc/nodename)" USR1; trap "exit 7" TERM; echo begins; sleep 1000 & while :; do wait; done' >"$NETDIR/share/own"
start_unit()
{
	on n1 sh -c 'echo $$ >/run/unit.pid; INVOCATION_ID=1 exec ssi-run --name own sh /share/own' >"$TMP/unit" 2>&1 </dev/null &
	unit=$!
	wait_for "'$1'" 10 has "$1" "$TMP/unit"
}
signal_unit() { on n1 sh -c "kill -$1 \$(cat /run/unit.pid)"; }
kill_unit()
{
	signal_unit KILL
	wait $unit || :
	: >"$TMP/unit"
}
answers_from() { signal_unit USR1 && wait_for "output from $1" 10 has "^on $1" "$TMP/unit"; }
start_unit begins
on n1 netctl migrate own n2
kill_unit
refuses 124 'already running' --name own sh /share/own
assert_fails 124 on n1 env INVOCATION_ID=1 ssi-run --name own sh /share/other
start_unit 'already running on n2; this unit controls it again'
answers_from n2

step "also if the application has returned meanwhile, and when it leaves again"
kill_unit
on n1 netctl migrate own n1
start_unit 'already running on n1; this unit controls it again'
answers_from n1
on n1 netctl migrate own n2
answers_from n2
on n1 netctl migrate own n1
signal_unit TERM
assert_fails 7 wait $unit
