#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that nodes with adjacent protocol versions interoperate, that other combinations get a clear error,
# and that BPF maps with a different ABI are replaced without interrupting traffic.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
cp "$TEST_O/bin/netd-next" "$TEST_O/bin/netd-far" "$NETDIR/share/"

up_is() { wait_get "$1" nodes '[.[] | select(.state == "up")] | length' "$2" "${3:-20}"; }
# as VERSION NODE: restart NODE with the netd binary of VERSION.
as()
{
	cluster netd "$2" stop
	on "$2" cp "/share/netd-$1" /usr/local/sbin/netd.new
	on "$2" mv /usr/local/sbin/netd.new /usr/local/sbin/netd
	cluster netd "$2" start
	wait_get "$2" status '.[0].state' up 20
}

redis n2
wait_for "an answer" 5 answers
count_begin -i 2 -c 5

step "rolling upgrade to the next version"
level=$(get n1 nodes 'map(.level) | unique[]')
for n in n3 n2 n1; do
	as next $n
	up_is n1 3
	wait_get n1 nodes ".[] | select(.node == \"$n\").level" $((level + 1))
	wait_get n2 "ports :6379" '.[0].node' n2
	on n1 netctl port add :7000 node $n
	wait_get n3 "ports :7000" '.[0].node' $n 5
	on n1 netctl port del :7000
	! grep -q 'protocol' "$NETDIR"/log/n?/netd.log || fail "$(grep -h protocol "$NETDIR"/log/n?/netd.log)"
done

if full; then
	step "nodes two versions apart each log a clear error"
	cp "$TEST_O/stage/usr/local/sbin/netd" "$NETDIR/share/netd-now"
	for n in n1 n2; do as far $n; done
	cluster netd n3 stop
	on n3 cp /share/netd-now /usr/local/sbin/netd
	cluster netd n3 start
	told() { grep -qE 'refuse.*the contacted node supports protocol [0-9]+ to [0-9]+, the connecting node [0-9]+ to [0-9]+; run the same or adjacent versions' "$NETDIR/log/$1/netd.log"; }
	wait_for "n3 logs the version mismatch" 15 told n3
	wait_for "n1 logs the version mismatch" 15 told n1
	[ "$(grep -c 'supports protocol' "$NETDIR/log/n3/netd.log")" -le 3 ] || fail "the line is repeated: $(grep 'supports protocol' "$NETDIR/log/n3/netd.log")"
	assert_fails 3 on n3 netctl status --check >/dev/null
	up_is n1 2
	assert_fails 1 on n1 netctl migrate redis-server n3 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'n3 is not up.*netctl nodes'
	wait_get n2 "ports :6379" '.[0].node' n2
	for n in n1 n2 n3; do as next $n; done
	up_is n1 3

	step "joining a cluster with an incompatible version gives a clear error"
	on n3 netctl leave
	on n3 cp /share/netd-now /usr/local/sbin/netd.new
	on n3 mv /usr/local/sbin/netd.new /usr/local/sbin/netd
	cluster netd n3 stop
	cluster netd n3 start
	for n in n1 n2; do as far $n; done
	on n1 netctl token >"$TMP/token"
	assert_fails 1 on n3 netctl join 10.77.0.1 --token-file - <"$TMP/token" 2>"$TMP/err2"
	assert_match "$(cat "$TMP/err2")" 'supports protocol .*adjacent versions'
	for n in n1 n2; do as next $n; done
	on n1 netctl token | on n3 netctl join 10.77.0.1 --token-file -
	up_is n1 3
fi

step "BPF maps with a different ABI are replaced while traffic continues"
foreign()
{
	# Map the pinned dip_conf and overwrite the ABI number in its first byte.
	on "$1" python3 -c '
import ctypes, mmap
path = ctypes.create_string_buffer(b"/sys/fs/bpf/netssi/dip_conf")
attr = (ctypes.c_uint64 * 2)(ctypes.addressof(path), 0)
SYS_bpf, BPF_OBJ_GET = 321, 7
mmap.mmap(ctypes.CDLL(None).syscall(SYS_bpf, BPF_OBJ_GET, attr, 16), 4096)[0] = 0xfe'
}
for n in n2 n1; do
	cluster netd $n stop
	was=$(wc -l <"$NETDIR/log/$n/netd.log")
	foreign $n
	cluster netd $n start
	wait_get $n status '.[0].state' up 20
	wait_get $n vips "[.[0].nodes[] | select(.node == \"$n\").state] | first" up 20
	log_says() { tail -n "+$((was + 1))" "$NETDIR/log/$1/netd.log" | has "replacing another version"; }
	wait_for "$n replaced the tables" 10 log_says $n
done
wait_get n2 "ports :6379" '.[0].node' n2
wait_for "the server still answers" 2 answers
lines=$(wc -l <"$TMP/count")
more() { [ "$(wc -l <"$TMP/count")" -gt $((lines + 10)) ]; }
wait_for "the client makes progress" 5 more
assert_eq "$(get n2 explain\ 10.77.0.250\ $VIP:6379 '.[0].node')" n2

count_end
assert_match "$(tail -n 1 "$TMP/count")" ' resets=0 reconnects=0 .*wrong=0 '

step "the new BPF programs report socket events: a UDP claim is released when its server exits"
on n2 ssi-run --detach --name udp socat UDP-RECVFROM:7005,fork EXEC:cat
wait_get n1 "ports :7005/udp" '.[0].node' n2
on n2 netctl signal udp KILL
wait_get n1 "ports :7005/udp" length 0
