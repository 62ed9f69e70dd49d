#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application migrates without its parent, ssi-init, and never sees its parent PID change.
# If it has orphaned background processes, they are migrated together with ssi-init.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# The program exits if its parent changes or dies. SIGUSR1 creates one orphan; SIGUSR2 creates short-lived
# orphans continuously.
program='
import ctypes, os, signal, time
ctypes.CDLL(None).prctl(1, signal.SIGKILL, 0, 0, 0)
parent, again = os.getppid(), False
def leave(seconds):
    if os.fork() == 0:
        if os.fork() == 0:
            os.execvp("sleep", ["sleep", str(seconds)])
        os._exit(0)
    os.wait()
def often(*_):
    global again
    again = True
signal.signal(signal.SIGUSR1, lambda *_: leave(7777))
signal.signal(signal.SIGUSR2, often)
while os.getppid() == parent:
    if again:
        leave(0.02)
    time.sleep(0 if not again else 0.01)
'
on n1 ssi-run --detach --name busy python3 -c "$program" >/dev/null
# its NODE FIELD: print a ps field of the program.
its() { on "$1" ps -o "$2=" -p "$(on "$1" pgrep -o -x python3)" | tr -d ' '; }
orphans() { on "$1" pgrep -c -f 'sleep 7777' || :; }
# there NODE ORPHANS: check that the program runs on NODE with ORPHANS orphans.
there()
{
	assert_eq "$(get n1 apps '.[0] | "\(.node) \(.state)"')" "$1 running"
	assert_eq "$(on "$1" ps -o comm= -p "$(its "$1" ppid)")" ssi-init "its parent"
	assert_eq "$(its "$1" sid)" "$(its "$1" ppid)" "its session"
	assert_eq "$(orphans "$1")" "$2" "processes in the background"
}
there n1 0

step "migrate without orphans"
for to in n2 n3 n1; do
	on n1 netctl migrate busy $to
	there $to 0
done

step "migrate with an orphan"
on n1 netctl signal busy USR1
wait_for "the orphan exists" 5 there n1 1
for to in n2 n3; do
	on n1 netctl migrate busy $to
	there $to 1
done

step "migrate with short-lived orphans"
on n3 pkill -f 'sleep 7777'
on n1 netctl migrate busy n1
on n1 netctl signal busy USR2
for to in n2 n3 n1 n2 n3 n1; do
	on n1 netctl migrate busy $to
	there $to 0
done

step "ssi-run returns the exit status of a program that exits immediately on the target node"
on n2 touch /run/there
on n1 ssi-run --name brief python3 -c '
import os
while not os.path.exists("/run/there"):
    pass
os._exit(7)' &
wait_get n1 apps 'map(select(.app == "brief" and .state == "running")) | length' 1
on n1 netctl migrate brief n2 || :
assert_fails 7 wait $!
wait_get n1 apps 'map(select(.app == "brief")) | length' 0
