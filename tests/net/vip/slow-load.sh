#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that commands wait for a node whose data path takes long to load, as it does on a busy machine, and that
# the node keeps its lease meanwhile.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
SECOND=10.77.0.101
STALL_SECONDS=45 # longer than every time limit for a node that has loaded its data path

on n1 ssi-run --detach --name moved count-server 7001
on n3 ssi-run --detach --name saved count-server 7002
wait_get n1 'ports :7001' length 1
wait_get n1 'ports :7002' length 1
on n3 netctl checkpoint saved /var/lib/netssi/saved
wait_get n1 apps length 1
# A local connection can migrate only if the target confirms that it can relay one.
on n1 sh -c 'setsid -f count-server 7003 >/dev/null 2>&1'
wait_for "the local server" 5 on n1 nc -z 127.0.0.1 7003
on n1 ssi-run --detach --name local count-client -i 200 127.0.0.1 7003

step "n3 boots, and its loader blocks when it opens the kernel's BTF"
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3").state' dead 20
NETD=0 cluster start n3
# The file is a private copy, because all clusters share the original.
on n3 sh -c 'cp /sys/kernel/btf/vmlinux /run/btf && mount --bind /run/btf /sys/kernel/btf/vmlinux'
on n3 python3 - <<'END' &
import ctypes, os, signal
FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_OPEN_PERM, AT_FDCWD = 4, 1, 0x10000, -100
libc = ctypes.CDLL(None)
events = libc.fanotify_init(FAN_CLASS_CONTENT, os.O_RDONLY)
assert libc.fanotify_mark(events, FAN_MARK_ADD, ctypes.c_uint64(FAN_OPEN_PERM), AT_FDCWD, b"/run/btf") == 0
open("/run/armed", "w").close()
os.read(events, 4096)
open("/run/blocked", "w").close()
signal.pause()
END
wait_for "the trap" 10 on n3 test -e /run/armed
cluster netd n3 start
wait_for "the loader blocks" 20 on n3 test -e /run/blocked
wait_get n1 nodes '.[] | select(.node == "n3").state' up 20
incarnations=$(get n1 nodes '.[].incarnation')

step "commands wait for the loader"
declare -A pids
# begin NAME NODE ARG...
begin()
{
	on "$2" netctl "${@:3}" >"$TMP/$1" 2>&1 &
	pids[$1]=$!
}
begin new-vip n1 vip add $SECOND/24
begin same-vip n2 vip add $VIP/24
begin migration n1 migrate moved n3
begin local-migration n1 migrate local n3
begin restore n3 restore /var/lib/netssi/saved
sleep $STALL_SECONDS
ended=''
for name in "${!pids[@]}"; do
	kill -0 "${pids[$name]}" 2>/dev/null || ended+=$'\n'"$name: $(tail -n 1 "$TMP/$name")"
done
[ -z "$ended" ] || fail "these commands did not wait:$ended"

step "the commands succeed once the data path has loaded"
on n3 pkill -x python3
for name in "${!pids[@]}"; do
	wait "${pids[$name]}" || fail "$name: $(cat "$TMP/$name")"
done
assert_eq "$(get n1 vips '[.[].state] | join(" ")')" "up up"
assert_eq "$(get n1 apps '[.[].node] | join(" ")')" "n3 n3 n3"
for port in 7001 7002; do
	wait_for "port $port" 5 on client nc -z -w 2 $VIP $port
done
assert_eq "$(get n1 nodes '.[].incarnation')" "$incarnations" "the nodes' incarnations"
