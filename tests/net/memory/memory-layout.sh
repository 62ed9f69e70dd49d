#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that mappings keep their layout, so that mremap() can still resize one that was split at the migration. Also
# verifies that the memory stream follows mappings that grow or move, and that it copes with thousands of mappings.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/memory.sh"
cluster_up 2
gate_criu n1
cluster_vip 2
long_lease
tmpdir

shapes_begin() { program_begin "$1" "$TEST_O/bin/split-memory" "${@:2}"; }

same_layout()
{
	assert_eq "$(ask layout)" "$layout" "the layout"
	assert_eq "$(ask resize)" ok "the result of mremap()"
	assert_eq "$(ask layout)" "$layout" "the layout after mremap()"
}

resident_mib() { on "$here" sh -c 'awk "/^RssAnon/ { print int(\$2 / 1024) }" /proc/$(pgrep split-memory)/status'; }
in_mib() { result "$1 / 1048576 | floor"; }

step "the pieces of a mapping merge again after migrations on both paths"
shapes_begin pieces pieces code
layout=$(ask layout)
same_layout
for path in auto auto criu criu auto; do
	use_path $path
	migrate
	same_layout
	[ $path = criu ] || assert_eq "$(result ".frozen_bytes < $((2 << 20))")" true "protected mappings were pre-copied"
done
memory_end

step "they also merge after a first migration on CRIU's own path"
shapes_begin pieces pieces
layout=$(ask layout)
use_path criu
migrate
same_layout
use_path auto
memory_end

step "the reservations of a locked program stay empty and locked on both paths"
shapes_begin locked pieces locked
layout=$(ask layout)
size=$(resident_mib)
for path in criu auto; do
	use_path $path
	migrate
	assert_eq "$(ask layout)" "$layout" "the layout"
	(($(resident_mib) < size + 64)) || fail "the program has grown from $size MB to $(resident_mib) MB"
done
memory_end

sent_once()
{
	size=$(resident_mib)
	(($(in_mib .memory_stream_bytes) < size + 16 && $(in_mib .frozen_bytes) < 16)) ||
		fail "of $size MB, $(in_mib .memory_stream_bytes) MB were streamed, and $(in_mib .frozen_bytes) MB in the freeze"
}

for shape in realloc brk; do
	step "a buffer of 32 MB that keeps growing is sent once: $shape"
	shapes_begin growing $shape
	for _ in 1 2; do
		migrate
		sent_once
	done
	memory_end
done

step "a buffer that moves after pre-copy is not sent again"
shapes_begin moved mremap
on n1 touch /run/shut
on n1 netctl migrate moved n2 -j >"$TMP/moved" &
migration=$!
wait_for "the end of pre-copy" 60 on n1 test -e /run/at-gate
is_followed() { on n1 sh -c 'cat /proc/$(pgrep split-memory)/smaps' | has '^VmFlags.* uw'; }
for _ in 1 2 3; do
	wait_for "the tracker has found the buffer" 20 is_followed
	ask move
done
on n1 rm /run/shut
wait $migration
here=n2 there=n1
intact
sent_once
memory_end

# Whether the tracker can keep up with these moves depends on the machine, so only the contents are checked.
step "a buffer that keeps moving arrives intact"
shapes_begin moving moving
migrate
migrate
memory_end

step "the first round reads each mapping's description once, also if there are more mappings than areas"
shapes_begin stacks stacks=5000
on n1 tc qdisc add dev eth0 root tbf rate 8mbit burst 32k latency 50ms
on n1 netctl migrate stacks n2 -j >"$TMP/moved" &
is_sending() { (($(on n1 tc -s -j qdisc show dev eth0 | jq '.[0].bytes') > 1 << 20)); }
wait_for "the first pages" 20 is_sending
read_mib=$(on n1 sh -c 'awk "/^rchar/ { print int(\$2 / 1048576) }" /proc/$(pgrep ssi-tracker)/io')
tracked=$(on n1 sh -c 'grep -c "^VmFlags.* uw" /proc/$(pgrep split-memory)/smaps')
on n1 tc qdisc del dev eth0 root
wait $!
((tracked > 3000)) || fail "only $tracked mappings were tracked"
assert_eq "$(result ".frozen_bytes < $((16 << 20))")" true "the large mapping after the stacks was pre-copied"
((read_mib < 48)) || fail "the tracker has read $read_mib MB, of which at most 36 MB are pages"
intact
memory_end
