#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Migrations, drains and restores count the target's memory, and end before it runs out. The nodes share one kernel, so
# each gets a /proc/meminfo of its own. tests/vm/migration/memory-capacity.sh uses real memory and the limits of cgroups.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
parts admission watch restore
cluster_up 3
cluster_vip 3
long_lease
tmpdir

cat >"$NETDIR/share/fill.py" <<'END'
import os, sys, time
memory = os.urandom(1 << 20) * int(sys.argv[1])
for score in sys.argv[2:]:
    if os.fork() == 0:
        with open("/proc/self/oom_score_adj", "w") as file:
            file.write(score)
        time.sleep(1e6)
print("ready", flush=True)
time.sleep(1e6)
END
for node in n1 n2 n3; do own_meminfo $node; done

# available NODE RAM_MB [SWAP_MB]
available() { printf '%s %9d kB\n' MemTotal: $((8 << 20)) MemAvailable: $(($2 << 10)) SwapFree: $((${3:-0} << 10)) | on "$1" sh -c 'cat 1<>/run/meminfo'; }
is_ready() { on n1 netctl logs "$1" | has ready; }
# start NAME MB [OOM_SCORE_ADJ of a child...]
start()
{
	on n1 choom -n 0 -- ssi-run --detach --name "$1" "${OPTIONS[@]}" python3 -S /share/fill.py "${@:2}"
	wait_for "$1 is ready" 30 is_ready "$1"
}
OPTIONS=()
stop() { on n1 netctl signal "$1" KILL && wait_get n1 apps "any(.app == \"$1\")" false 20; }
node_of() { get n1 apps ".[] | select(.app == \"$1\") | .node"; }
failure() { if on n1 netctl "$@" 2>&1; then fail "netctl $* has succeeded"; fi; }
scores() { on "$1" sh -c 'for p in $(pgrep -f "^python3 -S /share/fill.py"); do cat /proc/$p/oom_score_adj; done' | sort -n | xargs; }
criu_score() { on n2 sh -c 'cat /proc/$(pgrep -o -x criu)/oom_score_adj' 2>/dev/null | has -x 1000; }

admission()
{
	step "pages that five processes share count once"
	start family 60 0 0 500 1000
	available n2 70
	assert_match "$(failure migrate family n2 --dry-run)" 'n2: the application needs (9|10|11)[0-9] MB of memory.*the node has only 70 MB available'
	assert_match "$(failure migrate family n2)" 'free memory on that node'
	on n2 sh -c "echo '  count: $(((60 << 20) / $(getconf PAGESIZE)))' >/run/zoneinfo"
	on n1 netctl migrate family n2 --dry-run | lacks swap
	on n2 truncate -s 0 /run/zoneinfo
	available n2 20 200
	assert_match "$(on n1 netctl migrate family n2 --dry-run)" 'note: the target node will swap'
	available n2 130
	on n1 netctl migrate family n2
	assert_eq "$(scores n2)" "0 0 0 500 1000"

	step "CRIU's images count too, and a drain finds the node that has the memory"
	on n1 netctl set memory criu
	available n1 130
	assert_match "$(failure migrate family n1)" '\(3[0-9]{2} MB for images and data in tmpfs\)'
	available n1 8000
	available n3 8000
	on n1 netctl migrate family n3
	assert_eq "$(scores n3)" "0 0 0 500 1000"
	on n1 netctl set memory auto
	available n2 10 200
	available n1 70
	on n1 netctl drain n3 2>&1 | has "family to n1"
	assert_eq "$(node_of family)" n2
	on n1 netctl resume n3
	stop family

	step "a data directory in a tmpfs counts"
	on n1 sh -c 'mkdir -p /srv/data && head -c 80M /dev/urandom >/srv/data/file'
	on n2 sh -c 'mkdir -p /srv && mount -t tmpfs tmpfs /srv'
	OPTIONS=(--data /srv/data)
	start data 1
	OPTIONS=()
	available n2 100
	assert_match "$(failure migrate data n2 --dry-run)" '\(8[0-9] MB for images and data in tmpfs\)'
	stop data
}

watch()
{
	local slow
	step "a migration that is under way keeps its memory"
	start slow 100
	start second 60
	available n2 160
	on n1 netctl migrate slow n2 --bandwidth 200K >"$TMP/slow" 2>&1 &
	slow=$!
	wait_for "the receiver is the first victim of the OOM killer" 30 criu_score
	assert_match "$(failure migrate second n2)" 'other arriving applications need [0-9]+ MB'

	step "it is rolled back when another program takes that memory"
	available n2 40
	if wait $slow; then fail "the migration has succeeded"; fi
	assert_match "$(xargs -0 <"$TMP/slow")" 'still running on the source node: n2: memory is running out: the node has only 40 MB.*free memory on that node'
	assert_eq "$(node_of slow)" n1
	available n2 160
	on n1 netctl migrate second n2
	stop slow
	stop second
}

restore()
{
	local restore
	step "a restore is refused"
	start saved 60 0 0 500
	on n1 netctl checkpoint saved /share/saved
	available n2 70
	assert_match "$(failure restore /share/saved --node n2)" 'cannot be restored: the application needs (9|10)[0-9] MB'

	step "a restore ends when the memory runs out, and succeeds later"
	gate_criu n2 "$IN_MIGRATION"
	available n2 130
	on n2 touch /run/shut
	on n1 netctl restore /share/saved --node n2 >"$TMP/restore" 2>&1 &
	restore=$!
	wait_for "CRIU starts" 30 on n2 test -e /run/at-gate
	available n2 10
	if wait $restore; then fail "the restore has succeeded"; fi
	assert_match "$(<"$TMP/restore")" 'nothing was started: memory is running out'
	on n2 rm /run/shut
	available n2 130
	wait_for "the next restore" 20 on n1 netctl restore /share/saved --node n2
	assert_eq "$(scores n2)" "0 0 0 500"
	stop saved
}

for part in "${PARTS[@]}"; do
	"$part"
done
