#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Tests listen() and bind() calls that block until the cluster has decided the port claim: races between
# nodes, a stopped or crashed netd, signals and the freezer.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
share=$VMDIR/share
cp "$TEST_O/bin/listen-try" "$share/"
at_exit "rm -f '$share/listen-try'"
at_exit 'tail -n 40 "$TMP"/*'

# try NODE NAME OPTION... PORT [COUNT]: runs listen-try under ssi-run, with its output in $TMP/NAME.
try()
{
	local node=$1 name=$2
	shift 2
	on "$node" ssi-run --calls all --name "$name" -- /share/listen-try "$@" >"$TMP/$name" 2>&1 </dev/null &
}
said() { grep -c " $2" "$TMP/$1" || :; }
has_said() { [ "$(said "$1" "$3")" = "$2" ]; }
tried() { [ "$(grep -c '^[0-9]* [a-zE]' "$TMP/$1")" = "$2" ]; }
over() { has -e '^lost' "$TMP/$1"; }
later_ms() { echo $((${EPOCHREALTIME//[!0-9]/} / 1000 + $1 * ${SLOW:-1})); }
scope() { on "$1" sh -c "cat /sys/fs/cgroup/ssi.slice/ssi-$2.scope/$3"; }
pid_of() { on "$1" pgrep -x listen-try; }

step "listen() is synchronous on all nodes"
cluster_vip
on n1 netctl set lease_ms 60000
for ((i = 1; i <= ${NODES:-3}; i++)); do
	node=n$i
	wait_get $node status '.[0].datapath.listen' synchronous 20
done
assert_fails 1 on n1 rmmod ssi_core

# Enable the module's tracepoint for port claims, with a buffer large enough for the whole test.
on n1 sh -c 'cd /sys/kernel/tracing 2>/dev/null && { [ -e trace ] || mount -t tracefs tracefs .; } && cd /sys/kernel/tracing &&
	echo 4096 >buffer_size_kb && echo 1 >events/ssi_core/ssi_claim/enable' || fail "no tracefs"
traced() { on n1 grep -c "ssi_claim: .*reason=$1\$" /sys/kernel/tracing/trace || :; }

# Two programs compete for the same ports. For each port, one wins and the other gets an error from listen()
# or bind(). No socket may be closed by netd afterwards.
race()
{
	local what=$1 count=$2 start name port
	shift 2
	start=$(later_ms 8000)
	for name in one two; do
		try "$([ $name = one ] && echo n1 || echo n2)" $name "$@" -t "$start" -g $((60 * ${SLOW:-1})) -l 2 7000 "$count"
	done
	for name in one two; do
		wait_for "$name has tried all ports" 60 tried $name "$count"
		wait_for "$name exits" 30 over $name
	done
	wait
	for ((port = 7000; port < 7000 + count; port++)); do
		assert_eq "$(cat "$TMP"/{one,two} | grep "^$port " | cut -d' ' -f2 | sort | tr '\n' ' ')" "EADDRINUSE ok " \
			"$what: port $port"
	done
	assert_eq "$(cat "$TMP"/{one,two} | grep -c '^lost 0$')" 2 "programs that lost no socket"
	echo "$what: n1 won $(grep -c ' ok ' "$TMP/one") of $count"
}

step "two nodes claim the same 50 ports at the same time"
race listen 50
step "the same race with io_uring and dual-stack sockets"
race io_uring 10 -i -6
step "the same race with UDP"
race udp 10 -u
for node in n1 n2; do
	on $node journalctl -u netd | lacks 'closing the socket of' || fail "netd on $node closed an application's socket"
done

step "measure the latency of listen()"
try n1 one 7100 10
wait_for "ten listen() calls" 30 tried one 10
wait
on n1 /share/listen-try 7200 10 >"$TMP/plain"
median() { sort -n -k3 "$TMP/$1" | awk '/ ok /{ t[n++] = $3 } END { print t[int(n / 2)] }'; }
echo "listen(): $(median one) us with the cluster's answer, $(median plain) us without"

silent() { on n1 systemctl kill -s STOP --kill-whom=main netd; }
awake() { on n1 systemctl kill -s CONT --kill-whom=main netd; }
# begin NAME ANSWER-MS: stops netd on n1 with SIGSTOP and makes a program there block in listen().
begin()
{
	on n1 netctl set answer_ms "$2"
	try n1 "$1" -s -l 60 7300
	wait_for "$1 has started" 20 has_said "$1" 0 never
	wait_for "$1 is ready" 20 grep -q ready "$TMP/$1"
	wait_for "the kernel has the new timeout" 20 limit_known "$2"
	silent
	on n1 pkill -USR1 -x listen-try
	wait_for "$1 waits" 20 waits_or_waited "$1"
}
limit_known() { on n1 journalctl -u netd | grep 'ms for the port claim' | tail -n 1 | has "up to $1 ms"; }
# With a short timeout, the call may already have returned when this check runs.
waits_or_waited() { waiting || has_said "$1" 1 EAGAIN; }
waiting() { on n1 sh -c 'grep -q ssi_core /proc/$(pgrep -x listen-try)/stack' 2>/dev/null; }

step "netd does not respond: listen() times out with EAGAIN and the kernel logs it"
begin silent 1500
wait_for "listen() returns EAGAIN" 30 has_said silent 1 EAGAIN
on n1 dmesg | has 'netd did not answer'
on n1 pkill -TERM -x listen-try
awake
wait

step "a signal interrupts the wait"
begin signal 60000
on n1 pkill -INT -x listen-try
program_has_exited() { ! pid_of n1 >/dev/null; }
wait_for "the program exits" 10 program_has_exited
awake
wait

step "the cgroup freezer interrupts the wait, and the call is retried after the thaw"
begin frozen 60000
on n1 sh -c 'echo 1 >/sys/fs/cgroup/ssi.slice/ssi-frozen.scope/cgroup.freeze'
frozen() { scope n1 frozen cgroup.events | has 'frozen 1'; }
wait_for "the program is frozen" 10 frozen
on n1 sh -c 'echo 0 >/sys/fs/cgroup/ssi.slice/ssi-frozen.scope/cgroup.freeze'
wait_for "the program blocks again" 10 waiting
awake
wait_for "listen() succeeds" 20 has_said frozen 1 ok
wait_get n1 'ports :7300' '.[0].app' frozen
on n1 pkill -TERM -x listen-try
wait

step "the suspend (cgroup v1) freezer does not freeze a task inside the call, where it could block others"
on n1 sh -c 'mkdir -p /run/freezer && mount -t cgroup -o freezer freezer /run/freezer && mkdir /run/freezer/t'
begin suspended 60000
on n1 sh -c 'pgrep -x listen-try >/run/freezer/t/cgroup.procs; echo FROZEN >/run/freezer/t/freezer.state'
suspended() { [ "$(on n1 cat /run/freezer/t/freezer.state)" = FROZEN ]; }
wait_for "the program is frozen" 10 suspended
waiting && fail "the program was frozen inside listen()"
on n1 sh -c 'echo THAWED >/run/freezer/t/freezer.state'
wait_for "the program blocks again" 10 waiting
awake
wait_for "listen() succeeds" 20 has_said suspended 1 ok
on n1 pkill -TERM -x listen-try
wait

step "netd is killed while a program waits: the restarted netd answers"
begin died 60000
on n1 systemctl kill -s KILL --kill-whom=main netd
wait_for "listen() succeeds" 30 has_said died 1 ok
wait_get n1 'ports :7300' '.[0].app' died
on n1 pkill -TERM -x listen-try
wait

step "the kernel traced each claim with its reason"
for reason in ASKED GRANTED IN_USE TIME_OUT INTERRUPTED ASKED_AGAIN; do
	n=$(traced $reason)
	[ "$n" -gt 0 ] || fail "no claim was traced as $reason"
	echo "$reason: $n"
done
on n1 grep -m 1 -o 'ssi_claim: .*' /sys/kernel/tracing/trace | has -E 'id=[0-9]+ \[.*\]:7[0-9]+ proto=6 pid=[0-9]+ cookie=[0-9]+ reason=ASKED'
on n1 sh -c 'echo 0 >/sys/kernel/tracing/events/ssi_core/ssi_claim/enable'

step "a migrated server restores its listener without blocking"
redis n1
wait_for "redis has claimed its port" 20 owner_is n1 n1
on n1 netctl migrate redis-server "n${NODES:-3}"
wait_for "redis answers" 20 answers

step "without the module, port claims are asynchronous"
on n1 systemctl stop netd
on n1 netd --unload-core
on n1 test ! -e /sys/module/ssi_core
on n1 sh -c 'mkdir -p /etc/modprobe.d; echo "install ssi_core /bin/false" >/etc/modprobe.d/none.conf'
on n1 systemctl start netd
wait_get n1 status '.[0].datapath.listen' asynchronous 20
