# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Cluster helpers for test scripts, on top of tests/lib.sh. A script in tests/net gets its own cluster in
# namespaces. If CLUSTER is set (tests/vm, the demo), the script uses those nodes instead. With FORMED=1,
# they already form a cluster with $VIP, which the script uses as it is.
#
#   cluster_up [N]          start n1..nN (default NODES or 3) and the client, not yet joined
#   cluster_form [N]        join n1..nN into one cluster (init, token, join)
#   cluster_vip             cluster_form, then add $VIP
#   expose                  only add $VIP; both use the default mode, unless VIP_MODE names another
#   long_lease              keep a busy machine from expiring leases, in tests in which no node fails
#   restart_netd NODE       restart netd, and wait until the node is up and serves its VIPs
#   gate_criu NODE          make CRIU on NODE wait while /run/shut exists there
#   migrate_alternating N APP NODE
#                           migrate with the setting verify off if N is odd and on otherwise; print the JSON result
#   on NODE CMD...          run CMD on NODE
#   assert_empty CMD...     fail unless CMD succeeds and prints nothing; prints_nothing is the same as a condition
#   loses KIND APP NODE [REGEX]
#                           fail unless the migration is refused with this kind of loss, and succeeds with --accept KIND
#   despite REGEX CMD...    repeat CMD while it fails with the transient error REGEX; any other error fails the test
#   get NODE CMD JQ-FILTER  extract a value from `netctl CMD -j`
#   wait_get NODE CMD JQ-FILTER VALUE [SECONDS]
#                           wait until that value equals VALUE
#   assert_command STATUS REGEX NODE CMD...
#                           fail unless CMD exits with STATUS and prints REGEX; the output stays in $TMP/said
#   status_matches NODE REGEX
#                           succeed if `netctl status` prints REGEX, whatever its exit status
#   log_has NODE APP REGEX [OPTION...]
#                           succeed if `netctl logs APP OPTION...` prints a line with the extended REGEX
#   app_is_gone APP         succeed if n1 does not list APP; apps_are_gone [NODE] succeeds if NODE lists none
#   process_is_gone NODE PGREP-ARG...
#                           succeed if no process on NODE matches
#   redis NODE [OPTION...]  start Redis on $VIP under ssi-run, with these ssi-run options
#   cli ARG...              run redis-cli on the client against $VIP
#   session [PORT]          open a persistent redis-cli connection for `in_session ARG...`
#   count_begin OPTION...   start count-client on the client (PID $COUNTER, output $TMP/count)
#   count_end               stop it, and fail if it saw anything worse than delays
#   refused PORT [FROM]     succeed if a connection from the client (or FROM) to $VIP is refused
#                           rather than timing out
#   refused_at_once PORT    the same within 500 ms, timed on the client, best of three
#   fails_early STATUS REGEX CMD...
#                           succeed if CMD, an `ssi-run --detach` on n1, reports that its program exited
#   documented COMMAND      print COMMAND's example lines from docs/how-to/install.md, using $VIP and the port 6379
#   error_lines FILE        count the lines of netctl output, except progress messages
#   now_ms                  print the current time in milliseconds
. "${TEST_TOP:?}/tests/lib.sh"

VIP=10.77.0.100

cluster() { _running="cluster $*"; "$CLUSTER" "$@"; }

use_newest_criu()
{
	. "$TEST_TOP/tests/net/support/harness/criu.sh"
	LAYER=$(newest_criu_layer)${LAYER:+:$LAYER} || fail "cannot download the newest CRIU"
	export LAYER
}

cluster_up()
{
	if [ -z "${CLUSTER-}" ]; then
		CLUSTER=$TEST_TOP/tests/net/cluster
		export NETDIR=$TEST_O/net/$TEST_NAME O=$TEST_O
		# Tests count and kill CRIU's processes, so netd must not start any on its own.
		export NETD_FASTPATH_TEST=${NETD_FASTPATH_TEST-on-demand}
		[ "${NEWEST_CRIU-}" != 1 ] || use_newest_criu
		at_exit cluster_over
		cluster up --nodes "${1:-${NODES:-3}}" --owner $$
	elif [ -z "${FORMED-}" ]; then
		cluster_fresh "${1:-${NODES:-3}}"
	fi
}

