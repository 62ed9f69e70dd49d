#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that a server is live-migrated from node to node and that its clients keep their connections.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir
targets=(n3 n1 n2 n3)
[ "${NODES:-3}" != 2 ] || targets=(n1 n2)
redis n2
wait_for "an answer" 5 answers
cli set kept value

step "--dry-run checks the migration and leaves the server in place"
on n1 netctl migrate redis-server "${targets[0]}" --dry-run
assert_eq "$(get n1 "ports :6379" '.[0].node')" n2

count_begin -i "${COUNT_INTERVAL_MS:-10}" -c 50 -s 30000
sent_again() { on client ss -Htin state established dst $VIP | sed -n 's|.* retrans:[0-9]*/\([0-9]*\).*|\1|p' | awk '{n += $1} END {print n + 0}'; }

# Succeed if all threads of the programs $2 on node $1 use the normal scheduling class. Their priority stays
# raised briefly after a freeze.
usual() { [ "$(on "$1" ps -L -o cls= -C "$2" | sort -u)" = " TS" ]; }

# Print the result when a host program tries to bind the server's port with SO_REUSEPORT, an option that
# CRIU sets during restore.
share()
{
	on "$1" python3 -c 'import errno, socket, sys
try:
    family = socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET
    socket.create_server((sys.argv[1], 6379), family=family, reuse_port=True)
    print("a share")
except OSError as e:
    print(errno.errorcode[e.errno])' "$2"
}

from=n2
for to in "${targets[@]}"; do
	step "migrate from $from to $to"
	before=$(sent_again)
	on n1 netctl migrate redis-server $to -j | tee "$TMP/move"
	# A stall shorter than the peers' 200 ms retransmission timeout must cause no retransmissions.
	if full && [ "$(jq '.[0].stall_ms' "$TMP/move")" -ge 150 ]; then
		waive "a stall of 150 ms or more can cause retransmissions"
	elif full; then
		assert_eq "$(sent_again)" "$before" "segments sent again"
	fi
	for n in $(seq -f n%g "${NODES:-3}"); do
		wait_get $n "ports :6379" '.[0].node' $to
	done
	wait_get n1 apps '.[0] | "\(.app) \(.node) \(.state)"' "redis-server $to running"
	wait_get n1 moves length 0
	assert_eq "$(on $from pgrep -c -x redis-server || :)" 0 "copies left on $from"
	assert_eq "$(cli get kept)" value
	wait_for "the server's threads return to normal priority" 5 usual $to redis-server,ssi-init
	# shellcheck disable=SC2016
	on $to sh -c '! [ /proc/$(pgrep -x redis-server)/ns/ipc -ef /proc/self/ns/ipc ]' || fail "the server shares the node's IPC namespace"
	# shellcheck disable=SC2016
	assert_eq "$(on $to sh -c 'cat /proc/1/status /proc/$(pgrep -x redis-server)/task/*/status' |
		grep Cpus_allowed_list | uniq | wc -l)" 1 "different CPU affinities"
	wait_for "the supervisor returns to normal priority" 5 usual $to ssi-run,ssi-run-init
	on $to ss -Htein state established src $VIP >"$TMP/socks"
	grep -qw ts "$TMP/socks" || fail "connections without timestamps: $(cat "$TMP/socks")"
	! grep -m 3 usec_ts "$TMP/socks" || fail "the TCP timestamp unit changed to microseconds"
	from=$to
done

step "other programs still cannot bind the server's port"
for address in 0.0.0.0 :: $VIP; do
	assert_eq "$(share $from $address)" EADDRINUSE "second listener on $address"
done

step "the clients saw only a pause"
count_end

step "migrating to the current node changes nothing"
on n2 netctl migrate :6379 $from | has unchanged
wait_for "an answer" 5 answers

step "a file that the server has written and closed outside its data directories prevents a migration"
on $from ssi-run --detach --name uploads sh -c 'mkdir /srv/www; echo text >/srv/www/file; exec sleep 1d'
wait_for "the file" 10 on $from test -s /srv/www/file
loses undeclared-files uploads "$([ $from = n1 ] && echo n2 || echo n1)" '--data /srv/www'
