# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
# Runs the cases of socket_states.py, which the caller copies to /share, as the application "sockets".

sockets_said() { on n1 netctl logs sockets | has "^$1"; }
sockets_gone() { [ "$(get n1 apps length)" = 0 ]; }

# sockets_start GROUPS [VIP]: start the program on n1. With VIP, a client resets a connection to it.
sockets_start()
{
	local node
	for node in $(get n1 nodes '.[].node'); do
		on $node sh -c "rm -rf /run/socket-states /srv/socket-states; mkdir -p /srv/socket-states/run"
	done
	on n1 nft -f - <<-'END'
		table inet sockets {
			chain input { type filter hook input priority 0; tcp dport 7009 reject with icmp host-unreachable; }
		}
	END
	on n1 ssi-run --detach --name sockets python3 /share/socket_states.py "$@"
	if [ -n "${2-}" ]; then
		wait_get n2 "ports :7001" length 1 20
		on client python3 -c 'import socket, struct, sys
s = socket.create_connection((sys.argv[1], 7001))
s.send(b"request")
s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))' "$2"
	fi
	wait_for "the program is ready" 20 sockets_said ready
}

sockets_stop()
{
	on n1 netctl signal sockets KILL >/dev/null
	wait_for "the program exits" 20 sockets_gone
}

sockets_verify()
{
	on n1 netctl signal sockets USR1 >/dev/null
	wait_for "the program verifies its sockets" 20 sockets_said verified
	on n1 netctl logs sockets | lacks ^failed || fail "the state of some sockets has changed"
	sockets_stop
}
