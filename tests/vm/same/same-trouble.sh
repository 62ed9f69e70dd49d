#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: client
# Stress tests for the TCP bypass: fuzzed netlink messages, allocation failures, and module unload under
# traffic or with a blocked writer. On the debug kernel, tests/run checks the kernel log for bugs. On a
# stock kernel, the test measures the memory cost of IDLE=N idle connections.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
tmpdir
same_share count-client count-server
on client modprobe dynstream

step "fuzzed and unprivileged netlink requests"
apart client "/share/same messages ${MESSAGES:-2000} ${STRESS_SEED:-1}"
assert_fails 2 on client setpriv --reuid 1000 /share/same named true
assert_fails 2 on client unshare -Urn /share/same named true

step "the bypass is enabled for a cgroup in one network namespace only"
before=$(calls client)
talk='/share/count-server 7100 & until /share/count-client -i 1 -n 20 127.0.0.1 7100 >/dev/null 2>&1; do sleep 0.1; done; kill $!'
assert_eq "$(on client /share/same named unshare -n sh -c "ip link set lo up; $talk; /share/same ways" | head -n 1)" "short 0"
assert_eq "$(calls client)" "$before" "calls of another namespace"
on client /share/same named sh -c "$talk"
assert more_calls client short $((before + 20))

if on client test -e /proc/self/fail-nth; then
	step "each allocation fails in turn"
	on client sh -c 'cd /sys/kernel/debug; for f in failslab fail_page_alloc; do echo 0 >$f/verbose; echo N >$f/ignore-gfp-wait; done'
	on client /share/same starved
else
	step "memory cost of idle connections, and cgroup accounting of unread data"
	# shellcheck disable=SC2016
	on client sh -ec 'cd /sys/fs/cgroup; echo +memory >cgroup.subtree_control; mkdir -p idle; echo $$ >idle/cgroup.procs
		exec /share/same memory $0' "${IDLE:-10000}"
fi

step "rmmod fails without blocking while a writer sleeps in the module on a socket converted to kTLS"
at_exit "rm -f '$share/go'"
on client /share/same blocked /share/go >"$TMP/blocked" &
BLOCKED=$!
wait_for "the writer" 30 grep -q blocked "$TMP/blocked"
assert_fails 1 on client timeout 60 rmmod dynstream
touch "$share/go"
wait $BLOCKED
wait_for "the module can be unloaded" 20 unloaded client

step "load and unload the module under traffic"
on client sh -c '/share/count-server 7101 & until /share/count-client -n 1 127.0.0.1 7101 >/dev/null 2>&1; do sleep 0.1; done
	/share/count-client -i 5 127.0.0.1 7101 | tail -n 1; kill $!' >"$TMP/count" &
COUNT=$!
connected() { on client ss -Htn state established dport = :7101 | has .; }
wait_for "the client" 30 connected
for ((i = 0; i < 3; i++)); do
	on client modprobe dynstream
	# Unload immediately, while timers are pending and the module still tracks closed sockets.
	on client sh -ec "/share/same stress 1 $((2 * ${SLOW:-1})); rmmod dynstream"
done
on client pkill -TERM -x count-client
wait $COUNT
assert_match "$(cat "$TMP/count")" 'resets=0 reconnects=0 wrong=0'
