#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies how EOF and SIGPIPE propagate on pipes between a migrated application and outside programs, and
# that servers which read a named pipe keep working.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `later PATH CMD...`: run CMD once PATH exists.
printf '#!/bin/sh\nuntil [ -e "$1" ]; do sleep 0.02; done\nshift\nexec "$@"\n' >"$NETDIR/share/later"
chmod +x "$NETDIR/share/later"
runs() { same_value n1 apps ".[] | select(.app == \"$1\").state" running; }

step "final data and EOF arrive if the application closes its end and migrates again before its home node reconnects"
on n1 sh -c "ssi-run --name last /share/later /share/say sh -c 'echo last word; exec >&-; touch /share/said; exec sleep 1000' | cat" >"$TMP/last" 2>&1 &
shell=$!
wait_for "the application runs" 10 runs last
on n1 netctl migrate last n2
on n1 pkill -STOP -x ssi-streams
on n1 netctl migrate last n3
touch "$NETDIR/share/say"
wait_for "the application writes its final data" 10 test -e "$NETDIR/share/said"
on n1 netctl migrate last n2
on n1 pkill -CONT -x ssi-streams
ended() { on n1 sh -c '! pgrep -x cat' >/dev/null; }
wait_for "the end of the pipe" 10 ended
assert_eq "$(cat "$TMP/last")" "last word"
on n1 netctl signal last KILL
wait $shell

step "several processes share one pipe for stdout and stderr"
cat >"$NETDIR/share/many" <<'END'
import os, sys, time
for who in range(3):
    if os.fork() == 0:
        n = 0
        while not os.path.exists("/share/enough"):
            for fd in 1, 2:
                os.write(fd, b"%d %d\n" % (who, n))
                n += 1
            time.sleep(0.001)
        os.write(1, b"%d all\n" % who)
        os._exit(who)
print(sorted(os.waitstatus_to_exitcode(os.wait()[1]) for _ in range(3)), flush=True)
END
on n1 sh -c 'ssi-run --name many python3 /share/many 2>&1 | cat' >"$TMP/many" &
shell=$!
wait_for "the processes write" 10 grep -q '^2 9' "$TMP/many"
for to in n2 n3 n1 n2; do
	on n1 netctl migrate many $to
done
touch "$NETDIR/share/enough"
wait $shell
assert_eq "$(tail -n 1 "$TMP/many")" "[0, 1, 2]"
# Every process's lines must be complete and in order.
awk 'NF != 2 || $2 == "all" { ends += $2 == "all"; next } $2 != next_of[$1]++ { exit bad = 1 } END { exit bad || ends != 3 }' "$TMP/many" ||
	fail "lines are missing, or come twice"

step "an application that runs as another user can reopen its pipes"
assert_eq "$(on n1 sh -c 'ssi-run --user nobody sh -c "echo hi >/dev/stdout" | cat')" hi

step "a reader of a named pipe receives data from successive writers on every node"
on n1 mkfifo /run/again
# shellcheck disable=SC2016
on n1 ssi-run --detach --name again bash -c 'exec 3</run/again; while :; do if read -r line <&3; then echo "$line"; elif [ -e /share/end ]; then echo end; rm /share/end; else sleep 0.01; fi; done'
heard() { on n1 netctl logs "$1" | has "^$2$"; }
send_word() # NAME WORD
{
	on n1 timeout 10 sh -c "echo $2 >/run/$1"
	wait_for "$2 is received" 10 heard "$1" "$2"
}
send_word again first
for to in n2 n3 n1 n2; do
	on n1 netctl migrate again $to
	for i in 1 2 3; do
		send_word again "at-$to-$i"
	done
	rm -f "$NETDIR/share/end"
	touch "$NETDIR/share/end"
	wait_for "the reader gets EOF" 10 test ! -e "$NETDIR/share/end"
done
on n1 netctl signal again KILL

step "a named pipe that a server created stays on the node of its clients"
# shellcheck disable=SC2016
on n1 ssi-run --detach --name own bash -c 'mkfifo -m 620 /run/own; exec 3<>/run/own
	while read -r line <&3; do echo "$line"; [[ $line != at-* ]] || echo "own-$line-$(stat -c %F%a /run/own)" >/run/own; done'
