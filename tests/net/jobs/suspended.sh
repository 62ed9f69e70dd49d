#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Every command finds a suspended application by its name, and a signal reaches it before it runs again.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
[ "$(nproc)" -ge 2 ] || skip "two jobs on one node need two CPUs"
cluster_up
cluster_vip
on n1 netctl set lease_ms 5000
SHARE=$NETDIR/share

on n1 sh -c 'gcc -D_GNU_SOURCE -o /usr/local/bin/api-client -xc - $(pkg-config --cflags --libs libnetssi)' \
	<"$TEST_TOP/tests/net/support/clients/api_client.c"
cat >"$SHARE/drmaa_kill.py" <<'END'
import ctypes, sys
lib, error, state = ctypes.CDLL("/usr/local/lib/netssi-drmaa/lib/libdrmaa.so"), ctypes.create_string_buffer(1024), ctypes.c_int()
size, job, SUSPENDED, TERMINATE = ctypes.c_size_t(1024), sys.argv[1].encode(), 0x22, 4
assert not lib.drmaa_init(None, error, size), error.value
assert not lib.drmaa_job_ps(job, ctypes.byref(state), error, size) and state.value == SUSPENDED, (error.value, state)
assert not lib.drmaa_control(job, TERMINATE, error, size), error.value
END

# Each program appends lines to /share/NAME without a pause, so any moment in which it runs leaves a trace.
for name in cancelled noted terminated; do
	[ $name = noted ] && job=() || job=(--job)
	on n1 ssi-run "${job[@]}" --detach --name $name --node n3 python3 -c 'import signal, sys, time
out = open("/share/" + sys.argv[1], "a", 1)
signal.signal(signal.SIGUSR1, lambda *_: print("signal", file=out))
while True:
    print("step", file=out)
    time.sleep(0.001)' $name
	wait_for "the job $name" 20 test -s "$SHARE/$name"
done
cluster cut n3
wait_get n1 'apps --suspended' 'map(select(.state == "suspended").app) | join(" ")' 'cancelled noted terminated' 30
assert_eq "$(get n1 apps length)" 0

step "each command that takes the name finds the application"
declare -A arguments=([migrate]=n1 [checkpoint]=/var/tmp/saved [weight]=1 [enter]='-- true')
commands=$(on n1 netctl help | awk '/^  [a-z]/ { print $1 }' | sort -u | while read -r command; do
	if [[ $(on n1 netctl "$command" --help </dev/null) =~ netctl\ $command\ \[?(APP|JOB) ]]; then echo "$command"; fi
done)
assert [ "$(wc -w <<<"$commands")" -ge 13 ]
for command in $commands 'ports --app' 'ipc save shm 1 /var/tmp/ipc --app' 'rules --move never' 'service stop'; do
	[ "$command" != signal ] || continue
	# shellcheck disable=SC2086
	on n1 netctl $command noted ${arguments[$command]-} </dev/null >"$TMP/said" 2>&1 ||
		has -E 'noted is (suspended|an application)' "$TMP/said" || fail "$command: $(cat "$TMP/said")"
done
assert_command 1 'noted is suspended' n1 netctl explain noted localhost:80
assert_command 1 '"kind": *"busy"' n1 netctl freeze noted -j
assert_eq "$(get n1 'rules noted' '.[0].app') $(get n1 'jobs cancelled' '.[0].state')" 'noted frozen'
on n1 api-client status noted | has '^ok 1 .*"suspended"'
on n1 python3 /share/drmaa_kill.py terminated

step "signals survive a restart of netd on all nodes, and arrive first"
assert_command 0 'gets SIGTERM before it continues' n1 netctl signal cancelled TERM
on n2 netctl signal noted USR1
for node in n1 n2; do restart_netd $node; done
cluster netd n3 stop
cluster netd n3 start
wait_get n1 'apps --suspended' 'map("\(.app) \(.pending_signals)") | join(" ")' 'cancelled [15] noted [10]'
steps=$(wc -l <"$SHARE/cancelled")
noted=$(wc -l <"$SHARE/noted")
cluster heal n3
wait_get n1 'apps --suspended' 'map("\(.app) \(.state)") | join(" ")' 'noted running' 40
assert_eq "$(wc -l <"$SHARE/cancelled")" "$steps" "the steps of the cancelled job"
wait_for "the job continues" 10 awk -v n="$noted" 'END { exit NR < n + 100 }' "$SHARE/noted"
assert_eq "$(grep -c signal "$SHARE/noted")" 1
# The interpreter completes its current statement before it runs the handler.
assert [ "$(grep -n signal "$SHARE/noted" | cut -d: -f1)" -le $((noted + 2)) ]
assert_eq "$(get n1 'history noted' 'map(select(.event == "resumed")) | length')" 1
