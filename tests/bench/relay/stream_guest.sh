# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The part of the suite `stream` that counts instructions. All nodes are namespaces in one emulated guest, in which the
# suite runs again. Two guests would wait for each other, and their periodic work meanwhile would exceed the transfer.
# shellcheck disable=SC2016,SC2154

part_guest()
{
	local copy=$VMDIR/share/top
	cleanup
	cluster=$top/tests/vm/cluster
	# With ERMS, the emulator would count each byte of a copy as an instruction.
	INSTRUCTIONS=1 LACKS=erms,fsrm CLIENT_MEMORY=1500 "$cluster" up --nodes 0 --owner $$
	[ "$(cat "$VMDIR/accel")" = tcg ] || die "only an emulated VM can count instructions"
	mkdir -p "$copy/build/bin"
	(cd "$top" && cp -r --parents scripts/tree tests/net/{cluster,support/exec/reboot} tests/bench/{lib.sh,relay/stream*} "$copy")
	cp "$O"/bin/{nsrun,stream-ends} "$copy/build/bin"
	certificate "$copy"
	on client env PARTS=inside_guest COUNTS="${COUNTS:-esp module}" sh -ec '
		cp -a /share/top /top
		mkdir -p /tree /top/build/stage/usr/local/sbin
		mount --bind / /tree
		echo install dynstream /bin/false >/etc/modprobe.d/bench.conf
		modprobe -a aesni_intel veth bridge tun tcp_diag udp_diag unix_diag af_packet_diag netlink_diag sch_ingress cls_bpf nf_tables
		TREE=/tree NETD_BIN=$(command -v netd) /top/tests/bench/relay/stream
		cp /top/build/bench/stream.json /share' | sed -u '1d; /^written:/d'
	rows+=$(jq -c '.results[]' "$VMDIR/share/stream.json" | tr '\n' ,)
}

# busy_for COMMAND...: set $busy to the instructions of the whole guest, including the kernel's threads.
busy_for()
{
	local before
	read -r _ before < <(awk "$CLOCKS_AWK" /proc/timer_list)
	"$@"
	read -r _ busy < <(awk "$CLOCKS_AWK" /proc/timer_list)
	busy=$((busy - before))
}

# instructions UNITS CLIENT JOB N: set $figure to the instructions for each unit, without those of the measurement.
instructions()
{
	local busy own
	busy_for job "$2" idle 0
	own=$busy
	busy_for job "${@:2}"
	figure=$(((busy - own) / $1))
}

in_kernel() { on n1 netctl streams -j | jq '[.[] | select(.way == "kernel")] | length'; }
uses_kernel() { job "$1" trips 20 && [ "$(in_kernel)" -gt 0 ]; }

count_connects()
{
	server n3 tcp:10.77.0.3:7002
	client client plain tcp:10.77.0.3:7002
	rounds=3 median_pair "instructions 300 "{split-tcp,plain}" connects 300"
	ratio_row "new split TCP connection with ESP" "${medians[0]}" instructions "plain TCP" "${medians[1]}" '<=' 3.0
	end_clients plain
}

count_esp()
{
	local kind
	for kind in tcp udp; do
		split "split-$kind" $kind
		through_socat "socat-$kind" $kind client n3
		[ $kind != tcp ] || until_true "ESP carries the connection" uses_kernel split-tcp
		[ $kind != udp ] || sleep 6 # A socket that has just migrated gets no channel.
		rounds=3 median_pair "instructions 4000 split-$kind trips 4000" "instructions 1000 socat-$kind trips 1000"
		ratio_row "split ${LABEL[$kind]} with ESP, 64 B" "${medians[0]}" instructions "$SOCAT" "${medians[1]}" '<=' 0.55
		[ $kind != tcp ] || count_connects
		end_clients {split,socat}-$kind
	done
}

# count_unix CONNECTIONS UNITS JOB N: append the instructions to `counts`. The first transfer gives the module a reason
# to take each connection.
count_unix()
{
	job unix busy "$1"
	job unix bulk $((2 * $1))
	job unix trips $((20 * $1))
	instructions "$2" unix "$3" "$4"
	counts+=("$figure")
	echo "# $3 on $1 connections: $figure; the kernel relays $(in_kernel)"
}

count_all_unix()
{
	count_unix 1 1000 trips 1000
	count_unix 1 16 bulk 256
	count_unix 100 3000 trips 3000
	count_unix 100 25 bulk 400
}

count_module()
{
	local counts=() name i=0
	split unix unix
	job unix busy 100
	count_all_unix
	modprobe --ignore-install dynstream
	count_all_unix
	for name in {"1 connection","100 connections"}", "{"64 B","1 MiB"}; do
		ratio_row "dynstream, $name" "${counts[i + 4]}" instructions "ssi-streams alone" "${counts[i]}"
		i=$((i + 1))
	done
	end_clients unix
}

part_inside_guest()
{
	local count
	form 3
	cp "$top"/{crt,key} "$share/"
	for count in $COUNTS; do "count_$count"; done
}
