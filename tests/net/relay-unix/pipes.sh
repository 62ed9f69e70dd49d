#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that pipes between an application and outside programs keep working while the application
# migrates between the nodes and back home.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir
rm -f "$NETDIR"/share/{written,one,named,number,tried,came,go,late,end}{,.full,.look,.at} # VMs keep /share between tests

# `write PATH`: write sequence numbers until PATH exists, then store their count in PATH. Some writes exceed the pipe.
cat >"$NETDIR/share/write" <<'END'
import itertools, os, struct, sys
n, counts = 0, itertools.cycle([512, 100, 30000])
while not os.path.exists(sys.argv[1]):
    count = next(counts)
    os.write(1, struct.pack(">%dQ" % count, *range(n, n + count)))
    n += count
sys.stdout.close()
with open(sys.argv[1], "w") as f: print(n, file=f)
END
# `read PATH`: check the sequence numbers. When PATH.look appears, store the current count in PATH.at.
cat >"$NETDIR/share/read" <<'END'
import os, struct, sys
at, rest = 0, b""
while d := os.read(0, 65536):
    rest += d
    n = len(rest) // 8
    for i, v in enumerate(struct.unpack(">%dQ" % n, rest[:n * 8])):
        if v != at + i: sys.exit("at %d came %d" % (at + i, v))
    at += n
    rest = rest[n * 8:]
    if os.path.exists(sys.argv[1] + ".look"):
        with open(sys.argv[1] + ".new", "w") as f: print(at, file=f)
        os.rename(sys.argv[1] + ".new", sys.argv[1] + ".at")
        os.unlink(sys.argv[1] + ".look")
with open(sys.argv[1], "w") as f: print(at, file=f)
END
# `try PATH`: like `write`, but non-blocking. Create PATH.full when the pipe is full.
cat >"$NETDIR/share/try" <<'END'
import os, select, struct, sys
os.set_blocking(1, False)
n, rest = 0, b""
while rest or not os.path.exists(sys.argv[1]):
    if not rest:
        rest = b"".join(struct.pack(">Q", n + i) for i in range(512))
        n += 512
    if os.get_blocking(1): sys.exit("it waits now")
    try: rest = rest[os.write(1, rest):]
    except BlockingIOError:
        open(sys.argv[1] + ".full", "w").close()
        select.select([], [1], [], 0.1)
os.close(1)
with open(sys.argv[1], "w") as f: print(n, file=f)
END
# `later PATH CMD...`: run CMD once PATH exists.
printf '#!/bin/sh\nuntil [ -e "$1" ]; do sleep 0.02; done\nshift\nexec "$@"\n' >"$NETDIR/share/later"
chmod +x "$NETDIR/share/later"
check_progress() # NAME: wait until more data arrives
{
	touch "$NETDIR/share/$1.look"
	wait_for "$1 makes progress" 10 test -e "$NETDIR/share/$1.at"
	rm "$NETDIR/share/$1.at"
}

# Succeed if both programs are on n1 and share one ordinary pipe, of which ssi-streams holds no end.
# shellcheck disable=SC2016
native()
{
	on n1 sh -c 'end() { readlink "/proc/$(pgrep -f "^python3 /share/$1 ")/fd/$2"; }
		pipe=$(end write 1) && [ "$pipe" = "$(end read 0)" ] && ! ls -l "/proc/$(pgrep -x ssi-streams)/fd" | grep -F "$pipe" >/dev/null'
}
runs() { same_value n1 apps ".[] | select(.app == \"$1\").state" running; }

# Print one line per pipe from `netctl streams`. Skip vm-agent, because in a VM the output of a command is
# also a pipe.
pipes() { get "$1" streams '.[] | select(.kind == "pipe" and .peer_program != "vm-agent") | "\(.app) \(.node) \(if .peer_app == "" then .peer_program else .peer_app end) \(.peer_node) \(.peer_address)"'; }

wires() { on n1 ss -Htnp state established | awk '/ssi-streams/ && $4 ~ /^10\./ { print $3, $4 }' | sort; }

# The new netd reconciles the supervisors that wait on the home node.
restart_keeps_wires()
{
	local before
	before=$(wires)
	assert test -n "$before"
	restart_netd n1
	check_progress one
	assert_eq "$(wires)" "$before" "the inter-node connections after a restart of netd"
}

