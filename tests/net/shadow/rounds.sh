#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# The rounds of a shadow continue after faults and other operations, disturb no client, and leave a state that can be resumed.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
parts faults operations workers growth untracked
tmpdir
cluster_up
cluster_vip
on n1 netctl set lease_ms 5000
on n1 netctl set shadow_freeze_percent 100

skips() { wait_get n1 'apps app' ".[0].shadow.problem // \"\" | test(\"$1\")" true; }
absent() { ! on n1 pgrep -x "$1"; }

# Prints the size and the name of each file that CRIU and the tracker write in two rounds.
dumped()
{
	on "$(app_node n1 app)" timeout 60 chrt 10 python3 -c 'import contextlib, os, time
sizes, rounds = {}, set()
while len(rounds) < 3 or "pages-1.img" not in sizes:
    time.sleep(0.001)
    with contextlib.suppress(FileNotFoundError):
        for file in os.scandir("/run/netssi/images/app"):
            sizes[file.name] = max(sizes.get(file.name, 0), file.stat().st_size)
        rounds.add(os.stat("/run/netssi/images/app").st_ino)
for name, size in sizes.items():
    print(size, name)'
}

begin_redis()
{
	on n1 mkdir "/srv/$part"
	on n1 netctl service add app --shadow 300ms --data "/srv/$part" "$@" -- \
		redis-server --protected-mode no --save '' --dir "/srv/$part" --enable-debug-command yes
	wait_for "an answer" 20 answers
	shadow_usable n1 app
	count_begin
}

take_over()
{
	shadow_current n1 app
	FIRST=$(app_node n1 app) SECOND=$(shadow_node n1 app)
	cluster kill "$FIRST"
	wait_get "$SECOND" 'apps app' '.[0] | "\(.state) \(.node)"' "running $SECOND" 20
}

end_redis()
{
	local digest
	step "the takeover has the last state"
	count_end
	digest=$(cli DEBUG DIGEST)
	take_over
	wait_for "an answer" 20 answers
	assert_eq "$(cli DEBUG DIGEST)" "$digest"
}

# in_freeze SIGNAL NAME: signals the process NAME while CRIU holds Redis.
in_freeze()
{
	# shellcheck disable=SC2016
	on n1 timeout 60 chrt 10 bash -c 'redis=$(pgrep -ox redis-server)
		until [[ $(</proc/$redis/status) =~ TracerPid:.([1-9][0-9]*) ]] && pkill "-$0" -x "$1"; do sleep 0.005; done' "$@"
}

test_faults()
{
	local name
	begin_redis
	cli DEBUG POPULATE 20000 key 500
	for name in ssi-tracker ssi-outbox ssi-data; do
		step "$name is killed at any time, and killed and stopped in the freeze"
		on n1 pkill -KILL -x $name
		shadow_current n1 app
		in_freeze KILL $name
		shadow_current n1 app
		in_freeze STOP $name
		shadow_current n1 app
	done
	step "CRIU is killed and stopped in the freeze"
	in_freeze KILL criu
	shadow_current n1 app
	in_freeze STOP criu
	shadow_current n1 app
	end_redis
}

test_operations()
{
	local tracker
	begin_redis --health 'test ! -e /run/ill' --health-interval 300ms --health-failures 1000
	tracker=$(on n1 pgrep -x ssi-tracker)

	step "memory that appears later is tracked, and a snapshot only skips rounds"
	cli DEBUG POPULATE 50000 key 1000
	shadow_current n1 app
	assert [ "$(dumped | cut -d' ' -f1 | sort -n | tail -n 1)" -lt 4000000 ]
	wait_get n1 'apps app' '.[0].shadow.bytes < 1000000' true
	cli CONFIG SET rdb-key-save-delay 10000
	cli BGSAVE
	skips "forked child"
	on n1 pkill -USR1 -nx redis-server
	shadow_current n1 app

	step "a freeze and a failing check skip rounds"
	on n1 netctl freeze app
	skips frozen
	on n1 netctl thaw app
	on n1 touch /run/ill
	skips "health check is failing"
	on n1 rm /run/ill
	shadow_current n1 app
	assert_eq "$(on n1 pgrep -x ssi-tracker)" "$tracker" "the tracker"

	step "the rounds continue after a checkpoint"
	on n1 netctl checkpoint app /srv/saved --leave-running
	shadow_current n1 app

	step "the shadow is turned off and on without a restart, and the freezes extend its interval"
	on n1 netctl service set app --unset shadow
	wait_for "the end of the tracking" 10 absent 'ssi-(tracker|outbox|data)'
	on n1 netctl set shadow_freeze_percent 5
	on n1 netctl service set app --shadow 100ms
	wait_get n1 'apps app' '.[0].shadow.interval_ms > 100' true
	on n1 netctl set shadow_freeze_percent 100

	step "a migration takes over the tracking"
	on n1 netctl migrate app "$(shadow_node n1 app)"
	end_redis
}

