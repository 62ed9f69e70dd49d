#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# parts
# A takeover keeps a job or a service what it was, or says why the shadow was not used.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/data.sh"
parts jobs data unused keeping gaps
tmpdir
cluster_up
cluster_vip
on n1 netctl set shadow_freeze_percent 50
SHARE=$NETDIR/share

rejoined() { wait_for "the return of $1" 30 on "$1" netctl set nodes_min 0; }
boot() { cluster start "$1" && rejoined "$1"; }
runs_on() { wait_get n1 "apps $1" '.[0] | "\(.state) \(.node)"' "running $2"; }
exits_with() { local status=0; wait "$2" || status=$?; assert_eq $status "$1"; }
events() { get n1 "history $1" 'map(.event | select(test("^(started|lost|suspended|failover|exited)$"))) | join(" ")'; }
failover_says() { wait_get n1 "history $1" "map(select(.event == \"failover\"))[-1] | .cause + .detail | test(\"$2\")" true; }
cache()
{
	on n1 netctl service add cache --nodes n2,n3 --node n3 --shadow 500ms --health tcp:6379 -- \
		redis-server --protected-mode no --save ''
}
mark() { wait_for "an answer" 10 answers && cli SET key "$1" && shadow_current n1 cache; }
has_mark() { wait_for "an answer" 10 answers && assert_eq "$(cli GET key)" "$1"; }

# The Lorenz system amplifies any wrong digit. Stage N begins when the file ARGUMENT.N exists.
cat >"$SHARE/lorenz.py" <<'END'
import decimal, os, sys, time
decimal.getcontext().prec = 200
path = [(decimal.Decimal(1),) * 3]
for stage in range(4):
    while stage and sys.argv[1:] and not os.path.exists(f"{sys.argv[1]}.{stage}"):
        time.sleep(0.1)
    for _ in range(5000):
        x, y, z = path[-1]
        path.append((x + (y - x) / 10, y + (x * (28 - z) - y) / 100, z + (x * y - 8 * z / 3) / 100))
    print("stage", stage, flush=True)
print("result", sum(map(sum, path)))
sys.exit(7)
END
lorenz() { on "$1" ssi-run --node n3 --name "$2" "${@:3}" python3 /share/lorenz.py /share/go </dev/null >"$TMP/$2" 2>&1; }
logged() { on n1 netctl logs "$1" | has "$2"; }

part_data()
{
	local second
	step "a job starts at its data, and takes the data along"
	mount_disk n3
	on n3 mkdir /srv/run7
	on n3 ssi-run --detach --job --name sim --shadow 500ms --data /srv/run7 -- \
		python3 -c 'import os, time
with open("/srv/run7/out", "w", 1) as out:
    print("before", file=out)
    while not os.path.exists("/share/finish"):
        time.sleep(0.1)
    print("after", file=out)'
	runs_on sim n3
	shadow_current n1 sim
	assert_eq "$(get n1 'apps sim' '.[0].shadow.max_age_ms')" null "the age limit of a job"
	second=$(shadow_node n1 sim)
	cluster kill n3
	runs_on sim "$second"
	touch "$SHARE/finish"
	wait_get n1 'history sim' 'any(.event == "finished")' true

	step "the next job finds that data from the former node"
	power_on n3
	rejoined n3
	wait_for "the placeholder" 10 has_left n3 /srv/run7
	assert_eq "$(on n3 ssi-run --job --data /srv/run7 -- paste -s /srv/run7/out </dev/null)" $'before\tafter'
}

