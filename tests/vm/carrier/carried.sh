#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# nodes: 2
# Verifies that the relaying of UNIX sockets and pipes between two nodes switches between ssi-streams and
# the kernel without losing data. The test loads and unloads the module on one or both nodes, lets the
# streams go idle, breaks the inter-node connection, migrates the application and lets it exit. Every byte
# is compared.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 2
dir=$VMDIR/share/carried
rm -rf "$dir"
mkdir -p "$dir/mirror"
at_exit "rm -rf '$dir'"
cp "$TEST_O/bin/carried-talk" "$dir/talk"
cluster_form 2
on n1 netctl set lease_ms 60000 # the application must not be fenced while n1's netd is stopped

state() { [ ! -s "$dir/errors" ] || fail "$(cat "$dir/errors")"; [ -e "$dir/state" ] && read -r -a came <"$dir/state"; }
# Succeeds once each stream has transferred more data than its buffers can hold.
is_beyond() { state && ((came[0] > was[0] + 1000000 && came[1] > was[1] + 1000000 && came[2] > was[2] + 1000000)); }
wait_for_progress()
{
	wait_for "the first state report" 30 state
	was=("${came[@]}")
	wait_for "progress on all three channels" 60 is_beyond
}
is_quiet() { state && [ "${came[3]-}" = quiet ]; }
# has_streams NODE N: succeeds if N streams are attached to the kernel carrier on NODE. An empty N means no
# carrier.
has_streams() { [ "$(on "$1" sed -n 's/^carrier name=n[12] .* command=ssi-streams streams=\([0-9]*\) .*/\1/p' /proc/net/ssi_carriers)" = "$2" ]; }
by_kernel() { for n; do wait_for "the kernel on $n relays all four streams" 30 has_streams "$n" 4; done; wait_for_progress; }
ways() { wait_get n2 "streams talk" '[.[].way] | "\(length) \(unique | join(" "))"' "4 $1" 20; }
wire() { on n1 ss -Htnp state established dst 10.77.0.2 | awk '/ssi-streams/ { print $3, $4 }' | sort; }
unloaded() { on "$1" rmmod dynstream 2>/dev/null; }

step "ssi-streams relays the data while the module is not loaded (--local-tcp plain)"
# Redirect stderr to a file, because a pipe would be relayed as an additional stream.
on n1 sh -c 'exec nice -n 19 /share/carried/talk run /share/carried >/share/carried/errors 2>&1' &
talk=$!
wait_for_progress
on n1 netctl migrate talk n2
wait_for_progress
ways ssi-streams
first_wire=$(wire)

step "the kernel takes over when the module is loaded on each node, even without netd"
on n2 modprobe dynstream
by_kernel n2
on n1 systemctl stop netd
on n1 modprobe dynstream
by_kernel n1 n2
on n1 systemctl start netd
ways kernel

step "the module cannot be unloaded while it relays, but can after carry=N"
assert_fails 1 on n1 rmmod dynstream
for n in n1 n2; do
	on $n sh -c 'echo N >/sys/module/dynstream/parameters/carry'
	wait_for "the module on $n can be unloaded" 20 unloaded $n
	wait_for_progress
done
ways ssi-streams
for n in n1 n2; do
	on $n modprobe dynstream
done
by_kernel n1 n2

step "idle streams return to ssi-streams with correct byte counts"
touch "$dir/quiet"
wait_for "the streams go idle" 30 is_quiet
# Prints the difference between the relay's and the program's byte counts for the stream socket and the
# pipes. The relay only started counting at the first migration.
offset() { echo $(($(get n2 streams '[.[] | select(.kind == "pipe" or .peer_address == "/run/talk.stream") | .sent, .received] | add') - 2 * (came[0] + came[2]))); }
before=$(offset)
for n in n1 n2; do
	wait_for "no carrier on $n" 20 has_streams $n ""
done
assert_eq "$(offset)" "$before" "byte count of ssi-streams"

step "a filter counts, checksums and mirrors all data sent while it is attached"
assert_fails 1 on n2 ssi-streams --filter talk
assert_fails 2 on n1 ssi-streams --filter talk --seconds x
on n1 ssi-streams --filter talk --checksum --mirror /share/carried/mirror -j >"$TMP/filter" &
filter=$!
wait_for "idle streams are attached for the filter" 20 has_streams n1 4
from=${came[0]}
rm "$dir/quiet"
wait_for_progress
touch "$dir/quiet"
wait_for "the streams go idle" 30 is_quiet
ways kernel
assert_eq "$(offset)" "$before" "byte count of the kernel"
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
assert_eq "$(wire)" "$first_wire" "the inter-node connection"

step "the streams survive a broken inter-node connection"
on n1 /share/carried/talk cut "$(on n1 pgrep -x ssi-streams)"
by_kernel n1 n2
[ "$(wire)" != "$first_wire" ] || fail "the inter-node connection was not replaced"

step "migrate the application while the kernel relays its streams"
for ((i = 0; i < ${MOVES:-3}; i++)); do
	on n1 netctl migrate talk n1
	wait_for_progress
	on n1 netctl migrate talk n2
	by_kernel n1 n2
done

step "EOF arrives after the last byte, and the module can then be unloaded"
touch "$dir/stop"
wait $talk || fail "$(cat "$dir/errors")"
for n in n1 n2; do
	wait_for "the module on $n can be unloaded" 20 unloaded $n
done
