#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a named pipe follows its reader, keeps the order of each writer, has its path on every node, and needs no third node.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

# `write PATH NAME`: write numbered lines as fast as possible until /share/enough exists.
cat >"$NETDIR/share/write" <<'END'
import itertools, os, sys
fd = os.open(sys.argv[1], os.O_WRONLY)
for n in itertools.count():
    if os.path.exists("/share/enough"): break
    os.write(fd, b"%s %d %s\n" % (sys.argv[2].encode(), n, b"x" * 900))
END
# `read PATH`: check the lines so slowly that all buffers stay full.
cat >"$NETDIR/share/read" <<'END'
import collections, os, sys, time
counts = collections.Counter()
for line in open(sys.argv[1]):
    name, n, rest = line.split()
    if int(n) != counts[name] or len(rest) != 900: sys.exit(f"{name} {n} came in place of {counts[name]}")
    if not counts[name]: print(name, "writes", flush=True)
    counts[name] += 1
    time.sleep(0.001)
print("complete" if os.path.exists("/share/enough") else "early end", flush=True)
time.sleep(1000)
END
start() { on n2 ssi-run --detach --name "$1" "${@:2}"; }
move() { for each; do on n1 netctl migrate "${each%>*}" "${each#*>}" || fail "$(on n1 netctl logs reader)"; done; }
stop() { for app; do on n1 netctl signal "$app" KILL; done; }

