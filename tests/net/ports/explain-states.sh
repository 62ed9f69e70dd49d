#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 400
# parts
# Compares `netctl explain` with the fate of real packets in the states of a port that explain.sh omits.
. "${TEST_TOP:?}/tests/net/support/port_states.sh"
. "$TEST_TOP/tests/net/support/directors.sh"
parts claims connections holds opening failures director

claims()
{
	local leased round
	ports_up
	long_lease
	step "an ephemeral port, without and with a server of another node"
	leased=$(leased_port n2)
	agree "$leased" refused refused 'leased  n2'
	server n1 high "$leased"
	agree "$leased" delivered delivered 'owned high n1'

	step "a server of the host is reachable only through a pinned port"
	on n2 python3 /share/port_server.py 7000 >/dev/null 2>&1 &
	wait_for "the host's server" 10 sh -c "$CLUSTER exec n2 -- ss -Hlun sport = :7000 | grep -q ."
	agree 7000 refused refused free
	for round in 7000 7000/udp 7001 7001/udp; do on n1 netctl port add :$round node n2; done
	agree 7000 delivered - 'pinned  n2'
	agree 7001 refused refused 'pinned  n2'
	listed 7001 'pinned  n2'

	step "a listener on loopback, on one VIP, and with --listen"
	BIND=127.0.0.1 server n1 quiet 7002
	agree 7002 refused refused 'local quiet n1'
	BIND=$VIP6 server n1 bound 7003
	VIPS=$VIP6 agree 7003 delivered delivered 'owned bound n1'
	VIPS=$VIP agree 7003 refused refused free
	server n3 choosy 7004 --listen $VIP
	VIPS=$VIP agree 7004 delivered delivered 'owned choosy n3'
	VIPS=$VIP6 agree 7004 refused refused free
	assert_match "$(on n1 netctl explain fd77::250 "[$VIP6]:7004")" "choosy on n3 serves the port on $VIP, but"
	for round in 7004 7004/udp; do on n1 netctl port add "[$VIP6]:$round" node n3; done
	VIPS=$VIP6 agree 7004 dropped dropped 'pinned  n3'

	step "a load-balanced port"
	server n1 web 7005 --share
	server n2 web 7005 --share
	wait_get n3 'ports :7005' 'all(.share == 50)' true 20
	for round in 1 2 3 4; do agree 7005 delivered delivered 'owned web@n[12] n[12]'; done
	listed 7005 'owned web@n1 n1,owned web@n2 n2'

	step "the kernel accepts the connections of a frozen application"
	on n1 netctl freeze choosy
	VIPS=$VIP agree 7004 delivered - 'owned choosy n3'
	assert_match "$(on n1 netctl ports :7004)" 'choosy is frozen on n3'

	step "a stopped service"
	on n1 netctl service add db -- python3 /share/port_server.py 7006
	agree 7006 delivered delivered 'owned db'
	on n1 netctl service stop db
	agree 7006 refused refused free
	listed 7006 ''
}

connections()
{
	ports_up
	long_lease
	SILENCE=2
	step "a server that has closed its listener keeps its connections"
	server n1 once 7000
	FROM=19000 KEEP_OPEN=1 agree 7000 delivered -
	on n1 netctl signal once USR1
	agree 7000 refused - 'owned once n1'
	FROM=19000 agree 7000 delivered - 'owned once n1'

	step "closed connections stay on their node when the port migrates, and when it is released"
	server n1 mover 7001
	FROM=19001 KEEP_OPEN=1 agree 7001 delivered -
	wait_for "the server accepts" 10 sh -c "[ \$($CLUSTER exec n1 -- ss -Htnp sport = :7001 | grep -c python) = 2 ]"
	on n1 netctl signal mover USR2
	wait_for "the server closes" 10 sh -c "[ \$($CLUSTER exec client -- ss -Htn state close-wait | wc -l) = 2 ]"
	on n1 netctl migrate mover n2
	FROM=19001 KEEP_OPEN=1 agree 7001 delivered - 'owned mover n2'
	assert_eq "$fates" 'delivered@n1 delivered@n1'
	agree 7001 delivered delivered 'owned mover n2'
	on n1 netctl signal mover KILL
	has_claims 7001 0
	listed 7001 'closing mover n1'
	FROM=19001 agree 7001 delivered - 'closing mover n1'
	agree 7001 refused refused

	step "connections that are kept for a restore"
	server n1 saved 7002
	FROM=19002 KEEP_OPEN=1 agree 7002 delivered -
	on n1 netctl checkpoint saved /var/tmp/saved --keep-connections 5m
	has_claims 7002 0
	listed 7002 'kept saved '
	FROM=19002 KEEP_OPEN=1 agree 7002 dropped - 'kept saved'
	agree 7002 refused refused
	on n1 netctl restore /var/tmp/saved
	wait_get n1 flows 'any(.app == "saved")' false
	FROM=19002 agree 7002 delivered - 'owned saved n1'

	step "a backend that has closed its listener"
	server n3 web 7003 --share
	agree 7003 delivered delivered 'owned web@n3 n3'
	FROM=19003 KEEP_OPEN=1 agree 7003 delivered -
	on n1 netctl signal web@n3 USR1
	wait_get n1 'ports :7003/tcp' 'all(.state == "leaving")' true
	agree 7003 dropped - 'leaving web@n3 n3'
	FROM=19003 agree 7003 delivered - 'leaving web@n3 n3'
}

# released PORT NODE: the datagrams that agree has sent from port 19000 were queued and not dropped.
released()
{
	probe 20 "udp,$VIP,$1,19000" "udp,$VIP6,$1,19000"
	assert_eq "$fates" "delivered@$2 delivered@$2" "the queued datagrams"
}