part_jobs()
{
	local result twice home reader name

	result=$(on n1 python3 /share/lorenz.py | tail -n 1) || assert_match "$result" '^result [0-9]'
	step "programs resume: attached, on the origin node, detached, and without their caller"
	lorenz n1 twice --job --nodes n2,n3 --shadow 1h &
	twice=$!
	lorenz n1 home --nodes n1,n3 --shadow 1h &
	home=$!
	lorenz n3 detached --job --nodes n1,n3 --shadow 2s --detach
	lorenz n3 orphan --nodes n1,n3 --shadow 2s &
	mkfifo "$TMP/input"
	on n1 ssi-run --node n3 --nodes n2,n3 --name reader --shadow 1h cat <"$TMP/input" >"$TMP/reader" 2>&1 &
	reader=$!
	exec 8>"$TMP/input"
	for name in twice home detached orphan reader; do shadow_usable n1 $name; done
	touch "$SHARE/go.1"
	echo 'stage 1' >&8
	for name in twice home reader; do wait_for "the output" 10 grep -q 'stage 1' "$TMP/$name"; done
	cluster kill n3
	runs_on twice n2
	touch "$SHARE/go.2"
	for name in detached orphan; do wait_for "the log of $name" 10 logged $name 'stage 2'; done
	assert_eq "$(get n1 jobs 'map(.state) | unique | join(" ")')" running

	step "a program that has lost input fails"
	exec 8>&-
	exits_with 125 $reader
	assert grep '8 bytes of standard input' "$TMP/reader"

	step "a second takeover follows, and the results are those of an undisturbed run"
	boot n3
	shadow_usable n1 twice
	cluster kill n2
	touch "$SHARE/go.3"
	exits_with 7 $twice
	exits_with 7 $home
	for name in twice home; do
		assert grep -x "$result" "$TMP/$name"
		assert_eq "$(grep -c 'stage 1' "$TMP/$name")" 2
	done
	wait_for "the result" 10 logged detached "$result"
	assert_eq "$(events twice), $(events detached)" 'started failover failover, started failover'
	failover_says home 'up to [0-9.]+ s of work'
	boot n2
}

part_unused()
{
	local job

	step "a crash and a stop are not undone"
	cache
	mark crashed
	on n1 netctl signal cache KILL
	wait_get n1 'service show cache' '.[0] | "\(.state) \(.restarts)"' 'running 1'
	has_mark ''
	mark stopped
	on n1 netctl service stop cache
	wait_for "the end of the shadow" 10 on n2 test ! -e /run/netssi/apps/cache
	on n1 netctl service start cache
	has_mark ''

	step "after a failed restore or with an old round, a service starts again and a job stays suspended"
	on n1 netctl service add old --no-wait --nodes n2,n3 --node n3 --shadow 500ms --shadow-max-age 1500ms -- sleep 1d
	on n1 ssi-run --job --name doomed --node n3 --nodes n1,n3 --shadow 1h sleep 2d </dev/null 2>"$TMP/doomed" &
	job=$!
	shadow_usable n1 doomed
	wait_get n1 'apps old' '.[0].shadow | .state == "unusable" and (.problem | test("shadow-max-age"))' true 20
	mark failed
	on n1 install -D /dev/null /run/netssi/faults/comparison
	on n2 install -D /dev/null /run/netssi/faults/comparison
	cluster kill n3
	failover_says cache 'shadow was not used.*comparison'
	failover_says old 'shadow-max-age'
	has_mark ''
	wait_for "the message" 10 grep 'shadow was not used.*comparison' "$TMP/doomed"
	on n1 netctl signal doomed KILL
	exits_with 125 $job
	assert_eq "$(events cache), $(events old), $(events doomed)" 'failover, failover, started failover lost'
	boot n3

	step "a takeover continues after a restart of netd"
	on n1 netctl service del old
	mark interrupted
	on n3 pkill -STOP -x ssi-inbox
	cluster kill n2
	wait_get n1 'apps cache' '.[0].node' n3
	restart_netd n3
	on n3 pkill -CONT -x ssi-inbox
	failover_says cache resumed
	has_mark interrupted
	boot n2
	on n1 netctl service del cache
}

