# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The part of the suite `stream` that measures Redis and PostgreSQL with their own benchmark clients, as described in
# stream_socat.sh. The CPU time includes the server and the client.
# shellcheck disable=SC2016,SC2154
PG=/usr/lib/postgresql/17/bin
REDIS_SOCKET=/tmp/redis.sock

start_servers() # NODE
{
	spawn "$1" redis-server --bind 127.0.0.1 --unixsocket $REDIS_SOCKET --unixsocketperm 777 --save ''
	on "$1" setpriv --reuid 65534 --regid 65534 --clear-groups sh -ec '
		$0/initdb -N -A trust -U postgres /tmp/data
		$0/pg_ctl -w -D /tmp/data -l /tmp/data/log -o "-k /tmp -h 127.0.0.1 -c autovacuum=off" start
		$0/pgbench -i -q -h /tmp -U postgres postgres' $PG </dev/null >/dev/null 2>>"$share/errors"
	until_true "Redis" listens "$1" $REDIS_SOCKET
	on "$1" redis-cli set key:__rand_int__ value >/dev/null
}

# requests NODE NODE CLIENT N: set $figure to the CPU time for one of N requests. A run with few requests is subtracted,
# because socat forks and shakes hands for each connection.
requests()
{
	local setup
	cpu_of "$1" "$2" 1 job "$3" script 50
	setup=$figure
	cpu_of "$1" "$2" 1 job "$3" script $((50 + $4))
	figure=$(calc %.1f "($figure - $setup) / $4")
}

# workload NAME N COMMAND: the last argument of COMMAND is the number of requests.
workload()
{
	echo "exec $3 \$1 >/dev/null" | tee "$share/split/script" >"$share/socat/script"
	median_pair "requests n1 n2 split $2" "requests n3 client socat $2"
	ratio_row "$1: CPU" "${medians[0]}" us "$SOCAT" "${medians[1]}" '<=' 1.0
}

part_servers()
{
	local layer address redis='redis-benchmark -q -t get' pgbench="$PG/pgbench -n -S -U postgres -d postgres"
	layer=$(packages postgresql)
	LAYER=$layer form_with_baseline
	start_servers n1
	start_servers n3
	for address in tcp:127.0.0.1:{6379,5432} $REDIS_SOCKET /tmp/.s.PGSQL.5432; do forward client n3 "$address"; done
	split split tcp
	through_socat socat tcp client n3
	raise_priority
	workload "Redis, split TCP, 1 client" 2000 "$redis -c 1 -n"
	workload "Redis, split TCP, 50 clients" 10000 "$redis -c 50 -n"
	workload "Redis, split UNIX socket, 1 client" 2000 "$redis -s $REDIS_SOCKET -c 1 -n"
	workload "Redis, split UNIX socket, 50 clients" 10000 "$redis -s $REDIS_SOCKET -c 50 -n"
	workload "pgbench, split TCP" 1000 "$pgbench -h 127.0.0.1 -t"
	workload "pgbench, split UNIX socket" 1000 "$pgbench -h /tmp -t"
}