holds()
{
	local job
	ports_up
	long_lease
	gate_criu n2 "$IN_MIGRATION"
	wait_get n1 status '.[0].healthy' true 20
	on n1 netctl set memory criu # the gate would block a memory stream before the freeze

	step "a migration"
	server n1 mover 7000
	on n2 touch /run/shut
	on n1 netctl migrate mover n2 &
	job=$!
	wait_for "the restore" 20 on n2 test -e /run/at-gate
	FROM=19000 KEEP_OPEN=1 agree 7000 - held '(moving|owned) mover n'
	agree 7000 held - '(moving|owned) mover n'
	assert_match "$(on n3 netctl ports :7000)" 'mover is migrating from n1 to n2'
	on n2 rm /run/shut
	wait $job
	released 7000 n2
	agree 7000 delivered delivered 'owned mover n2'

	step "the takeover of a shadow"
	on n1 netctl service add cache --nodes n2,n3 --node n3 --shadow 500ms -- python3 /share/port_server.py 7001
	has_claims 7001 4
	wait_get n1 'apps cache' '.[0].shadow.state' usable 20
	wait_get n1 'apps cache' ".[0].shadow.rounds >= $(get n1 'apps cache' '.[0].shadow.rounds') + 2" true 20
	on n2 pkill -STOP -x ssi-inbox
	cluster kill n3
	is_dead n3
	ASK='n1 n2'
	FROM=19000 KEEP_OPEN=1 agree 7001 - held 'moving cache n2'
	agree 7001 held - 'moving cache n2'
	assert_match "$(on n1 netctl ports :7001)" 'cache is being restored from its shadow on n2'
	on n2 pkill -CONT -x ssi-inbox
	released 7001 n2
}

opening()
{
	local port=7000
	ports_up --mode shared
	on n1 netctl set lease_ms 30000
	step "a new claim that the default responder has not applied"
	until [ "$(get n1 "explain 10.77.0.250 $VIP:$port" '.[0].node')" = n3 ]; do port=$((port + 1)); done
	wait_get n3 status '.[0].lease_left_ms > 20000' true
	cluster stop n3
	# Otherwise the first listen() would wait for n3.
	on n1 ssi-run --detach --calls all --name new python3 /share/port_server.py $port >/dev/null &
	has_claims $port 4
	probe 20 "tcp,$VIP,$port,19000"
	assert_eq "$fates" refused@n3
	assert_match "$(get n2 "explain 10.77.0.250 $VIP:$port" '.[0] | "\(.outcome): \(.effect)"')" '^unknown: .*n3.* refuse'
	cluster cont n3
	agree $port delivered delivered 'owned new n1'
}

failures()
{
	ports_up --mode shared
	server n3 ledger 7000
	on n1 netctl port add :7001 node n3
	on n1 netctl service add web --nodes n2,n3 --node n3 -- python3 /share/port_server.py 7002
	on n1 netctl service add stuck --nodes n3 -- python3 /share/port_server.py 7003
	has_claims 7002 4
	has_claims 7003 4
	on n2 touch /run/wait-7002

	step "the owner is cut off, but is not declared dead"
	on n1 netctl set failover off
	cluster cut n3
	ASK=n1 agree 7000 unknown unknown 'owned ledger n3'
	assert_match "$(tail -n 1 "$TMP/explained" | jq -r '.[0].effect')" 'for n3, which does not respond'

	step "the owner is declared dead while explain waits for it"
	get n1 "explain 10.77.0.250 $VIP:7000" '.[0] | "\(.outcome) \(.state)"' >"$TMP/waited" &
	on n1 netctl set failover on
	wait $!
	assert_match "$(<"$TMP/waited")" '^(dropped suspended|unknown owned)$'
	is_dead n3
	ASK='n1 n2'

	step "a service that fails over, one that cannot, and a pinned port"
	agree 7002 dropped - 'restarting web n2|suspended web n3'
	on n2 rm /run/wait-7002
	agree 7002 delivered delivered 'owned web n2'
	agree 7003 dropped dropped 'suspended stuck n3'
	agree 7001 refused - 'down  n3'
	listed 7001 'down  n3'

	step "the fenced node does not present its old tables as facts"
	wait_get n3 status '.[0].state' fenced 20
	ASK=n3 agree 7000 unknown unknown 'owned ledger n3'
	assert_match "$(on n3 netctl ports :7000)" 'n3 is fenced'

	step "the node returns"
	cluster heal n3
	wait_get n3 status '.[0].state' up 30
	ASK='n1 n2 n3' agree 7000 delivered delivered 'owned ledger n3'
}

director()
{
	local director owner
	ports_up --mode front
	VIPS=$VIP
	keep_director
	director=$(get n1 vips ".[] | select(.addr == \"$VIP\").front")
	# shellcheck disable=SC2046
	set -- $(printf '%s\n' n1 n2 n3 | grep -vx "$director")
	owner=$1
	step "a free, an owned and a load-balanced port behind a director"
	agree 7000 refused refused free
	server "$owner" ledger 7000
	agree 7000 delivered delivered "owned ledger $owner"
	server "$1" web 7001 --share
	server "$2" web 7001 --share
	wait_get n1 'ports :7001' 'all(.share == 50)' true 20
	for _ in 1 2 3; do agree 7001 delivered delivered 'owned web@'; done

	step "a suspended application"
	cluster kill "$owner"
	is_dead "$owner" "$2"
	ASK="$2 $director"
	agree 7000 dropped dropped "suspended ledger $owner"
	agree 7001 delivered delivered "owned web@$2"
}

if [ ${#PARTS[@]} = 1 ]; then
	cluster_up
	"${PARTS[0]}"
else
	for part in "${PARTS[@]}"; do PART=$part bash "$0"; done
fi
