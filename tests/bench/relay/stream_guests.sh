# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The parts of the suite `stream` that count the instructions of two emulated guests.
# shellcheck disable=SC2154

form_guests()
{
	use_guests
	# With erms or fsrm, a copy would count as one instruction for each byte.
	form 2 env INSTRUCTIONS=paced LACKS=erms,fsrm
	[ "$(cat "$VMDIR/accel")" = tcg ] || die "only an emulated VM can count instructions"
}

clocks() { on "$1" awk "$CLOCKS_AWK" /proc/timer_list; }

# timed COMMAND...: set $elapsed and $busy, for both guests together.
timed()
{
	local before
	before=$(clocks n1 && clocks n2)
	"$@"
	read -r elapsed busy < <({ echo "$before" && clocks n1 && clocks n2; } |
		awk '{ sign = NR <= 2 ? -1 : 1; t += sign * $1; b += sign * $2 } END { printf "%.0f %.0f\n", t, b }')
}

# instructions CLIENT UNITS JOB N [WARM-UP-JOB N]: set $figure to the instructions for each unit. Those of the measurement
# itself are subtracted, and so are those that the idle guests execute in the same time.
instructions()
{
	local elapsed busy own_elapsed own_busy idle
	timed :
	own_elapsed=$elapsed own_busy=$busy
	timed sleep 8
	idle=$(calc %f "($busy - $own_busy) / ($elapsed - $own_elapsed)")
	job "$1" "${5:-trips}" "${6:-100}"
	timed job "$1" "$3" "$4"
	echo "# $1, $3: $busy instructions in $elapsed ns; $own_busy for the measurement, and $idle for each idle ns"
	figure=$(calc %.0f "($busy - $own_busy - $idle * ($elapsed - $own_elapsed)) / $2")
}

in_kernel() { on n1 netctl streams -j | jq '[.[] | select(.way == "kernel")] | length'; }
uses_kernel() { job "$1" trips 20 && [ "$(in_kernel)" -gt 0 ]; }

# socat runs first, while netssi inspects no packets.
part_esp()
{
	local kind
	local -A baseline
	form_guests
	certificate
	for kind in tcp udp; do
		through_socat "socat-$kind" $kind n2 n1
		instructions "socat-$kind" 1000 trips 1000
		baseline[$kind]=$figure
		end_clients "socat-$kind"
	done
	stop_tunnels n2 # They occupy the servers' ports.
	for kind in tcp udp; do
		split "split-$kind" $kind
		[ $kind != tcp ] || until_true "ESP carries the connection" uses_kernel split-tcp
		instructions "split-$kind" 1000 trips 1000
		ratio_row "split ${LABEL[$kind]} with ESP, 64 B" "$figure" instructions "$SOCAT" "${baseline[$kind]}" '<=' 0.55
		end_clients "split-$kind"
	done
}

# Append the instructions for a round trip and for 1 MiB to `counts`, for the clients `one` and `many`. The warm-up
# gives the module a reason to take each connection.
count_unix()
{
	instructions one 1000 trips 1000
	counts+=("$figure")
	instructions one 16 bulk 256
	counts+=("$figure")
	echo "# connections in the kernel: $(in_kernel)"
	instructions many 3000 trips 3000 bulk 200
	counts+=("$figure")
	echo "# connections in the kernel: $(in_kernel)"
	instructions many 25 bulk 400 bulk 200
	counts+=("$figure")
	echo "# connections in the kernel: $(in_kernel)"
}

part_module()
{
	local counts=() name i=0
	form_guests
	split one unix
	split many unix
	job many busy 99
	count_unix
	on n1 modprobe dynstream
	on n2 modprobe dynstream
	count_unix
	for name in {"1 connection","100 connections"}", "{"64 B","1 MiB"}; do
		ratio_row "dynstream, $name" "${counts[i + 4]}" instructions "ssi-streams alone" "${counts[i]}"
		i=$((i + 1))
	done
}
