# SPDX-License-Identifier: GPL-2.0
# Helpers for the tests of pre-copied connections.
# shellcheck shell=bash
. "${TEST_TOP:?}/tests/net/support/tracked.sh"
FAULTS=/run/netssi/faults
IDLE=320

# precopy_begin [SSI-RUN-OPTION...]: start Redis on n1, with IPv4 and IPv6 clients outside the cluster and on n1 and n2.
precopy_begin()
{
	local host in out
	cp "$TEST_TOP/tests/net/support/clients/idle_clients.py" "$NETDIR/share"
	on n1 netctl set lease_ms 60000
	on n1 netctl vip add "$VIP6/64"
	for host in n1 n2; do
		wait_get $host vips 'map(.state) | join(" ")' 'up up' 20
		on $host mkdir $FAULTS
	done
	redis n1 "$@"
	wait_for "an answer" 20 answers
	wait_for "an answer over IPv6" 20 on n2 timeout 2 redis-cli -h "$VIP6" PING
	APP=$(get n1 apps '.[0].app')
	for host in n1 n2 client; do
		mkfifo "$TMP/$host".{in,out}
		on $host python3 /share/idle_clients.py "$([ $host = client ] && echo $((IDLE - 20)) || echo 10)" "$VIP" "$VIP6" \
			<"$TMP/$host.in" >"$TMP/$host.out" &
		exec {in}>"$TMP/$host.in" {out}<"$TMP/$host.out"
		peer_in["$host"]=$in peer_out["$host"]=$out
	done
	check_clients
}

check_clients() { local host; for host in n1 n2 client; do peer $host check; done; }
# sockets NODE STATE
sockets() { on "$1" ss -Htn state "$2" 'sport = :6379' | wc -l; }
precopied() { jq '.[0].precopied_sockets' "$TMP/result"; }

# migrate_until TARGET NODE POINT: start a migration, which waits at a point of fault_point.h until `proceed NODE`.
migrate_until()
{
	on "$2" sh -c ": >$FAULTS/trace; : >$FAULTS/$3.wait"
	on n1 netctl migrate "$APP" "$1" -j >"$TMP/result" 2>&1 &
	# shellcheck disable=SC2034
	MOVE=$!
	wait_for "the point '$3'" 60 on "$2" grep -qx "$3" $FAULTS/trace
}
proceed() { on "$1" sh -c "rm $FAULTS/*.wait"; }
