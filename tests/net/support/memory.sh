# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for the tests of the memory stream. They use changing_memory.c, of which one instance runs at a time.
#
#   memory_begin NAME MIB [ARG...]  start it on n1 with `ssi-run ARG...`, and connect to it for `ask`;
#                                   HUGE=1 makes it use hugetlbfs
#   program_begin NAME FILE ARG...  the same for split_memory.c or segments.py
#   use_path auto|criu              change the setting `memory`
#   memory_end                      make it exit
#   migrate                         migrate it from $here to $there, swap the two, and let it check its memory
#   result JQ-FILTER                extract a value from the result of that migration
#   streamed                        fail unless the private and the shared memory were in the stream
#   intact                          fail unless the program finds its memory unchanged
#   lanes NODE [SS-OPTION...]       list the connections of the tracker or of CRIU

memory_begin()
{
	here=n1 there=n2 mib=$2
	on n1 ssi-run --detach --name "$1" "${@:3}" changing-memory 7000 "$mib" ${HUGE:+huge}
	wait_get n1 'ports :7000' length 1 60
	talk_to "$1" 7000
	intact
}

program_begin()
{
	here=n1 there=n2
	cp -u "$2" "$NETDIR/share"
	on n1 ssi-run --detach --name "$1" "/share/${2##*/}" 7000 "${@:3}"
	wait_get n1 'ports :7000' length 1 60
	talk_to "$1" 7000
	intact
}

use_path()
{
	on n1 netctl set memory "$1"
	wait_get "$here" set '.[] | select(.key == "memory").value' "$1"
}

memory_end()
{
	on n1 netctl signal "$asked" KILL >/dev/null
	wait_get n1 apps length 0 20
	wait_get n1 'ports :7000' length 0 20
	eval "exec ${CONTROL[1]:+${CONTROL[1]}>&-}"
	wait "${CONTROL_PID-}" 2>/dev/null || :
}

intact() { assert_match "$(ask check)" '^ok( [0-9]+)?$' "the program's memory"; }
result() { jq -r ".[0] | $1" "$TMP/moved"; }
streamed() { assert_eq "$(result ".memory_stream_bytes > $((3 * mib << 20))")" true "the memory was streamed"; }
no_tracker() { ! on "$1" pgrep ssi-tracker >/dev/null; }
lanes() { on "$1" ss -HOtnp "${@:2}" 'sport = :7946 or dport = :7946' | sed -En '/"(ssi-tracker|criu[^"]*)"/p'; }

migrate()
{
	local was=$here
	on n1 netctl migrate "$asked" "$there" -j >"$TMP/moved"
	here=$there there=$was
	result '{rounds, rounds_end, bytes, memory_stream_bytes, frozen_bytes, compared_bytes, frozen_ms, total_ms} | tojson'
	intact
}
