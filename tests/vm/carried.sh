#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# nodes: 2
# UNIX sockets and pipes between two nodes go from ssi-streams to the kernel and back while they run: when the module comes and goes, on one
# node or both, when they fall silent, when the wire breaks, when the application moves and when it ends. Every byte is compared.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 2
dir=$TEST_O/vm/share/carried
rm -rf "$dir"
mkdir -p "$dir/mirror"
at_exit "rm -rf '$dir'"
cp "$TEST_O/bin/carried-talk" "$dir/talk"
for n in n1 n2; do
	on $n sh -c 'mkdir -p /etc/netssi; echo "streams = follow" >>/etc/netssi/netd.conf; systemctl restart netd'
done
cluster_form 2
[ "${SLOW:-1}" = 1 ] || on n1 netctl set lease_ms 60000

state() { [ ! -s "$dir/errors" ] || fail "$(cat "$dir/errors")"; [ -e "$dir/state" ] && read -r -a came <"$dir/state"; }
# More than all buffers hold.
is_beyond() { state && ((came[0] > was[0] + 1000000 && came[1] > was[1] + 1000000 && came[2] > was[2] + 1000000)); }
goes_on()
{
	wait_for "its first word" 30 state
	was=("${came[@]}")
	wait_for "all three go on" 60 is_beyond
}
is_quiet() { state && [ "${came[3]-}" = quiet ]; }
# has_streams NODE N: attached; "": it has no carrier
has_streams() { [ "$(on "$1" sed -n 's/^carrier name=talk .* command=ssi-streams streams=\([0-9]*\) .*/\1/p' /proc/net/ssi_carriers)" = "$2" ]; }
by_kernel() { for n; do wait_for "the kernel of $n carries all four" 30 has_streams "$n" 4; done; goes_on; }
ways() { wait_get n2 "streams talk" '[.[].way] | "\(length) \(unique | join(" "))"' "4 $1" 20; }
wire() { on n1 ss -Htnp state established dst 10.77.0.2 | awk '/ssi-streams/ { print $3, $4 }' | sort; }
unloaded() { on "$1" rmmod dynstream 2>/dev/null; }

step "without the module, which --local-tcp plain does not load, ssi-streams carries"
# Its errors go to a file: a pipe would be one more stream.
on n1 sh -c 'exec nice -n 19 /share/carried/talk run /share/carried >/share/carried/errors 2>&1' &
talk=$!
goes_on
on n1 netctl migrate talk n2
goes_on
ways ssi-streams
first_wire=$(wire)

step "the module comes, on one node and then on the other; they need no netd for that"
on n2 modprobe dynstream
by_kernel n2
on n1 systemctl stop netd
on n1 modprobe dynstream
by_kernel n1 n2
on n1 systemctl start netd
ways kernel

step "it stays while it carries, and goes under traffic when it is told to"
assert_fails 1 on n1 rmmod dynstream
for n in n1 n2; do
	on $n sh -c 'echo N >/sys/module/dynstream/parameters/carry'
	wait_for "the module of $n goes" 20 unloaded $n
	goes_on
done
ways ssi-streams
for n in n1 n2; do
	on $n modprobe dynstream
done
by_kernel n1 n2

step "silent ones go back, and are counted right"
touch "$dir/quiet"
wait_for "silence" 30 is_quiet
# How far the counts of the stream and the pipes are from those of the program: they began at the first move.
offset() { echo $(($(get n2 streams '[.[] | select(.kind == "pipe" or .peer_address == "/run/talk.stream") | .sent, .received] | add') - 2 * (came[0] + came[2]))); }
before=$(offset)
for n in n1 n2; do
	wait_for "no carrier on $n" 20 has_streams $n ""
done
assert_eq "$(offset)" "$before" "bytes, as ssi-streams counts them"

step "filters: a count, a checksum and a mirror of all that is said while they are there"
assert_fails 1 on n2 ssi-streams --filter talk
assert_fails 2 on n1 ssi-streams --filter talk --seconds x
on n1 ssi-streams --filter talk --checksum --mirror /share/carried/mirror -j >"$TMP/filter" &
filter=$!
wait_for "silent ones are attached for a filter" 20 has_streams n1 4
from=${came[0]}
rm "$dir/quiet"
goes_on
touch "$dir/quiet"
wait_for "silence" 30 is_quiet
ways kernel
assert_eq "$(offset)" "$before" "bytes, as the kernel counts them"
on n1 pkill -TERM -f '^ssi-streams --filter'
wait $filter
python3 - "$dir" "$TMP/filter" "$from" "${came[0]}" <<'END'
import json, sys, zlib
where, result, first, last = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
text = open(where + "/bytes", "rb").read()
said = (text * (last // len(text) + 1))[first:last]
rows = [r for r in json.load(open(result)) if r["address"] == "/run/talk.stream"]
assert len(rows) == 2, rows
for r in rows:
    assert (r["bytes"], r["missed"], r["crc32"]) == (len(said), 0, "%08x" % zlib.crc32(said)), r
    assert open("%s/mirror/%s.%s" % (where, r["stream"], r["direction"]), "rb").read() == said
END
rm "$dir/quiet"
by_kernel n1 n2
assert_eq "$(wire)" "$first_wire" "all that went over one connection"

step "the wire breaks"
on n1 /share/carried/talk cut "$(on n1 pgrep -x ssi-streams)"
by_kernel n1 n2
[ "$(wire)" != "$first_wire" ] || fail "it did not break"

step "it moves while the kernel carries"
for ((i = 0; i < ${MOVES:-3}; i++)); do
	on n1 netctl migrate talk n1
	goes_on
	on n1 netctl migrate talk n2
	by_kernel n1 n2
done

step "the end comes behind the last byte, and nothing stays"
touch "$dir/stop"
wait $talk || fail "$(cat "$dir/errors")"
for n in n1 n2; do
	wait_for "the module of $n goes" 20 unloaded $n
done
