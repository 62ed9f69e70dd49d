# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The parts of the suite `stream` in which both programs run on one node.
# shellcheck disable=SC2016,SC2154

# against_native WHAT CLIENT BASELINE CLIENT [SLOWER FASTER]: compare latency and throughput, with these targets.
against_native()
{
	alternate "job $2 trips 3000" "job $4 trips 3000" "job $2 bulk 20000" "job $4 bulk 20000"
	ratio_row "$1: round trip" "${medians[0]}" us "$3" "${medians[1]}" '<=' "${5-}"
	ratio_row "$1: throughput" "${medians[2]}" MB/s "$3" "${medians[3]}" '>=' "${6-}"
}

# native_pair CLIENT: start a client and server without netssi. They run in separate sessions, as an application and
# its server do, because this changes the result by 10 % through scheduling.
native_pair()
{
	mkdir -p "$share/$1"
	spawn n1 unshare -n sh -c 'ip link set lo up
		$0 serve tcp:127.0.0.1:7000 &
		until ss -Hltn | grep :7000; do sleep 0.1; done
		setsid -f $0 call tcp:127.0.0.1:7000 /share/$1' $ENDS "$1"
}

part_together()
{
	form 2
	server n1 tcp:127.0.0.1:7000
	application local tcp:127.0.0.1:7000
	native_pair native
	native_pair like
	against_native "second native pair (noise)" like "a native pair" native
	against_native "localhost before migration" local "a native pair" native 1.1 0.9
	migrate local n2
	migrate local n1
	sleep 6 # TCP adapts to the new path, and the BPF program on lo becomes idle.
	against_native "localhost after two migrations" local "a native pair" native 1.1 0.9
}

# pinned_pairs CLIENT NODE [ssi-run]: start a server and a client on a UNIX socket, and CLIENT-pipe on two pipes. Each
# has its own session, for the reason given at native_pair().
pinned_pairs()
{
	mkdir -p "$share/$1" "$share/$1-pipe"
	spawn "$2" taskset -c 0 bash -c 'run() { exec ${1:-setsid} ${1:+--name $0-$2} /share/stream-ends "${@:3}" 2>/dev/null; }
		run "$1" server serve /run/$0 &
		until [ -S /run/$0 ]; do sleep 0.1; done
		run "$1" client call /run/$0 /share/$0 &
		coproc { run "$1" reader serve -; }
		exec 3<&${COPROC[0]} 4>&${COPROC[1]}
		run "$1" writer call - /share/$0-pipe <&3 >&4 3<&- 4>&- &' "$1" "${3-}"
	job "$1" trips 1
	job "$1-pipe" trips 1
}

part_rejoined()
{
	local app
	form 2
	pinned_pairs plain n2
	pinned_pairs both n1 ssi-run
	against_native "pipeline before a migration" both-pipe "a plain pipe" plain-pipe 1.1 0.9
	for app in client server writer reader; do migrate both-$app n2; done
	against_native "UNIX socket, together on n2" both "a plain socket" plain 1.1 0.9
	against_native "pipeline, together on n2" both-pipe "a plain pipe" plain-pipe 1.1 0.9
}