step "an application that starts away from its home finds the home's pipes at once"
# The many descriptors make the home's search for readers slow.
on n3 python3 -c 'import os, resource, shutil, socket
resource.setrlimit(resource.RLIMIT_NOFILE, [most := resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
os.mkdir("/run/first"); os.mkfifo("/run/first/idle"); os.mkfifo("/run/first/read")
fd = os.open("/run/first/read", os.O_RDWR)
for _ in range(min(most - 100, 60000)): os.open("/", os.O_PATH)
(server := socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)).bind("/run/first/socket")
line = os.read(fd, 100); shutil.rmtree("/run/first"); open("/share/first", "wb").write(line)' &
wait_for "the home has its socket" 10 on n3 test -S /run/first/socket
on n1 ssi-run --home n3 sh -c 'test -p /run/first/idle && test -p /run/first/read && echo found >/run/first/read' ||
	fail "a pipe has no path"
wait_for "the reader has the line" 10 grep -qs found "$NETDIR/share/first"

step "the migration is refused if the target cannot provide the path"
on n2 sh -c 'mkdir /var/lib/only-n2; mkfifo /var/lib/only-n2/pipe /var/lib/only-n2/awaited /run/taken /run/awaited'
on n3 mkfifo /run/taken /run/awaited
on n3 sh -c 'cat /run/awaited >/share/awaited' &>/dev/null &
start second sh -c 'exec 3<>/run/awaited; echo ready; exec sleep 1000'
start lacks sh -c 'exec 3<>/var/lib/only-n2/pipe; echo ready; exec sleep 1000'
start waits sh -c 'echo ready; echo >/var/lib/only-n2/awaited'
start taken sh -c 'exec 3<>/run/taken; echo ready; exec sleep 1000'
on n3 ssi-run --detach --name rival sh -c 'exec 3<>/run/taken; echo ready; exec sleep 1000'
for app in second lacks waits taken rival; do wait_for "$app is ready" 10 log_has n1 $app ready; done
assert_command 1 'only-n2/pipe.*is missing on the target' n1 netctl migrate lacks n1
assert_command 1 'only-n2/awaited.*is missing on the target' n1 netctl migrate waits n1
assert_command 1 '/run/awaited.*uses this named pipe' n1 netctl migrate second n3
on n3 timeout 5 sh -c 'echo first >/run/awaited' || fail "the target's reader has seen an end of file"
move 'rival>n1'
assert_command 1 '/run/taken.*uses this named pipe' n1 netctl migrate taken n1
stop second lacks waits taken rival

# The result is checked at the end, because the reader must stay away for more than ten seconds.
on n2 mkfifo /run/busy
start busy sh -c 'echo ready; read -r job </run/busy; echo "$job"; until [ -e /share/return ]; do sleep 0.2; done; cat /run/busy; exec sleep 1000'
wait_for "the reader waits" 10 log_has n1 busy ready
move 'busy>n3'
on n2 sh -c 'printf "first\nrest\n" >/run/busy'
wait_for "the reader is busy" 10 log_has n1 busy first
on n3 sh -c 'echo queued >/run/busy' &>/dev/null &
return_at=$((SECONDS + 13))

step "a program that waits in open() does not count as the reader of a pipe that it may not read"
on n3 setpriv --reuid 65534 --regid 65534 --clear-groups sh -c \
	'mkfifo /tmp/own; timeout 3 cat /tmp/own & sleep 0.2; ln -sf /run/guarded /tmp/own; wait; rm /tmp/own' &
swaps=$!
on n2 mkfifo -m 600 /run/guarded
on n2 sh -c 'exec cat <>/run/guarded >/share/guarded' &>/dev/null &
wait_for "the pipe has its path" 10 on n3 test -p /run/guarded
sleep 1
on n3 timeout 1 sh -c 'echo private >/run/guarded' || fail "the writer has found no reader"
wait_for "the reader has the line" 10 grep -q private "$NETDIR/share/guarded"
wait $swaps

step "the unread pipes of one user are limited, and do not hide those of others"
on n2 sh -c 'mkdir -m 777 /tmp/many; mkfifo /tmp/many/before
	cd /tmp/many; seq 600 | setpriv --reuid 65534 xargs mkfifo; mkfifo after'
wait_for "the other user's pipes have their paths" 10 on n3 test -p /tmp/many/before -a -p /tmp/many/after
on n2 sh -c 'cd /tmp/many; seq 601 900 | setpriv --reuid 65534 xargs mkfifo; mkfifo last'
wait_for "a later pipe has its path" 10 on n3 test -p /tmp/many/last
(($(on n3 find /tmp/many -user 65534 | wc -l) <= 256)) || fail "the user has too many inlets"

step "the target creates the inlets before the application resumes"
start prompt sleep 1000
on n1 sh -c 'mkdir /run/netssi/faults; : >/run/netssi/faults/processes.wait'
move 'prompt>n1' &
wait_for "the inlets" 10 on n1 test -p /tmp/many/last
on n1 rm -r /run/netssi/faults
wait $! || fail "the migration has failed"
on n2 rm -r /tmp/many

step "an idle pipe of a node's own home does not become an inlet of another home"
on n1 mkfifo /run/same /run/listed
on n1 ssi-run --detach --name stray sleep 1000
move 'stray>n3'
wait_for "n1 lists its pipes" 10 on n3 test -p /run/listed
on n2 mkfifo /run/same
on n2 sh -c 'exec cat <>/run/same >/share/same' &>/dev/null &
start same sh -c 'exec 3>/run/same; echo ready; until [ -e /share/arrived ]; do sleep 0.1; done; echo relayed >&3; exec sleep 1000'
wait_for "the writer is ready" 10 log_has n1 same ready
move 'same>n1'
touch "$NETDIR/share/arrived"
wait_for "the reader has the line" 10 grep -q relayed "$NETDIR/share/same"
! on n1 timeout 0.5 sh -c 'echo private >/run/same' || fail "the writer has reached the other home's reader"
stop prompt stray same

step "a migrated application reaches an outside reader that waits in open()"
on n2 mkfifo /run/outside
on n2 sh -c 'while cat /run/outside >>/share/outside; do :; done' &>/dev/null &
start late sh -c 'until [ -e /share/go ]; do sleep 0.1; done; for i in 1 2; do echo $i >/run/outside; sleep 0.5; done'
move 'late>n3'
on n3 sh -c 'group=/sys/fs/cgroup/delegated/ssi.slice/ssi-late.scope; mkdir -p $group; echo 0 >$group/cgroup.procs
	mkfifo /run/unrelated; exec sleep 2 <>/run/unrelated'
on n2 test ! -e /run/unrelated || fail "a cgroup with the application's name counts as the application"
touch "$NETDIR/share/go"
both_lines() { [ "$(xargs <"$NETDIR/share/outside")" = "1 2" ]; }
wait_for "both lines" 10 both_lines

step "a writer waits for the reader of a pipe that has none, and a reader can open it on any node"
on n2 mkfifo /run/idle
start early sh -c 'until [ -e /share/write-now ]; do sleep 0.1; done; echo early >/run/idle; echo written; exec sleep 1000'
start maker sh -c 'mkfifo /tmp/made; echo ready; until [ -e /share/read-now ]; do sleep 0.1; done; cat /run/idle; rm /tmp/made; mkfifo /tmp/away; exec sleep 1000'
wait_for "the pipe is made" 10 log_has n1 maker ready
move 'early>n3'
on n3 test -p /run/idle -a -p /tmp/made || fail "the application has arrived without its home's pipes"
touch "$NETDIR/share/write-now"
move 'maker>n1' 'early>n1' 'early>n3'
on n2 mkfifo /tmp/later
wait_for "a new pipe has its path" 10 on n3 test -p /tmp/later
for node in n1 n2 n3; do on $node test -p /tmp/made || fail "$node lacks the application's pipe"; done
! log_has n1 early written || fail "the writer has not waited"
touch "$NETDIR/share/read-now"
wait_for "the reader has the line" 10 log_has n1 maker early
for node in n2 n3; do wait_for "the removed pipe is gone from $node" 10 on $node test ! -e /tmp/made; done
wait_for "a pipe that is made away from home has its path" 10 on n3 test -p /tmp/away
stop early maker

step "servers that open their pipe for each writer lose no line"
on n2 mkfifo /run/each
start each sh -c 'while :; do read -r line </run/each && echo "$line"; done >/share/each'
start all sh -c 'mkfifo /tmp/all; while :; do while read -r line; do echo "$line"; done </tmp/all; done >/share/all'
wait_for "the server has made its pipe" 10 on n2 test -p /tmp/all
# On one machine, too, a line can be lost if a writer opens the pipe just before the reader closes it.
on n2 sh -c 'n=0; until [ -e /share/counted ]; do n=$((n + 1)); echo $n >/run/each; echo $n >/tmp/all; sleep 0.1; done; echo $n >/share/count' &
move 'each>n3' 'all>n1' 'each>n1' 'all>n2' 'each>n2' 'all>n3'
touch "$NETDIR/share/counted"
wait $! || fail "the writer has failed"
has_all() { [ "$(xargs <"$NETDIR/share/$1")" = "$(seq "$(cat "$NETDIR/share/count")" | xargs)" ]; }
for app in each all; do (wait_for "$app has all lines" 10 has_all $app) || fail "$(xargs <"$NETDIR/share/$app")"; done
stop each all

step "a writer does not overtake what it has written before it closed the pipe"
cat >"$NETDIR/share/letters" <<'END'
for letter in a b c; do
	until [ -e /share/$letter ]; do sleep 0.05; done
	head -c 70000 /dev/zero | tr '\0' $letter >/run/letters
	echo "wrote $letter"
done
exec sleep 1000
END
on n2 mkfifo /run/letters
start behind sh -c 'exec <>/run/letters; echo ready; until [ -e /share/d ]; do sleep 0.05; done
	echo "got $(dd bs=100 count=210000 iflag=count_bytes,fullblock status=none | tr -s abc)"; exec sleep 1000'
start letters sh /share/letters
wait_for "the reader is ready" 10 log_has n1 behind ready
move 'behind>n3'
for each in 'a n1' 'b n3'; do
	touch "$NETDIR/share/${each% *}"
	wait_for "the writer has closed the pipe" 10 log_has n1 letters "wrote ${each% *}"
	move "letters>${each#* }"
done
touch "$NETDIR/share/c"
sleep 0.2
touch "$NETDIR/share/d"
wait_for "the reader has all data" 10 log_has n1 behind got
log_has n1 behind 'got abc$' || fail "the writer has overtaken its data: $(on n1 netctl logs behind)"
stop behind letters

step "a writer does not take a copy of the unread data that another writer keeps"
on n2 mkfifo /run/twice
start twice sh -c 'exec 4<>/run/twice 3>/run/twice; echo once >&3; exec 4<&-; echo ready; exec sleep 1000'
wait_for "the writer is ready" 10 log_has n1 twice ready
start waiter sh -c 'echo ready; exec 3>/run/twice; echo opened; exec sleep 1000'
wait_for "the second writer waits" 10 log_has n1 waiter ready
assert_command 1 'pending-input' n1 netctl migrate twice n3
on n2 sh -c ': </run/twice'
wait_for "the second writer has the pipe" 10 log_has n1 waiter opened
assert_command 1 'pending-input' n1 netctl migrate twice n3
stop twice waiter

step "a writer waits in open() while relayed data waits for the reader"
on n2 mkfifo /run/rest
start rest sh -c 'echo ready; read -r job </run/rest; echo "$job"; until [ -e /share/rest ]; do sleep 0.1; done
	until [ "$job" = third ]; do job=$(tee -a /share/jobs </run/rest | tail -1); done; echo "$job"; exec sleep 1000'
wait_for "the reader waits" 10 log_has n1 rest ready
move 'rest>n1'
on n2 sh -c 'printf "first\nsecond\n" >/run/rest'
wait_for "the reader is busy" 10 log_has n1 rest first
has_no_reader() { ! on "$1" dd if=/dev/null of=/run/rest oflag=nonblock status=none 2>/dev/null; }
wait_for "the pipe has no reader" 10 has_no_reader n1
move 'rest>n3'
wait_for "the migrated pipe has no reader" 10 has_no_reader n3
on n3 sh -c 'echo third >/run/rest' &
touch "$NETDIR/share/rest"
wait_for "the reader has all lines" 10 log_has n1 rest third
assert_eq "$(xargs <"$NETDIR/share/jobs")" "second third" "the later lines"
stop rest

step "a removed pipe follows its reader too"
on n2 mkfifo /run/removed
start hears sh -c 'exec </run/removed; rm /run/removed; exec cat'
start says sh -c 'exec >/run/removed; while echo "$(cat /share/word)"; do sleep 0.1; done 2>/dev/null'
wait_for "the pipe is removed" 10 on n2 test ! -e /run/removed
move 'says>n3' 'hears>n3' 'hears>n1'

step "a writer does not overtake its data that another writer has taken along, and the pipe gets its size back"
cat >"$NETDIR/share/hold" <<'END'
import fcntl, os, sys, time
def until(name):
    while not os.path.exists("/share/" + name): time.sleep(0.02)
fd = os.open("/run/" + sys.argv[2], os.O_RDONLY if sys.argv[1] == "read" else os.O_WRONLY)
print("ready", flush=True)
if sys.argv[1] == "read":
    until("drain")
    data = b"".join(iter(lambda: os.read(fd, 65536), b""))
    print("ordered" if data == bytes(sorted(data)) else "overtaken", flush=True)
    while fcntl.fcntl(fd, fcntl.F_GETPIPE_SZ) != 65536: time.sleep(0.1)
    print("shrunk", flush=True)
elif sys.argv[1] == "write":
    until("fill-" + sys.argv[2])
    os.set_blocking(fd, False)
    for _ in range(100):
        try:
            while os.write(fd, b"a" * 4096): pass
        except BlockingIOError: time.sleep(0.005)
    print("full", flush=True)
    os.set_blocking(fd, True)
    until("drain")
    os.write(fd, b"b")
else:
    until("drain")
os.close(fd)
time.sleep(1000)
END
on n1 mkfifo /run/order /run/size
for each in 'slow read order' 'ahead write order' 'beside idle order' 'small read size' 'fills write size'; do
	read -r app role pipe <<<"$each"
	on n1 ssi-run --detach --name "$app" python3 /share/hold "$role" "$pipe"
done
for app in slow ahead beside small fills; do wait_for "$app is ready" 10 log_has n1 $app ready; done
move 'slow>n2' 'small>n2'
touch "$NETDIR/share/fill-size"
wait_for "fills has filled all buffers" 10 log_has n1 fills full
move 'fills>n2'
cluster cut n2 n3
touch "$NETDIR/share/fill-order"
wait_for "ahead has filled all buffers" 10 log_has n1 ahead full
move 'beside>n3' 'ahead>n2'
touch "$NETDIR/share/drain"
sleep 0.5
cluster heal n2 n3
wait_for "the reader has all data" 30 log_has n1 slow 'ordered|overtaken'
log_has n1 slow ordered || fail "the writer has overtaken its data"
wait_for "the pipe has its size" 10 log_has n1 small shrunk
stop slow ahead beside small fills

step "two writers keep their order while all buffers are full, and use the pipe itself on the reader's node"
on n2 sh -c 'mkdir /run/lines; mkfifo /run/lines/pipe'
start reader python3 /share/read /run/lines/pipe
for app in one two; do
	start $app python3 /share/write /run/lines/pipe $app
	wait_for "$app writes" 10 log_has n1 reader "$app writes"
done
move 'one>n3' 'two>n3' 'reader>n3'
wait_get n1 streams 'map(select(.peer_address == "/run/lines/pipe")) | length' 0
move 'reader>n1' 'one>n1' 'two>n2' 'reader>n2' 'reader>n3' 'two>n1' 'one>n3' 'two>n3' 'one>n1' 'reader>n1' 'reader>n3'

step "a writer that was admitted while the reader was busy loses no data"
sleep $((return_at > SECONDS ? return_at - SECONDS : 0))
touch "$NETDIR/share/return"
wait_for "the reader has the second job" 10 log_has n1 busy queued
stop busy

step "the first node can be removed"
on n1 netctl drain n2
assert_command 1 'n2 is up; run `netctl leave` on that node' n1 netctl leave n2
on n2 netctl leave
cluster kill n2
echo still >"$NETDIR/share/word"
wait_for "the removed pipe works" 10 log_has n1 hears still
touch "$NETDIR/share/enough"
wait_for "the reader has all lines" 20 log_has n1 reader complete