page() { on client curl -sS --fail --max-time 20 "http://$VIP:8081/"; }
has_new_worker() { [ "$(page)" -gt 11 ]; }
test_workers()
{
	# shellcheck disable=SC2016
	echo 'daemon off; user root; worker_processes 8; pid /run/web.pid; events {}
		http { access_log off; server { listen 8081; return 200 $pid; } }' >"$NETDIR/share/nginx.conf"
	on n1 netctl service add app --shadow 300ms -- \
		sh -c 'until [ -e /share/go ]; do sleep 0.5; done; exec nginx -e /dev/null -c /share/nginx.conf'
	step "workers that appear after the first round bypass CRIU"
	shadow_usable n1 app
	touch "$NETDIR/share/go"
	wait_for "a page" 20 page
	shadow_current n1 app
	dumped | has ' workers.img$'
	step "a reload replaces the workers, whose PIDs a takeover keeps"
	on n1 netctl signal app HUP
	wait_for "a new worker" 10 has_new_worker
	take_over
	wait_for "a page" 20 page
	assert has_new_worker
	assert_eq "$(on "$SECOND" pgrep -cx nginx)" 9
}

has_processes() { [ "$(on "$1" pgrep -cf '^python3 -c import mmap')" = "$2" ]; }
criu_dumps() { [ "$(dumped | grep -c ' core-')" = "$1" ]; }

test_growth()
{
	on n1 netctl service add app --shadow 300ms -- python3 -c 'import mmap, os, time
shared = mmap.mmap(-1, 1 << 30)
shared.write(b"x" * (8 << 20))
for child in range(5):
    while child == 2 and not os.path.exists("/share/grow"):
        time.sleep(0.1)
    own = os.fork() or bytearray(os.urandom(12 << 20))
    while isinstance(own, bytearray):
        shared[child << 20] = own[0] = (own[0] + 1) % 256
        time.sleep(0.1)
os.wait()'
	FIRST=$(app_node n1 app)
	wait_for "two children" 20 has_processes "$FIRST" 3
	shadow_current n1 app
	touch "$NETDIR/share/grow"
	wait_for "five children" 20 has_processes "$FIRST" 6
	shadow_current n1 app
	step "a later child gets no page tables for shared memory that it does not use"
	assert [ "$(on "$FIRST" awk '/^VmPTE/ { print $2 }' "/proc/$(on "$FIRST" pgrep -nx python3)/status")" -lt 1000 ]
	step "the first children become workers too"
	wait_for "a dump of the parent alone" 20 criu_dumps 1
	take_over
	assert has_processes "$SECOND" 6
	wait_get "$SECOND" 'history app' 'map(select(.event == "failover"))[-1].detail // "" | test("resumed")' true
}

test_untracked()
{
	on n1 netctl set memory criu
	begin_redis
	shadow_current n1 app
	assert absent ssi-tracker
	end_redis
}

for part in "${PARTS[@]}"; do
	"test_$part"
	[ "$part" != "${PARTS[-1]}" ] || break
	cluster start "$FIRST"
	wait_get "$FIRST" status '.[0].state' up 20
	on n1 netctl service remove app
done