step "two applications in a pipeline migrate apart and back together"
on n1 sh -c 'ssi-run --name writes python3 /share/write /share/written | ssi-run --name reads python3 /share/read /share/one; echo $?' >"$TMP/out" 2>&1 &
shell=$!
wait_for "both run" 10 runs writes
wait_for "both run" 10 runs reads
check_progress one
declare -A at=([writes]=n1 [reads]=n1)
for move in "writes n2" "reads n3" "writes n3" "reads n2" "writes n1" "reads n1"; do
	# shellcheck disable=SC2086
	on n1 netctl migrate $move
	check_progress one
	[ "$move" != "writes n2" ] || restart_keeps_wires
	at[${move% *}]=${move#* }
	case "${at[writes]} ${at[reads]}" in
	"n1 n1" | "n3 n3") assert_empty pipes n2 ;;
	"n3 n2") assert_eq "$(pipes n2)" "reads ${at[reads]} writes ${at[writes]} " ;; # the end that has left is listed first
	*) assert_eq "$(pipes n2)" "writes ${at[writes]} reads ${at[reads]} " ;;
	esac
done
assert native
check_progress one
touch "$NETDIR/share/written"
wait $shell
assert_eq "$(tail -n 1 "$TMP/out")" 0 "$(cat "$TMP/out")"
assert_eq "$(cat "$NETDIR/share/one")" "$(cat "$NETDIR/share/written")"

full || exit 0
step "a named pipe that exists only on the home node"
on n1 mkfifo /run/named
on n1 sh -c 'exec python3 /share/read /share/named </run/named' 2>"$TMP/err" &
shell=$!
on n1 ssi-run --detach --name named sh -c 'exec python3 /share/write /share/number >/run/named'
check_progress named
on n1 netctl migrate named n2 --dry-run | tee "$TMP/dry"
assert_match "$(cat "$TMP/dry")" 'connection with python3 .*, which stays on this node, is preserved'
for to in n2 n1 n3; do
	on n1 netctl migrate named $to
	check_progress named
	[ $to = n1 ] || assert_eq "$(pipes n1)" "named $to python3 n1 /run/named"
done
touch "$NETDIR/share/number"
wait $shell || fail "$(cat "$TMP/err")"
assert_eq "$(cat "$NETDIR/share/named")" "$(cat "$NETDIR/share/number")"

step "a non-blocking writer gets EAGAIN from a full pipe on every node, and all data eventually arrives"
on n1 sh -c 'ssi-run --name full python3 /share/try /share/tried | /share/later /share/go python3 /share/read /share/came' 2>"$TMP/err" &
shell=$!
for to in n2 n3 n1; do
	wait_for "the pipe is full" 10 test -e "$NETDIR/share/tried.full"
	on n1 netctl migrate full $to
	rm "$NETDIR/share/tried.full"
done
touch "$NETDIR/share/go"
check_progress came
touch "$NETDIR/share/tried"
wait $shell || fail "$(cat "$TMP/err")"
assert_eq "$(cat "$NETDIR/share/came")" "$(cat "$NETDIR/share/tried")"

step "unread data and EOF are migrated with an application that is not reading"
on n1 sh -c 'head -c 3000000 /usr/bin/python3 | tee /share/sent | ssi-run --name late /share/later /share/late sha1sum' >"$TMP/sum" &
shell=$!
wait_for "the application runs" 10 runs late
for to in n2 n3 n1; do
	on n1 netctl migrate late $to
done
touch "$NETDIR/share/late"
wait $shell
assert_eq "$(cat "$TMP/sum")" "$(sha1sum <"$NETDIR/share/sent")"

step "after the reader exits, the next write raises SIGPIPE and ssi-run exits with 141"
# shellcheck disable=SC2016
on n1 bash -c 'ssi-run --name ends yes | /share/later /share/end head -c 100000 >/run/head; echo ${PIPESTATUS[*]}' >"$TMP/status" &
shell=$!
wait_for "the application runs" 10 runs ends
on n1 netctl migrate ends n2
touch "$NETDIR/share/end"
wait $shell
assert_eq "$(cat "$TMP/status")" "141 0"
assert_eq "$(on n1 stat -c %s /run/head)" 100000
