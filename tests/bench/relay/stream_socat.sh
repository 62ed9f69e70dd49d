# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Sets up a split connection and the same programs with socat, and measures their CPU time.
#
# netssi runs on n1 and n2. The baselines run on n3 and `client`, without netd, so that they pay for none of its BPF
# programs. The cost is the CPU time in the cgroups of both nodes, which includes the daemons and the kernel's work
# for each packet. The whole cluster is pinned to one CPU (CPU, by default the last) at a high priority, so that other
# load on the machine interrupts it less.
# shellcheck disable=SC2034,SC2154
SOCAT='socat with TLS'
declare -A ADDRESS=([tcp]=tcp:127.0.0.1:7000 [udp]=udp:127.0.0.1:7001 [unix]=/run/ends [pipe]=-)
declare -A LABEL=([tcp]=TCP [udp]=UDP [unix]='UNIX socket' [pipe]=pipe)
tunnel_port=9000

certificate() # DIR
{
	local layer
	layer=$(packages openssl)
	"$layer/usr/bin/openssl" req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench \
		-keyout "$1/key" -out "$1/crt" 2>/dev/null
}

form_with_baseline()
{
	form 3 nice -n -15 taskset -c "${CPU:-$(($(nproc) - 1))}"
	certificate "$share"
	groups=/sys/fs/cgroup/netssi-net-$(printf %s "$NETDIR" | cksum | cut -d' ' -f1)
}

# With autogroups, a nice value only counts within a session, so raise the priority of each session too.
raise_priority()
{
	local pid
	[ -e /proc/self/autogroup ] || return 0
	find "$groups"/{n[123],client} -name cgroup.procs -exec cat {} + | while read -r pid; do
		{ echo -15 >"/proc/$pid/autogroup"; } 2>/dev/null || :
	done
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
	*) tunnel "$1" "$2" "UNIX-LISTEN:$3,mode=777,fork,backlog=128" "UNIX-CONNECT:$3" ;;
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

# median_pair OURS THEIRS: alternate two commands, and set `medians` to the figures of the round with the median ratio.
# The speed of a shared CPU changes by a factor of two within seconds, so only the figures of one round are comparable.
median_pair()
{
	alternate "$@"
	spread "${figures[@]}"
	read -ra medians < <(paste <(tr ' ' '\n' <<<"${figures[0]}") <(tr ' ' '\n' <<<"${figures[1]}") |
		awk '{ print $1, $2, $1 / $2 }' | sort -gk3 | sed -n "$(((rounds + 1) / 2))p")
}
