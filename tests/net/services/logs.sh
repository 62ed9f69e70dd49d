#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that `netctl logs` shows a service's output in order across migrations, restarts and reboots, without journald.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

# The program prints the contents of /share/next at each SIGHUP.
echo 'trap "cat /share/next" HUP; echo begins; sleep 1000 & while :; do wait; done' >"$NETDIR/share/program"
output() { on "$1" netctl logs "${@:2}" | { grep -v '^ssi-run: ' || :; } | xargs; }
shows() { [ "$(output n3 app)" = "$1" ]; }
followed() { [ "$(grep -v '^ssi-run: ' "$TMP/follow" | xargs)" = "$1" ]; }
# say TEXT EXPECTED
say()
{
	printf %b "$1" >"$NETDIR/share/next"
	on n2 netctl service reload app
	wait_for "the log is '$2'" 5 shows "$2"
}

step "a NUL byte hides nothing in the log of a service, a running application or one that has exited"
whole() { [ "$(output n1 "$1")" = 'a?b c' ]; }
on n1 netctl service add nul -- sh -c 'printf "a\000b\nc\n"; exec sleep 1d'
on n1 ssi-run --detach --name plain sh -c 'printf "a\000b\nc\n"; exec sleep 1d'
for name in nul plain; do wait_for "the output of $name" 5 whole $name; done
on n1 netctl service del nul
on n1 netctl signal plain KILL
wait_get n1 apps length 0
whole plain

on n1 netctl service add app --node n1 -- sh /share/program
wait_for "the start" 5 shows begins
on n3 netctl logs app --follow >"$TMP/follow" &
follower=$!

step "a line that a migration interrupts stays whole"
say '1\n2' 'begins 1'
on n1 netctl migrate app n2
say '3\n' 'begins 1 23'
on n1 netctl migrate app n1
say '4\n' 'begins 1 23 4'

step "a restart on another node continues the log, which survives a reboot"
wait_for "the followed log" 5 followed 'begins 1 23 4'
cluster kill n1
wait_for "the failover" 30 shows '23 begins'
on n3 netctl logs app 2>&1 | has 'any output from n1 is missing'
say '5\n' '23 begins 5'
cluster start n1
wait_for "the log of n1" 20 shows 'begins 1 23 4 begins 5'
on n1 netctl service stop app
assert_eq "$(output n1 app --lines 2)" 5 "the last lines of a stopped service"

step "--follow has printed no line twice"
wait_for "the followed log" 5 followed 'begins 1 23 4 begins 5'
on n3 pkill -x netctl
wait $follower || :

step "the lines of several instances have their names"
on n1 netctl service add web --share --instances 2 --nodes n1,n2 -- sh -c 'echo hello; exec count-server 7000'
assert_eq "$(on n3 netctl logs web | grep hello | sort | xargs)" 'web@n1: hello web@n2: hello'
assert_eq "$(on n3 netctl logs web@n2 | grep hello)" hello

step "much output is cut at the start only"
on n1 netctl service add many -- sh -c 'seq 300000; exec sleep 1000'
last_is() { [ "$(on n2 netctl logs many --lines 1)" = 300000 ]; }
wait_for "the last line" 10 last_is
on n2 netctl logs many --lines 100000 | awk 'NR > 1 && $1 != last + 1 { exit 1 } { last = $1 } END { exit NR < 5000 }'

step "del removes the log"
on n1 netctl service del app
for node in n1 n2 n3; do
	wait_for "$node removes the log" 10 on $node test ! -e /var/lib/netssi/log/app.log -a ! -e /run/netssi/log/app.log
done