# Reset nodes that earlier tests have used. Guests resume from their saved template.
cluster_fresh()
{
	local i
	for ((i = 1; i <= $1; i++)); do
		BOOT=0 cluster start "n$i"
		cluster heal "n$i"
		on "n$i" sh -c '[ -e /var/lib/netssi/identity ] || [ -e /etc/netssi/key ]' || continue
		on "n$i" sh -c 'rm -rf /var/lib/netssi/* /etc/netssi/key; sync'
		cluster kill "n$i"
	done
	for ((i = 1; i <= $1; i++)); do
		BOOT=0 cluster start "n$i" &
	done
	wait
}

# Print netd's logs if the test failed, then shut the cluster down.
cluster_over()
{
	local node
	if [ "${rc:-0}" != 0 ] && [ "${rc:-0}" != 77 ]; then
		for node in n1 n2 n3; do
			echo "---- netd on $node:"
			tail -n "${NETD_LINES:-30}" "$NETDIR/log/$node/netd.log" 2>/dev/null || :
		done
	fi
	cluster down
}

on()
{
	local node=$1
	shift
	cluster exec "$node" -- "$@"
}

# The checks for absent output. Unlike a comparison with "" or a negated pipeline, they fail if the command fails.
prints_nothing()
{
	local _output
	_output=$("$@") && [ -z "$_output" ]
}

assert_empty()
{
	local _output
	_output=$("$@") || fail "'$*' exited with $?: $_output"
	[ -z "$_output" ] || fail "'$*' printed: $_output"
}

despite()
{
	local _error
	# shellcheck disable=SC2317 # called through wait_for
	_succeeds()
	{
		! _error=$("${@:2}" 2>&1) || return 0
		[[ $_error =~ $1 ]] || fail "'${*:2}' failed: $_error"
		return 1
	}
	wait_for "'${*:2}' no longer reports '$1'" 20 _succeeds "$@"
}

loses()
{
	local kind=$1 app=$2 node=$3 before
	before=$(get "$node" apps ".[] | select(.app == \"$app\") | .node")
	assert_command 1 "${4-}.*--accept $kind.*\"kind\": ?\"$kind\"" "$node" netctl migrate "$app" "$node" -j
	wait_get "$node" apps ".[] | select(.app == \"$app\") | \"\(.node) \(.state)\"" "$before running"
	on "$node" netctl migrate "$app" "$node" --accept "$kind" >"$TMP/said" || fail "--accept $kind: $(cat "$TMP/said")"
	wait_get "$node" "history $app" "any(.event == \"state-lost\" and .detail == \"$kind, accepted\")" true
}

