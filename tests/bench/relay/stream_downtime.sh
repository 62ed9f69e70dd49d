# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The parts of the suite `stream` that measure what localhost connections add to a migration.
# shellcheck disable=SC2016,SC2154

# freeze APP: migrate APP to the other node, and set $figure to the downtime in ms.
freeze()
{
	figure=$(on n1 netctl migrate "$1" n$((round % 2 ? 1 : 2)) 2>/dev/null | sed -n 's/.*: freeze \([0-9.]*\) ms.*/\1/p')
}

part_moves()
{
	form 2
	server n1 tcp:127.0.0.1:7000
	application one tcp:127.0.0.1:7000
	application many tcp:127.0.0.1:7000
	job many idle 100
	rounds=$moves alternate "freeze many" "freeze one"
	spread "${figures[@]}"
	ratio_row "downtime with 100 extra connections" "${medians[0]}" ms "one connection" "${medians[1]}" '<=' 1.5
}

# plain_criu N OPTION: set $figure to the time, in ms, that CRIU takes to dump and restore a new program with N
# additional connections. CRIU and the program have real-time priority, as during a migration.
plain_criu()
{
	figure=$(on n1 sh -ec '
		rm -rf /run/alone; mkdir -p /run/alone/images; cd /run/alone
		echo idle $0 >job
		chrt -r 1 setsid /share/stream-ends call tcp:127.0.0.1:7000 /run/alone </dev/null >/dev/null 2>&1 &
		pid=$!
		until [ -e result ]; do sleep 0.05; done
		criu=/opt/criu-testing/criu; [ -x $criu ] || criu=criu
		at=$(date +%s%N)
		chrt -r 2 $criu dump -t $pid -D images "$1" --network-lock skip --shell-job -o log >&2
		chrt -r 2 $criu restore -D images "$1" --network-lock skip --shell-job -o log -d >&2
		echo $((($(date +%s%N) - at) / 10000)) | sed "s/..$/.&/"
		kill -KILL $pid' "$1" "$2") || die "plain CRIU failed"
}

part_criu()
{
	local how
	form 2
	server n1 tcp:127.0.0.1:7000
	for how in established:"via CRIU" close:"via ssi_core"; do
		rounds=$moves alternate "plain_criu 100 --tcp-${how%%:*}" "plain_criu 0 --tcp-${how%%:*}"
		ratio_row "plain CRIU, 100 connections ${how#*:}" "${medians[0]}" ms "one connection" "${medians[1]}"
	done
}
