#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A write that this release continues also survives on the previous release. A sleep survives under a supervisor of
# that release, whose CRIU loads the library of this release.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
tmpdir
cluster_up 2
cluster_form 2
long_lease

prints() { on n1 netctl logs "$1" | has "$2"; }

on n1 ssi-run --detach --name sleeper python3 -uc 'import ctypes; print("sleeps"); ctypes.CDLL(None).sleep(3600)'
wait_for "the sleep" 10 prints sleeper sleeps
upgrade n1

step "a write that has begun migrates to the previous release and back"
on n1 ssi-run --detach --name writer python3 -uc 'import os, signal, threading
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
source, sink = os.pipe()
threading.Thread(target=lambda: print("wrote", os.write(sink, bytes(1 << 20)))).start()
os.read(source, 1)
print("waits")
signal.sigwait([signal.SIGUSR1])
while os.read(source, 1 << 20): pass'
wait_for "the write" 10 prints writer waits
on n1 netctl checkpoint writer /share/writer --leave-running
on n1 netctl migrate writer n2
on n1 netctl migrate writer n1
on n1 netctl signal writer USR1
wait_for "the whole count" 10 prints writer "wrote 1048576"

step "the sleep continues after a dump and a migration"
on n1 netctl checkpoint sleeper /share/sleeper --leave-running
on n1 netctl migrate sleeper n2
assert_eq "$(get n1 "apps sleeper" '.[0] | "\(.state) \(.node)"')" "running n2"