error_lines() { grep -cv '^netctl: .* \.\.\.$' "$1" || :; }
now_ms() { local t=$EPOCHREALTIME; echo $((${t//[!0-9]/} / 1000)); }

get()
{
	local node=$1 filter=$3
	# shellcheck disable=SC2086
	on "$node" netctl $2 -j | jq -r "$filter"
}

# netctl can print a result and still fail, as `status` does without a quorum, so its status matters only for "".
same_value()
{
	local value
	value=$(get "$1" "$2" "$3" 2>/dev/null) || [ -n "$4" ] || return 1
	[ "$value" = "$4" ]
}

wait_get() { wait_for "netctl $2 on $1: $3 = $4" "${5:-10}" same_value "$1" "$2" "$3" "$4"; }

assert_command()
{
	local status=0
	on "${@:3}" >"$TMP/said" 2>&1 || status=$?
	assert_eq $status "$1" "the status of ${*:4}: $(cat "$TMP/said")"
	assert_match "$(cat "$TMP/said")" "$2"
}

status_matches() { local text; text=$(on "$1" netctl status 2>&1) || :; [[ $text =~ $2 ]]; }
log_has() { on "$1" netctl logs "$2" "${@:4}" 2>&1 | has -E "$3"; }
# has_left NODE DIR [CURRENT]: the data directory is a placeholder there, which names the node CURRENT.
has_left() { on "$1" python3 -Sc 'import os, sys; print(os.getxattr(sys.argv[1], "trusted.netssi.migrated").decode())' "$2" 2>/dev/null | has "^${3:-.*}:$2\$"; }
app_is_gone() { same_value n1 apps "map(select(.app == \"$1\")) | length" 0; }
apps_are_gone() { same_value "${1:-n1}" apps length 0; }
process_is_gone() { local status=0; on "$1" pgrep "${@:2}" >/dev/null || status=$?; [ $status = 1 ]; }

# talk_to APP PORT: connect to APP. `ask WORD...` then sends a line and prints the response up to a line
# with a single dot.
talk_to()
{
	asked=$1
	coproc CONTROL { on client socat - "tcp:$VIP:$2"; }
}

ask()
{
	local line
	echo "$*" >&"${CONTROL[1]}"
	while read -r -t 60 line <&"${CONTROL[0]}" && [ "$line" != . ]; do
		echo "$line"
	done
	[ "$line" = . ] || fail "no answer to '$*': $(on n1 netctl logs "$asked")"
}

# Set BEARER=eth0 to form the cluster over TIPC. Guests stall on a busy host, so they get a long lease, and slow
# kernels (SLOW) get the longest. A script in which a node fails can choose the lease with LEASE_MS.
cluster_form()
{
	local n=${1:-${NODES:-3}} lease=${LEASE_MS-} i
	[ -z "${FORMED-}" ] || return 0
	[ "${SLOW:-1}" = 1 ] || lease=${lease:-60000}
	[[ $CLUSTER != */vm/cluster ]] || lease=${lease:-10000}
	on n1 netctl init ${BEARER:+--bearer "$BEARER"}
	[ -z "$lease" ] || on n1 netctl set lease_ms "$lease" >/dev/null
	# Migrations compare their copy with the original, unless NETD_VERIFY is 0. Old releases lack the setting.
	[ "${NETD_VERIFY-}" = 0 ] || on n1 sh -c '! netctl set | grep -qw verify || netctl set verify on' >/dev/null
	for ((i = 2; i <= n; i++)); do
		on n1 netctl token | on "n$i" netctl join 10.77.0.1 ${BEARER:+--bearer "$BEARER"} --token-file -
	done
	for ((i = 1; i <= n; i++)); do
		wait_get "n$i" nodes '[.[] | select(.state == "up")] | length' "$n" 20
	done
}

expose() { [[ -n ${FORMED-} && -z ${VIP_MODE-} ]] || on n1 netctl vip add $VIP/24 ${VIP_MODE:+--mode "$VIP_MODE"}; }

long_lease() { [ -n "${FORMED-}" ] || on n1 netctl set lease_ms 10000 >/dev/null; }

# The node is up before its data path has loaded, and a migration needs both.
restart_netd()
{
	cluster netd "$1" stop
	cluster netd "$1" start
	wait_get "$1" status '.[0].state' up 20
	wait_get "$1" vips 'all(.state == "up")' true 20
}

# gate_criu NODE [CONDITION [LINE...]]: restart netd with a wrapper around CRIU. If the shell command CONDITION succeeds,
# the wrapper creates /run/at-gate and waits for as long as /run/shut exists. It then runs the LINEs, and then CRIU.
gate_criu()
{
	local node=$1 real
	# shellcheck disable=SC2016
	real=$(on "$node" sh -c 'cd /etc/netssi; touch netd.conf; sed -n "s/^criu = //p" netd.conf | tail -n 1')
	[ "$real" != /etc/netssi/criu ] || real=$(on "$node" sed -n '$s/^exec \([^ ]*\) .*/\1/p' /etc/netssi/criu)
	printf '%s\n' '#!/bin/sh' "if ${2:-true}; then" \
		"while [ -e /run/shut ]; do : >/run/at-gate; sleep ${GATE_POLL:-0.05}; done" 'fi' "${@:3}" "exec ${real:-criu} \"\$@\"" |
		on "$node" sh -c 'cd /etc/netssi && cat >criu && chmod 755 criu && sed -i "/^criu = /d" netd.conf &&
			echo "criu = /etc/netssi/criu" >>netd.conf'
	cluster netd "$node" stop
	cluster netd "$node" start
}
# Conditions for gate_criu. netd's test of the fast path does not see /run/netssi/images.
# shellcheck disable=SC2016
IN_DUMP='[ -n "$SSI_EVENTS_SAVE" ]' IN_MIGRATION='[ -d /run/netssi/images ]'

# Odd numbers select the users' default. The result of the migration shows whether the nodes have compared their copies,
# which they do only for streamed memory and data directories.
migrate_alternating()
{
	local modes=(on off) result
	local mode=${modes[$1 % 2]}
	on n1 netctl set verify "$mode" >/dev/null || return
	result=$(on n1 netctl migrate "$2" "$3" -j) || return
	jq -e --arg mode "$mode" '.[0] | has("verified") ==
		($mode == "on" and (has("memory_stream_bytes") or has("data_compared_bytes")))' <<<"$result" >/dev/null ||
		fail "the migration did not run with verify $mode: $result"
	echo "$result"
}

cluster_vip()
{
	local i
	cluster_form "${1:-${NODES:-3}}"
	expose
	for ((i = 1; i <= ${1:-${NODES:-3}}; i++)); do
		wait_get "n$i" vips '.[0].addr' $VIP
	done
}

redis()
{
	local node=$1
	shift
	on "$node" ssi-run --detach "$@" redis-server --port 6379 --protected-mode no --save ''
}

# Nodes in namespaces share the host's memory. Makes a node read its free memory from /run/meminfo and /run/zoneinfo.
# shellcheck disable=SC2016
own_meminfo()
{
	on "$1" sh -ec 'cd /run; cat /proc/meminfo >meminfo; : >zoneinfo; for f in meminfo zoneinfo; do mount --bind $f /proc/$f; done'
}

# flush_neighbours NODE [SELECTOR...]: ip gives up if traffic keeps recreating an entry, but has deleted each one by then.
flush_neighbours() { local out; out=$(on "$1" ip neigh flush all "${@:2}") || assert_match "$out" 'Flush not complete'; }

cli() { on client timeout 20 redis-cli -h $VIP "$@"; }

session() { coproc SESSION { on client redis-cli -h $VIP -p "${1:-6379}"; }; }

in_session()
{
	local line
	echo "$*" >&"${SESSION[1]}"
	read -r -t 60 line <&"${SESSION[0]}" && echo "$line"
}

owner_is() { same_value "$1" "ports :6379" '.[0].node' "$2"; }
no_owner() { same_value "$1" "ports :6379" 'length' 0; }
answers() { [ "$(on client timeout 2 redis-cli -h $VIP PING 2>/dev/null)" = PONG ]; }

refused() { { on "${2:-client}" nc -v -n -z -w 20 $VIP "$1" 2>&1 || :; } | has 'Connection refused'; }
times_out() { { on client nc -v -n -z -w 1 $VIP "$1" 2>&1 || :; } | has 'timed out'; }
refused_at_once()
{
	local try ms
	for try in 1 2 3; do
		# shellcheck disable=SC2016
		ms=$(on client timeout 20 bash -c 'at=${EPOCHREALTIME//[!0-9]/}
			! { : 3<>/dev/tcp/$0/$1; } 2>/dev/null || exit 1
			echo $(((${EPOCHREALTIME//[!0-9]/} - at) / 1000))' $VIP "$1") || return
		echo "port $1: refused after $ms ms (try $try)"
		[ "$ms" -ge 500 ] || return 0
	done
	return 1
}

# ssi-run waits only briefly for such an exit, so a busy machine may need several attempts.
fails_early()
{
	local status=$1 pattern=$2 said rc
	shift 2
	# shellcheck disable=SC2317 # called through wait_for
	_reported() { rc=0; said=$(on n1 "$@" 2>&1) || rc=$?; [ $rc = "$status" ] && [[ $said =~ $pattern ]]; }
	wait_for "'$*' exits with $status and prints '$pattern'" 5 _reported "$@"
}

documented() { sed -n "/^    $1/{s/^ *//;s/ *  #.*//;s/192\.0\.2\.100/$VIP/;s/\b443\b/6379/;p}" "$TEST_TOP/docs/how-to/install.md" | grep .; }

counting()
{
	! grep -s '^count-client: connect to' "$TMP/count.err" || fail "the client has not connected"
	[ -s "$TMP/count" ] && grep -q '^[0-9]' "$TMP/count"
}
count_begin()
{
	on client count-client "$@" $VIP >"$TMP/count" 2>"$TMP/count.err" &
	COUNTER=$!
	wait_for "the client counts" 5 counting
}
count_end()
{
	on client pkill -TERM -x count-client || fail "the client has exited early: $(cat "$TMP/count.err")"
	wait $COUNTER || fail "connections broke: $(cat "$TMP/count.err") $(tail -n 1 "$TMP/count")"
	tail -n 1 "$TMP/count"
}
