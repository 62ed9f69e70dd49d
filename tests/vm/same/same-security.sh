#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: client
# Verifies that the TCP bypass obeys a security module that starts to refuse an established connection.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
same_share count-client count-server
cp "$TEST_O/bpf/refuse.bpf.o" "$share/"
at_exit "rm -f '$share/refuse.bpf.o'"
on client modprobe dynstream
on client sh -c 'mountpoint -q /sys/fs/bpf || mount -t bpf bpf /sys/fs/bpf'
retransmits() { on client ss -Htni state established dport = :7100 | has 'backoff:'; }

for address in 127.0.0.1 ::1; do
	step "$address: refused data is not delivered, and the bypass resumes afterwards"
	on client /share/same named sh -c "/share/count-server 7100 &
		until /share/count-client -n 1 $address 7100; do sleep 0.1; done
		/share/count-client -i 20 $address 7100; status=\$?; kill \$!; exit \$status" >/dev/null &
	talk=$!
	goes client
	on client bpftool prog load /share/refuse.bpf.o /sys/fs/bpf/refuse autoattach
	wait_for "TCP retransmits the refused request" 30 retransmits
	assert more_calls client watched 0
	on client rm /sys/fs/bpf/refuse
	goes client
	on client pkill -TERM -x count-client
	wait $talk || fail "the connection broke"
done
wait_for "the module can be unloaded" 20 unloaded client
