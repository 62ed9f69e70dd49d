# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The part of the suite `stream` that compares a split connection with socat.
#
# netssi runs on n1 and n2. The baselines run on n3 and `client`, without netd, so that they pay for none of its BPF
# programs. The cost is the CPU time in the cgroups of both nodes, which includes the daemons and the kernel's work
# for each packet. The whole cluster is pinned to one CPU (CPU, by default the last) at a high priority, so that other
# load on the machine changes little.
# shellcheck disable=SC2154
SOCAT='socat with TLS'
declare -A ADDRESS=([tcp]=tcp:127.0.0.1:7000 [udp]=udp:127.0.0.1:7001 [unix]=/run/ends [pipe]=-)
declare -A LABEL=([tcp]=TCP [udp]=UDP [unix]='UNIX socket' [pipe]=pipe)
tunnel_port=9000

certificate()
{
	local layer
	layer=$(packages openssl)
	"$layer/usr/bin/openssl" req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench \
		-keyout "$share/key" -out "$share/crt" 2>/dev/null
}

form_with_baseline()
{
	form 3 nice -n -15 taskset -c "${CPU:-$(($(nproc) - 1))}"
	"$cluster" netd n3 stop
	certificate
	groups=/sys/fs/cgroup/netssi-net-$(printf %s "$NETDIR" | cksum | cut -d' ' -f1)
}

# tunnel FROM TO NEAR FAR: join socat's address NEAR on the node FROM to its address FAR on the node TO.
tunnel()
{
	local port=$((++tunnel_port))
	spawn "$2" socat "OPENSSL-LISTEN:$port,fork,backlog=128,nodelay,cert=/share/crt,key=/share/key,verify=0" "$4"
	until_true "socat on $2" listens "$2" $port
	spawn "$1" socat "$3" "OPENSSL:10.77.0.${2#n}:$port,nodelay,verify=0"
}

# forward FROM TO ADDRESS: make the server at ADDRESS on the node TO available at the same address on the node FROM.
forward()
{
	case $3 in
	tcp:*) tunnel "$1" "$2" "TCP4-LISTEN:${3##*:},bind=127.0.0.1,fork,backlog=128,nodelay" "$3,nodelay" ;;
	udp:*) tunnel "$1" "$2" "UDP4-LISTEN:${3##*:},bind=127.0.0.1" "$3" ;;
	*) tunnel "$1" "$2" "UNIX-LISTEN:$3,fork,backlog=128" "UNIX-CONNECT:$3" ;;
	esac
	until_true "socat on $1" listens "$1" "$3"
}

# through_socat CLIENT KIND FROM TO: start a client on FROM and its server on TO.
through_socat()
{
	local address=${ADDRESS[$2]}
	if [ "$2" = pipe ]; then
		mkdir -p "$share/$1"
		tunnel "$3" "$4" "EXEC:$ENDS call - /share/$1,pipes" "EXEC:$ENDS serve -,pipes"
	else
		listens "$4" "$address" || server "$4" "$address"
		forward "$3" "$4" "$address"
		client "$3" "$1" "$address"
	fi
	job "$1" trips 100
}

# split CLIENT KIND: start a client and its server on n1, and migrate the client to n2.
split()
{
	local address=${ADDRESS[$2]}
	[ "$2" = pipe ] || listens n1 "$address" || server n1 "$address"
	application "$1" "$address"
	migrate "$1" n2
	job "$1" trips 100
}

# A waiting client polls, which would count towards the next measurement.
end_clients()
{
	local name
	for name; do start_job "$name" exit 0; done
	sleep 0.5
}

# Set $used to the CPU time of two nodes, in us. This starts no process.
read_cpu()
{
	local first second
	read -r _ first <"$groups/$1/cpu.stat"
	read -r _ second <"$groups/$2/cpu.stat"
	used=$((first + second))
}

# cpu_of NODE NODE UNITS COMMAND...: set $figure to the CPU time for each unit, in us.
cpu_of()
{
	local before
	read_cpu "$1" "$2"
	before=$used
	"${@:4}"
	read_cpu "$1" "$2"
	figure=$(calc %.1f "($used - $before) / $3")
}

# against_socat KIND NAME UNIT TARGET UNITS JOB N
against_socat()
{
	alternate "cpu_of n1 n2 $5 job split-$1 $6 $7" "cpu_of n3 client $5 job socat-$1 $6 $7"
	spread "${figures[@]}"
	ratio_row "split ${LABEL[$1]}, $2: CPU" "${medians[0]}" "$3" "$SOCAT" "${medians[1]}" '<=' "$4"
}

# transfers KIND SMALL-TARGET [BULK-TARGET]
transfers()
{
	split "split-$1" "$1"
	through_socat "socat-$1" "$1" client n3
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
	job caller idle 100
	alternate "${turns[@]}"
	spread "${figures[@]}"
	ratio_row "new split TCP connection: CPU" "${medians[0]}" us "plain TCP" "${medians[1]}" '<=' 3.0
	few=$(calc %.2f "${medians[0]} / ${medians[1]}")
	job caller idle 2900
	alternate "${turns[@]}"
	spread "${figures[@]}"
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