made() { on n1 sh -c 'ls -l /proc/[0-9]*/fd/3 2>&1 || :' | has /run/own; }
wait_for "the server creates the pipe" 10 made
on n1 netctl migrate own n2 --dry-run | has 'connection with any program that opens the pipe, which stays on this node, is preserved'
for to in n2 n3 n1; do
	on n1 netctl migrate own $to
	send_word own "at-$to"
	wait_for "the server reads what it has written to the path" 10 heard own "own-at-$to-fifo620"
done
for node in n2 n3; do
	wait_for "the path is gone from $node" 10 on $node test ! -e /run/own
done
on n1 netctl signal own KILL

step "a reader that opens its named pipe again for each writer gets all of them"
on n1 mkfifo /run/loop
on n1 ssi-run --detach --name loop sh -c 'while cat /run/loop; do sleep 0.2; done'
send_word loop first
opens() { on n1 sh -c 'cat /proc/$(pgrep -fx "cat /run/loop")/wchan' | has -E 'wait_for_partner|fifo_open'; }
wait_for "the reader waits" 10 opens
on n1 netctl migrate loop n2
for i in 1 2 3; do
	send_word loop "again-$i"
done
on n1 netctl signal loop KILL

step "after checkpoint and restore, output that went to a pipe goes to the log"
on n1 sh -c 'ssi-run --name kept sh -c "while echo tick; do sleep 0.05; done" | cat' >"$TMP/kept" &
shell=$!
wait_for "the application writes" 10 grep -q tick "$TMP/kept"
on n1 netctl checkpoint kept /var/tmp/kept
wait $shell
on n1 netctl restore /var/tmp/kept
ticks() { on n1 netctl logs kept | has '^tick$'; }
wait_for "the application writes" 10 ticks
on n1 netctl signal kept KILL

step "a migrated server that has a named pipe open read-write receives data from successive clients"
on n1 mkfifo /run/box
# shellcheck disable=SC2016
on n1 ssi-run --detach --name box bash -c 'exec 3<>/run/box; while read -r line <&3; do echo "$line"; done'
calls=0
opened() { on n1 sh -c 'ls -l /proc/$(pgrep -f "^bash -c exec 3")/fd/3' 2>/dev/null | has /run/box; }
wait_for "the server opens the pipe" 10 opened
for to in n2 n1 n3 n1; do
	if [ $to = n3 ]; then
		on n1 sh -c "exec 3>/run/box; netctl migrate box $to; echo was-there >&3"
		wait_for "the server reads from an existing client" 10 heard box was-there
	else
		on n1 netctl migrate box $to
	fi
	on n1 sh -c "echo at-$to-$((++calls)) >/run/box"
	wait_for "the server reads from a new client" 10 heard box at-$to-$calls
done
on n1 netctl signal box KILL

step "when the node with the other ends fails, the reader gets EOF and the writer gets SIGPIPE"
on n1 sh -c 'sleep 1000 | ssi-run --name reads sh -c "cat; echo \$? >/share/reads-ends; exec sleep 1000"' >"$TMP/reads" 2>&1 &
on n1 sh -c 'ssi-run --name writes sh -c "yes; echo \$? >/share/writes-ends; exec sleep 1000" | sleep 1000' >"$TMP/writes" 2>&1 &
for app in reads writes; do
	wait_for "$app runs" 10 runs $app
	on n1 netctl migrate $app n2
done
began=$(now_ms)
cluster kill n1
wait_for "the reader gets EOF" 40 test -s "$NETDIR/share/reads-ends"
wait_for "the writer gets SIGPIPE" 40 test -s "$NETDIR/share/writes-ends"
assert_eq "$(cat "$NETDIR/share/reads-ends" "$NETDIR/share/writes-ends")" "0
141"
took=$(($(now_ms) - began))
[ $took -lt 30000 ] || fail "the pipes closed only $took ms after the node failure"
