#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verifies the filter that drops unencrypted TIPC frames, on a private veth pair:
#
#   va (sender) ---- vb (receiver)
#
# TIPC itself is not needed: a packet socket for its EtherType takes the place of the bearer.
. "${TEST_TOP:?}/tests/net/lib.sh"
need nft python3
if [ -z "${FILTER_NETNS-}" ]; then
	FILTER_NETNS=1 exec unshare --net -- "$0"
fi
tmpdir

ip link set lo up
ip link add va type veth peer name vb
ip link set va up
ip link set vb up

# Print the last byte, in hex, of each TIPC frame that passes the filter.
cat >"$TMP/hear.py" <<'EOF2'
import socket, sys
s = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x88ca))
s.bind(("vb", 0x88ca))
print("listening", flush=True)
while True:
    data, addr = s.recvfrom(2048)
    if addr[2] <= 2 and data[-1:] != b"\0": # TIPC accepts only host, broadcast and multicast frames
        print("%02x" % data[-1], flush=True)
EOF2
python3 "$TMP/hear.py" >>"$TMP/heard" &
hear=$!
at_exit "kill $hear"
wait_for "the listener" 5 grep -q listening "$TMP/heard"

# Print TIPC frames in every VLAN encapsulation that the kernel strips automatically. The last byte
# identifies each frame.
mac() { ip -j link show "$1" | jq -r '.[0].address'; }
dst=$(mac vb) src=$(mac va)
eth=${dst//:/}${src//:/}
plain=5a000000 crypted=fa000000
pad() { printf '%0*d' "$1" 0; }
frames()
{
	echo "$eth 88ca $plain $(pad 100) $1"
	echo "$eth 8100 0000 88ca $plain $(pad 100) $2"
	echo "$eth 8100 e000 88ca $plain $(pad 100) $3"
	echo "$eth 88a8 0000 88ca $plain $(pad 100) $4"
	echo "$eth 8100 0000 8100 0000 88ca $plain $(pad 100) $5"
	echo "$eth 88a8 0000 8100 0000 88ca $plain $(pad 100) $6"
	echo "$eth 8100 0000 8100 0000 8100 0000 88ca $plain $(pad 100) $7"
	echo "$eth 8100 0000 88a8 0000 8100 0000 8100 0000 88ca $plain $(pad 100) $8"
	echo "$eth 88ca $9"
}
# Encrypted frames are sent last. Once they arrive, all earlier frames have been delivered or dropped.
send()
{
	: >"$TMP/heard"
	{ frames "$@"; echo "$eth 88ca $crypted $(pad 100) ee"; echo "$eth 8100 0000 88ca $crypted $(pad 100) ef"; } | rawsend va
	wait_for "the encrypted frames" 5 grep -q ef "$TMP/heard"
	grep -v -e ee -e ef "$TMP/heard" | tr '\n' ' ' || :
}
all="a1 a2 a3 a4 a5 a6 a7 a8 a9"

step "without the filter, unencrypted frames get through"
# shellcheck disable=SC2086
assert_eq "$(send $all)" "$all " "plain frames heard"

step "a naive EtherType rule lets VLAN-tagged frames through"
nft 'table netdev obvious { chain c { type filter hook ingress device vb priority 0; ether type 0x88ca @nh,0,3 != 7 drop; }; }'
# shellcheck disable=SC2086
assert_match "$(send $all)" "a2"
nft delete table netdev obvious

hold()
{
	mkfifo "$TMP/hold.$1"
	filter_hold "${@:2}" <"$TMP/hold.$1" >"$TMP/hold.out.$1" 2>"$TMP/hold.err.$1" &
	holder=$!
	exec {hold_fd}>"$TMP/hold.$1"
	wait_for "the filter" 5 grep -q guarded "$TMP/hold.out.$1"
}
release()
{
	exec {hold_fd}>&-
	wait "$holder" || :
}

step "the filter drops all unencrypted frames"
hold owned vb
# shellcheck disable=SC2086
assert_empty send $all

step "other processes cannot remove the filter with nft flush ruleset or delete table"
nft flush ruleset
nft delete table netdev netssi 2>/dev/null || :
# shellcheck disable=SC2086
assert_empty send $all
assert nft list table netdev netssi >"$TMP/list"

step "the filter outlives its owner, and the next owner takes it over"
release
# shellcheck disable=SC2086
assert_empty send $all
hold again vb
nft flush ruleset
# shellcheck disable=SC2086
assert_empty send $all
release
nft delete table netdev netssi
# shellcheck disable=SC2086
assert_eq "$(send $all)" "$all " "plain frames heard"

step "without nftables table ownership, a removed filter is reinstalled and the event is logged"
hold shared --shared vb
best=100000
for change in 'flush ruleset' 'delete table netdev netssi' 'flush chain netdev netssi vb' \
	'insert rule netdev netssi vb accept'; do
	: >"$TMP/hold.err.shared"
	nft "$change"
	sent=${EPOCHREALTIME//[!0-9]/}
	wait_for "the filter to be back after: $change" 1 grep -q "has been restored" "$TMP/hold.err.shared"
	ms=$(((${EPOCHREALTIME//[!0-9]/} - sent) / 1000))
	[ $ms -ge $best ] || best=$ms
	# shellcheck disable=SC2086
	assert_empty send $all
done
echo "put back within $best ms, the best of four"
[ $best -lt 100 ] || fail "the filter was never reinstalled within 100 ms"
release
