#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
#
#   migrate_instructions.sh BACKENDS CONNECTIONS...
#
# Runs in a VM with one CPU whose clock counts instructions; see tests/bench/migration/migrate. Both nodes are namespaces
# in this VM, so the downtime is the sum of all instructions that they execute meanwhile. BACKENDS is "criu",
# for the fast path without the module, or "criu,ssi_core". The output has a line "BACKEND CONNECTIONS MS" for
# each migration. /share/top has the files that tests/net/cluster needs.
set -euo pipefail

VIP=10.77.0.100
cluster() { /top/tests/net/cluster "$@"; }
on() { cluster exec "$1" -- "${@:2}"; }
retry() { for _ in {1..300}; do ! "$@" >/dev/null 2>&1 || return 0; sleep 0.1; done; "$@"; }
crowd_replies() { read -r line <&"${CROWD[0]}" && [[ $line =~ $1 ]] || { echo "the client failed: $line" >&2; exit 1; }; }

measure()
{
	local n=$2 fd
	coproc CROWD { on client /share/crowd $VIP 6379 "$n" 1 redis 2>&1; }
	crowd_replies ready
	at=$((3 - at))
	on n1 netctl migrate echo-server n$at -j | jq -er --arg by "$1" --argjson n "$n" \
		'.[0] | select(.connections_by == $by and .fast_sockets >= $n - 1) | "\($by) \($n) \(.frozen_ms)"'
	echo >&"${CROWD[1]}"
	crowd_replies '^[0-9]'
	fd=${CROWD[1]}
	exec {fd}>&-
	wait
}

ulimit -n 200000
cp -a /share/top /top
mkdir -p /tree /top/build/stage/usr/local/sbin
mount --bind / /tree
echo 'install ssi_core /bin/false' >/etc/modprobe.d/bench.conf
modprobe -a veth bridge tun tcp_diag udp_diag unix_diag af_packet_diag netlink_diag sch_ingress cls_bpf nf_tables
export TREE=/tree NETD_BIN NETDIR=/top/build/net
NETD_BIN=$(command -v netd)
trap 'cluster down' EXIT
cluster up --nodes 2 >&2
cp /top/build/bin/{crowd,echo-server} $NETDIR/share/
on client sysctl -qw net.ipv4.ip_local_port_range='1024 65535'
on n1 netctl init >/dev/null
on n1 netctl set lease_ms 60000 >/dev/null
on n1 netctl token | on n2 netctl join 10.77.0.1 --token-file - >/dev/null
on n1 netctl vip add $VIP/24
on n1 ssi-run --detach /share/echo-server 6379 >/dev/null
retry on client nc -z -w 1 $VIP 6379
at=1
measure criu 100 >/dev/null # the nodes start ssi-streams and test the fast path
for backend in ${1//,/ }; do
	[ "$backend" = criu ] || modprobe --ignore-install ssi_core
	for n in "${@:2}"; do
		measure "$backend" "$n"
	done
done
