#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A dry run names the memory that lengthens the freeze or that multiplies, and a result gives the true reason why a
# child was not a worker process.
export NETD_VERIFY=0
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease

cat >"$NETDIR/share/family.py" <<'END'
import fcntl, os, sys, time

def fill(mb):
    return os.urandom(1 << 20) * mb

def fork(n, work=lambda: None):
    for _ in range(n):
        r, w = os.pipe()
        if os.fork() == 0:
            os.close(r)
            kept = work()
            os.close(w)
            time.sleep(1e6)
        os.close(w)
        os.read(r, 1)
        os.close(r)

def lock():
    file = open("/share/family.py")
    fcntl.flock(file, fcntl.LOCK_SH)
    return file, fill(8)

def groups():
    os.setgroups(range(70))
    return fill(8)

if sys.argv[1] == "caches":
    fork(6, lambda: fill(20))
    scratch = open("/share/scratch", "wb")
    scratch.write(fill(70))
    os.unlink("/share/scratch")
elif sys.argv[1] == "generations":
    for _ in range(2):
        model = fill(40)
        fork(4)
else:
    fork(4)
    fork(1, lock)
    fork(1, groups)
print("ready", flush=True)
time.sleep(1e6)
END
is_ready() { on n1 netctl logs "$1" | has ready; }
start()
{
	on n1 ssi-run --detach --name "$1" python3 /share/family.py "$1"
	wait_for "$1 is ready" 40 is_ready "$1"
}
reasons() { on n1 netctl migrate "$1" n2 -j | jq -r '.[0].workers | "\(.forked) forked", (.reasons[] | "\(.processes) \(.reason)")'; }

step "the pages of workers and deleted files are in the estimate"
start caches
dry=$(on n1 netctl migrate caches n2 --dry-run)
assert_match "$dry" 'note: 1[23][0-9] MB that worker processes do not share with their parent are compared during the freeze'
assert_match "$dry" 'note: (69|70) MB in deleted files'
lacks 'more memory' <<<"$dry"
on n1 netctl signal caches KILL

step "the children of a replaced generation are left to CRIU, and their growth is announced"
start generations
assert_match "$(on n1 netctl migrate generations n2 --dry-run)" 'note: the application needs 1[12][0-9] MB more memory'
assert_eq "$(reasons generations)" "4 forked
4 shares more than 32 MB with other processes but not with its parent"
on n1 netctl signal generations KILL

step "a child that the tracker has followed keeps its real obstacle"
start obstacles
assert_eq "$(reasons obstacles)" "4 forked
1 has more than 64 groups, or credentials that its parent cannot give it
1 holds a file lock or a SEM_UNDO adjustment"
