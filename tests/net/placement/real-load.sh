#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# alone
# Verifies placement and balancing under real load, and that a new leader does not repeat a migration. With
# MEASURE=1 on an idle machine, it uses the default settings and prints the reaction time, and the CPU time
# before and after the migration, for `make bench SUITE=balance`.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
need stress-ng taskset
mapfile -t cpus < <(python3 -c 'import os; print(*sorted(os.sched_getaffinity(0)), sep="\n")')
[ ${#cpus[@]} -ge 2 ] || skip "two CPUs"
cluster_up
cluster_vip
tmpdir

# The nodes share one kernel. Give n2 one CPU and the others another, by setting their processes' affinity.
pin()
{
	local node
	for node in "$@"; do
		on "$node" sh -c 'for pid in $(pgrep -x "netd|stress-ng.*|redis-server"); do taskset -acp $0 $pid; done' \
			"${cpus[$([ "$node" = n2 ] && echo 1 || echo 0)]}" >/dev/null 2>&1 || :
	done
}
hog() { on "$1" ssi-run --detach --name "$2" "${@:3}" stress-ng --cpu 1 --cpu-method int64 --temp-path /tmp; }
ticks() { get n1 ps '[.[] | select(.app | test("hog")).cpu_ms] | add'; }
throughput() { local before; before=$(ticks); sleep 3; echo $(($(ticks) - before)); }
migrations() { cat "$NETDIR"/log/n[123]/netd.log | grep -c 'the balancer migrates' || :; }
migrated() { [ "$(migrations)" = "$1" ]; }

on n1 netctl set lease_ms 6000
on n1 netctl set balance_memory_high 100
# On a busy machine, the applications get only part of a CPU.
[ -n "${MEASURE-}" ] || { on n1 netctl set balance_high 25; on n1 netctl set balance_ms 1000; }
redis n2 --move manual
wait_for "an answer" 5 answers
count_begin -i 20
pin n1 n2 n3

step "of two applications that compete for a CPU, one migrates to an idle node"
on n1 netctl set balance on
since=$(now_ms)
hog n2 hog1 --nodes n1,n2
hog n2 hog2 --nodes n1,n2
pin n2
[ -z "${MEASURE-}" ] || shared=$(throughput)
wait_get n1 apps '[.[] | select(.node == "n1" and .state == "running")] | length' 1 45
reaction_ms=$(($(now_ms) - since))
pin n1
moved=$(get n1 apps '.[] | select(.node == "n1").app')
if [ -n "${MEASURE-}" ]; then
	apart=$(throughput)
	count_end
	echo "measured: $reaction_ms $shared $apart"
	exit 0
fi
no_moves
wait_get n1 'load --apps' "map(select(.app == \"$moved\"))[0].cpu | . > 25 and . <= 110" true
wait_get n1 'load --apps' 'map(select(.app == "redis-server"))[0] | .cpu < 25 and .memory > 1e6' true

step "starts, migrate auto and drain avoid the loaded node, although it has the fewest applications"
on n1 netctl set balance off
idler n3 idle1 --move manual
idler n3 idle2 --move manual
wait_get n1 load '.[0].cpu_load > 25 and .[2].cpu_load < 10' true
assert_eq "$(on n1 ssi-run --node auto hostname)" n3
on n1 netctl migrate redis-server auto | has 'migrated to n3'
idler n2 idle3 --move manual
stop "$(get n1 apps '.[] | select(.node == "n2" and (.app | test("hog"))).app')"
on n1 netctl drain n2
runs_on idle3 n3
on n1 netctl resume n2
stop idle1 idle2 idle3 "$moved"
count_end

step "after the leader is killed during a migration, the new leader does not repeat it"
leader=$(get n1 status '.[0].leader')
read -r from to < <(printf '%s\n' n1 n2 n3 | grep -vx "$leader" | xargs)
on n1 netctl migrate redis-server "$from"
count_begin -i 20
on n1 netctl set balance on
hog "$from" hog3 --nodes "$from,$to"
hog "$from" hog4 --nodes "$from,$to" --move manual
pin "$from"
wait_for "the decision" 45 migrated 2
wait_get "$from" apps ".[] | select(.app == \"hog3\") | .state == \"moving\" or .node == \"$to\"" true
cluster kill "$leader"
wait_get "$from" nodes ".[] | select(.node == \"$leader\").state" dead 20
no_moves "$from"

# Overload the application's node again, so that only the replicated rest period keeps it there.
now=$(get "$from" 'apps hog3' '.[0].node')
on "$from" netctl signal hog4 KILL
hog "$now" hog5 --move manual
pin "$now"
program='#!/bin/sh
echo >>/share/rounds'
on "$now" sh -c 'mkdir /etc/netssi/probe.d; echo "$0" >/etc/netssi/probe.d/count; chmod +x /etc/netssi/probe.d/count' "$program"
observed() { [ "$(wc -l <"$NETDIR/share/rounds")" -ge 10 ]; }
: >>"$NETDIR/share/rounds"
wait_for "ten rounds of the new leader" 20 observed
assert_eq "$(migrations) $(get "$from" 'apps hog3' '.[0].node')" "2 $now" "migrations, and the node of hog3"
on "$from" netctl set balance_rest_ms 0
wait_for "a migration without the rest period" 45 migrated 3
count_end