part_keeping()
{
	local inbox

	step "a shadow survives a restart of netd, a dry run and a start of its name"
	cache
	mark kept
	inbox=$(on n2 pgrep -x ssi-inbox)
	restart_netd n2
	on n1 netctl migrate --dry-run cache n2
	assert_match "$(on n2 ssi-run --name cache true 2>&1 || :)" 'already running on another node'
	shadow_current n1 cache
	assert_eq "$(on n2 pgrep -x ssi-inbox)" "$inbox"

	step "a lost shadow is replaced, and a migration replaces a shadow"
	on n2 kill -KILL "$inbox"
	wait_get n1 'history cache' 'map(.event | select(test("shadow"))) | join(" ")' 'shadowed shadow-lost shadowed'
	on n1 netctl migrate cache n2
	shadow_usable n1 cache

	step "a node that runs short of memory discards its shadow"
	own_meminfo n3
	printf '%s %d kB\n' MemTotal: $((8 << 20)) MemAvailable: $((48 << 10)) SwapFree: 0 | on n3 sh -c 'cat >/run/meminfo'
	wait_get n1 'history cache' 'any(.event == "shadow-lost" and (.cause | test("short of memory")))' true
	wait_for "the end of the shadow" 10 on n3 test ! -e /run/netssi/apps/cache
	on n3 umount -l /proc/meminfo /proc/zoneinfo
	shadow_usable n1 cache

	step "the resumed service has its latest options, and a backend gets clients again"
	on n1 netctl service set cache --health-interval 700ms
	on n1 netctl service add web --share --nodes n2,n3 --node n2 --shadow 1s -- \
		redis-server --port 6380 --protected-mode no --save ''
	wait_for "the backend" 10 cli -p 6380 SET key backend
	shadow_current n1 web@n2
	mark updated
	cluster kill n2
	runs_on cache n3
	has_mark updated
	runs_on web@n2 n3
	assert_eq "$(cli -p 6380 GET key)" backend
	boot n2
	assert_eq "$(get n1 'history cache' 'map(select(.event == "updated")) | length')" 1
	on n1 netctl service del web
	on n1 netctl service del cache
}

has_one_server() { [ "$(for node in n2 n3; do on $node pgrep -x redis-server || :; done | wc -l)" = 1 ]; }

part_gaps()
{
	local node gap job

	step "around the end of the lease, either the original or the shadow continues"
	cache
	for gap in 1.5 2.2 2.6 3 5; do
		mark $gap
		node=$(app_node n1 cache)
		cluster cut "$node"
		sleep $gap
		cluster heal "$node"
		rejoined "$node"
		has_mark $gap
		wait_for "a single server" 10 has_one_server
	done
	failover_says cache 'resumed from the shadow'
	on n1 netctl service del cache

	step "a job without a usable shadow stays suspended, and continues"
	on n1 ssi-run --job --name alone --nodes n3 --shadow 1s sleep 1d </dev/null &
	job=$!
	wait_get n1 'apps alone' '.[0].shadow | tojson | test("no other node")' true
	cluster cut n3
	failover_says alone 'not used: no other node'
	cluster heal n3
	runs_on alone n3
	on n1 pkill -TERM -f '^ssi-run --job --name alone'
	exits_with 143 $job

	step "a job whose shadow fails in the restore is lost only if its node does not return"
	on n1 ssi-run --job --detach --name spared --node n3 --nodes n2,n3 --shadow 1s sleep 1d
	shadow_usable n1 spared
	on n2 install -D /dev/null /run/netssi/faults/comparison
	cluster cut n3
	failover_says spared 'not used.*comparison'
	cluster heal n3
	runs_on spared n3
	assert_eq "$(events spared)" 'started failover'
	shadow_usable n1 spared
	on n2 touch /run/netssi/faults/comparison
	cluster kill n3
	boot n3
	wait_get n1 'history spared' 'map(select(.event == "lost")) | length' 1 20

	step "a caller that keeps the shadow passes on signals and the exit status"
	on n1 ssi-run --job --name near --node n3 --nodes n1,n3 --shadow 1s sleep 1d </dev/null &
	job=$!
	shadow_usable n1 near
	on n1 pkill -TERM -o -f '^ssi-run --job --name near'
	exits_with 143 $job
}

for part in "${PARTS[@]}"; do "part_$part"; done
