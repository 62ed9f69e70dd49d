#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 900
# Verifies that no client of a UNIX socket sees an error, and no request arrives twice, while the server and
# its clients migrate. The clients are an ordinary program on the home node and two applications, and open a
# new connection for each request. ROUNDS sets the number of concurrent migrations, SEED their order, and
# MODES the values of the setting `streams`.
. "${TEST_TOP:?}/tests/net/lib.sh"
: "${ROUNDS:=12}" "${SEED:=1}" "${MODES:=auto $(! full || echo follow)}"
cluster_up
# With /run/sabotage, the next restore on the node lacks a file of the server, and is rolled back.
for node in $(! full || echo n2 n3); do
	# shellcheck disable=SC2016
	on "$node" sh -c 'real=$(sed -n "s/^criu = //p" /etc/netssi/netd.conf)
		printf "%s\n" "#!/bin/sh" "[ \$2 != swrk ] || [ ! -e /run/sabotage ] || rm /run/sabotage /srv/held" \
			"exec ${real:-criu} \"\$@\"" >/etc/netssi/criu
		chmod +x /etc/netssi/criu; echo "criu = /etc/netssi/criu" >>/etc/netssi/netd.conf'
	cluster netd "$node" stop
	cluster netd "$node" start
done
cluster_vip
on n1 netctl set lease_ms 60000
tmpdir
cp "$TEST_TOP/tests/net/support/relay/unix_load.py" "$NETDIR/share/"
RANDOM=$SEED

# The first path gets a private directory on other nodes, and the second its own mount.
PATHS=(/run/server/socket /run/server.sock)
no_errors() { [ ! -s "$NETDIR/share/errors" ] || fail "$(head -n 20 "$NETDIR/share/errors")"; }
answered() { no_errors && [ "$(readlink "$1" || echo 0)" -gt "$2" ]; }
all_answered()
{
	local loop
	for loop in "$NETDIR"/share/progress/{plain,a,b}-{0,1,2}; do
		wait_for "an answer to ${loop##*/}" 20 answered "$loop" "$(readlink "$loop" || echo 0)"
	done
}
# A client cannot migrate while a frozen server has not accepted its connection, nor can the server migrate to it.
migrated()
{
	same_value n1 "apps $1" '.[0] | "\(.node) \(.state)"' "$2 running" && return
	on n1 netctl migrate "$1" "$2" >/dev/null 2>"$TMP/$1" && return
	has -E 'not yet accepted|could overtake' "$TMP/$1" || fail "$1 to $2: $(cat "$TMP/$1")"
	return 1
}
# move APP:NODE...: migrate these applications at the same time.
move()
{
	local each pids=()

	step "$(date +%T) $*"
	for each; do
		wait_for "$each migrates" 60 migrated "${each%:*}" "${each#*:}" &
		pids+=($!)
	done
	for each in "${pids[@]}"; do
		wait "$each"
	done
	all_answered
}
fail_to_move()
{
	step "the restore of the server on $1 fails"
	on "$1" touch /run/sabotage
	assert_fails 1 on n1 netctl migrate server "$1" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" srv/held
	on "$1" touch /srv/held
	all_answered
}
nothing_left() { on "$1" sh -c '! ls -d /run/server* /run/.netssi-* 2>/dev/null | grep .'; }

for node in n1 n2 n3; do
	on $node sh -c 'mkdir -p /srv; touch /srv/held'
done
# The second mode reuses the names, so a restarted netd finds exits of these applications in its log.
for mode in $MODES; do
	step "the mode $mode"
	on n1 netctl set streams "$mode"
	rm -rf "$NETDIR/share/progress" "$NETDIR"/share/new-*
	mkdir "$NETDIR/share/progress"
	on n1 ssi-run --detach --name server sh -c 'exec "$@" 9</srv/held' - \
		python3 /share/unix_load.py serve @server "${PATHS[@]}"
	wait_for "the server listens" 10 on n1 test -S "${PATHS[1]}"
	on n1 setsid -f python3 /share/unix_load.py ask plain "${PATHS[@]}" @server
	for app in a b; do
		on n1 ssi-run --detach --name $app python3 /share/unix_load.py ask $app "${PATHS[@]}" "${PATHS[0]}"
	done
	all_answered

	# The server comes to a client and leaves it, and then a client comes to the server.
	for each in a:n2 server:n2 server:n3 b:n3 server:n2; do
		move $each
	done
	if full; then
		for each in a:n3 server:n3 b:n2 server:n1; do
			move $each
		done
		fail_to_move n2
		for ((round = 1; round <= ROUNDS; round++)); do
			move server:n$((RANDOM % 3 + 1)) a:n$((RANDOM % 3 + 1)) b:n$((RANDOM % 3 + 1))
			[ $((round % 3)) = 0 ] || continue
			step "netd restarts on n$((round / 3 % 3 + 1))"
			restart_netd n$((round / 3 % 3 + 1))
			all_answered
		done
		move server:n1
		move a:n1 b:n1
		step "the other nodes keep no socket, mount point or directory"
		wait_for "n2 is clean" 5 nothing_left n2
		wait_for "n3 is clean" 5 nothing_left n3
	fi

	no_errors
	on n1 pkill -f 'unix_load.py ask plain'
	for app in a b server; do
		on n1 netctl signal $app KILL
	done
	wait_get n1 apps length 0
	on n1 rm -rf /run/server /run/server.sock /share/errors
done
