# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The part of the suite `stream` that measures the CPU time of split connections, as described in stream_socat.sh.
# shellcheck disable=SC2154

# against_socat KIND NAME UNIT TARGET UNITS JOB N
against_socat()
{
	median_pair "cpu_of n1 n2 $5 job split-$1 $6 $7" "cpu_of n3 client $5 job socat-$1 $6 $7"
	ratio_row "split ${LABEL[$1]}, $2: CPU" "${medians[0]}" "$3" "$SOCAT" "${medians[1]}" '<=' "$4"
}

# transfers KIND SMALL-TARGET [BULK-TARGET]
transfers()
{
	split "split-$1" "$1"
	through_socat "socat-$1" "$1" client n3
	raise_priority
	against_socat "$1" "64 B" us "$2" 1500 trips 1500
	[ -z "${3-}" ] || against_socat "$1" bulk us/MiB "$3" 48 bulk 768
	end_clients {split,socat}-"$1"
}

# Closed connections stay in TIME_WAIT, so the numbers of idle ones cannot alternate. Each alternates with plain TCP.
new_connections()
{
	local few turns=("cpu_of n1 n2 200 job caller connects 200" "cpu_of n3 client 1000 job plain connects 1000")
	split caller tcp
	server n3 tcp:10.77.0.3:7002
	client client plain tcp:10.77.0.3:7002
	raise_priority
	job caller idle 100
	median_pair "${turns[@]}"
	ratio_row "new split TCP connection: CPU" "${medians[0]}" us "plain TCP" "${medians[1]}" '<=' 3.0
	few=$(calc %.2f "${medians[0]} / ${medians[1]}")
	job caller idle 2900
	median_pair "${turns[@]}"
	ratio_row "new connection beside 3,000: CPU" "$(calc %.2f "${medians[0]} / ${medians[1]}")" "x plain" "beside 100" "$few" '<=' 1.2
	end_clients caller plain
}

# trips_beside CLIENT BULK-CLIENT
trips_beside()
{
	local trip
	start_job "$2" flood 0
	sleep 0.3 # The queues fill.
	job "$1" trips 100
	trip=$figure
	touch "$share/$2/stop"
	finish_job "$2"
	figure=$trip
}

mixed_load()
{
	local kind
	for kind in tcp unix; do
		split small-$kind $kind
		split bulk-$kind $kind
	done
	raise_priority
	for kind in tcp unix; do
		alternate "job small-$kind trips 200" "trips_beside small-$kind bulk-"{tcp,unix}
		ratio_row "${LABEL[$kind]} round trip beside TCP bulk" "${medians[1]}" us "the idle link" "${medians[0]}"
		ratio_row "${LABEL[$kind]} round trip beside UNIX bulk" "${medians[2]}" us "the idle link" "${medians[0]}"
	done
	end_clients {small,bulk}-{tcp,unix}
}

part_sidecar()
{
	local kind
	form_with_baseline
	for kind in ${KINDS:-tcp udp unix pipe mixed connect}; do
		case $kind in
		tcp) transfers tcp 0.8 0.65 ;;
		udp) transfers udp 0.8 ;;
		unix) transfers unix 0.8 0.8 ;;
		pipe) transfers pipe 1.0 1.0 ;;
		mixed) mixed_load ;;
		connect) new_connections ;;
		*) die "unknown kind '$kind'; see the top of $0" ;;
		esac
	done
}
