#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# timeout: 600
# Rounds leave sockets and files alone, and programs of each kind work after a takeover.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
parts clients peers files away image unit
REDIS=(redis-server --protected-mode no --save '' --unixsocket /run/cache.sock)

prepare()
{
	SHARE=${NETDIR:-$VMDIR}/share
	rm -f "$SHARE/end"
	cp "$TEST_TOP/tests/net/support/memory/shadow_peers.py" "$SHARE"
	on n1 netctl set shadow_freeze_percent 50
}

begin() { tmpdir; cluster_up; cluster_vip; prepare; }
peers() { on "$1" python3 /share/shadow_peers.py "${@:2}"; }
add() { on n1 netctl service add "$1" --shadow 300ms "${@:2}"; }
shadow_of() { get n2 "apps $1" ".[0].shadow.$2"; }
failover_says() { wait_get "$SECOND" "history $1" "any(.event == \"failover\" and (.detail | test(\"$2\")))" true 20; }
can_dump_users() { (("0x$(on n1 sed -n 's/^CapEff:\t//p' /proc/self/status)" >> 24 & 1)); }

# Cuts the power of the application's node, and sets SECOND to the node that takes over.
take_over()
{
	shadow_current n2 "$1"
	SECOND=$(shadow_node n2 "$1")
	cluster kill "$(app_node n2 "$1")"
	wait_get "$SECOND" "service show $1" '.[0] | "\(.state) \(.nodes[0])"' "running $SECOND" 20
}

redis_survives()
{
	wait_for "an answer" 20 answers
	cli SET unsaved kept
	take_over cache
	wait_for "an answer" 20 answers
	assert_eq "$(cli GET unsaved)" kept
}

serves_locally() { [ "$(on "$1" timeout 5 sh -c 'redis-cli GET unsaved; redis-cli -s /run/cache.sock GET unsaved')" = $'kept\nkept' ]; }
has_rounds() { get n1 'apps cache' ".[0].shadow | .problem // .rounds >= $1" | tee -a "$TMP/problems" | has -x true; }
has_clients() { [ "$(cli CLIENT LIST | wc -l)" = "$1" ]; }
# The connections can fill the accept queue during a round, and a dropped SYN is repeated only after a second.
count_many() { count_begin -c 1000 -i 500 -s 10000; }

part_clients()
{
	local clients=() pid skipped
	begin
	on n1 netctl service add cache --shadow 1s -- "${REDIS[@]}" # a round that takes two intervals counts as skipped
	wait_for "an answer" 20 answers
	shadow_current n2 cache
	echo "freeze without clients: $(shadow_of cache freeze_ms) ms"
	count_many
	shadow_current n2 cache
	echo "freeze with 1,000 clients: $(shadow_of cache freeze_ms) ms"

	step "connections that open, close and are reset cause no error and no skipped round"
	skipped=$(shadow_of cache skipped)
	peers client churn $VIP:6379 & clients+=($!)
	peers n1 churn 127.0.0.1:6379 & clients+=($!)
	peers n1 churn /run/cache.sock & clients+=($!)
	wait_for "30 rounds" 60 has_rounds $(($(shadow_of cache rounds) + 30))
	touch "$SHARE/end"
	for pid in "${clients[@]}"; do
		wait "$pid"
	done
	count_end
	assert_eq "$(shadow_of cache skipped)" "$skipped" "skipped rounds ($(sort -u "$TMP/problems"))"

	step "the server drops its old clients after a takeover, and serves new ones"
	count_many
	redis_survives
	wait_for "Redis closes the connections" 10 has_clients 1
	serves_locally "$SECOND"
}

question() { echo "$1" | on client socat -t 20 - tcp:$VIP:7000; }
replies() { question "$1" | tee "$TMP/reply" | has -xF "$2"; }

part_peers()
{
	local node
	begin
	for node in n1 n2 n3; do
		on $node mkfifo /srv/fifo
	done
	peers n1 outside &
	wait_for "the other program" 10 on n1 test -S /run/outside.sock.idle
	add app -- python3 /share/shadow_peers.py application
	wait_for "the application" 20 replies woken none
	at_exit 'cat "$TMP/reply"'

	step "rounds consume nothing, and wake nobody"
	shadow_current n2 app
	shadow_current n2 app
	assert_eq "$(question pending)" "ECONNRESET ECONNRESET ECONNREFUSED datagram typed 32"
	assert_eq "$(question woken)" none

	step "a takeover ends only the connections to other programs"
	take_over app
	wait_for "all threads wake up" 5 replies woken "fifo=end $(echo {loopback,node}{,-epoll}=ECONNRESET {unaccepted,unix}{,-epoll}=end)"
	assert_eq "$(question inner)" intact
}

part_files()
{
	local program='import sys, time; f = open(*sys.argv[1:]); print("started", flush=True); time.sleep(9999)'
	begin
	echo old | tee "$SHARE"/{appended,overwritten,unchanged}
	on n1 sh -c 'netctl drain n2 && netctl drain n3'
	assert_fails 1 add appended --accept file-differs -- python3 -c "$program" /share/appended a+
	assert_fails 1 add overwritten -- python3 -c "$program" /share/overwritten r+
	assert_fails 1 add unchanged -- python3 -c "$program" /share/unchanged r+
	on n1 netctl resume n2
	for app in appended overwritten unchanged; do
		shadow_current n2 $app
		assert_eq "$(app_node n2 $app)" n1
	done
	cluster stop n1
	echo new >>"$SHARE/appended"
	echo new >"$SHARE/overwritten"
	cluster kill n1
	SECOND=n2
	at_exit 'on n2 netctl history'
	failover_says appended 'resumed from the shadow'
	failover_says unchanged 'resumed from the shadow'
	wait_get n2 'history overwritten' 'any(tostring | test("overwritten: this file has changed"))' true 20
	wait_get n2 services 'all(.state == "running")' true 20
}

part_away()
{
	begin
	add cache -- "${REDIS[@]}"
	wait_for "an answer" 20 answers
	on n1 netctl migrate cache n2

	step "rounds do not disturb the relayed clients on the home node"
	peers n1 churn /run/cache.sock & UNIX=$!
	peers n1 churn 127.0.0.1:6379 & LOOPBACK=$!
	shadow_current n2 cache
	shadow_current n2 cache
	touch "$SHARE/end"
	wait $UNIX
	wait $LOOPBACK

	step "the home node's clients reach the application after a takeover on a third node"
	on n1 netctl drain n1
	wait_get n2 'apps cache' '.[0].shadow.node' n3 20
	redis_survives
	serves_locally n3
	wait_for "the clients on the home node" 5 serves_locally n1

	step "and after a takeover on the home node"
	on n1 netctl resume n1
	wait_get n1 'apps cache' '.[0].shadow.node' n1 20
	cluster start n2
	wait_get n2 status '.[0].state' up 20
	redis_survives
	assert_eq "$SECOND" n1
	wait_for "the clients on the home node" 5 serves_locally n1
}

part_image()
{
	. "$TEST_TOP/tests/net/support/images/lib.sh"
	begin
	images_begin redis
	add cache --image "$IMAGES:redis" "${AS_SERVER[@]}"
	wait_for "an answer" 20 answers
	inside cache sh -c 'echo kept >/etc/written'
	redis_survives
	assert_eq "$(on "$SECOND" netctl enter cache cat /etc/written </dev/null)" kept
}

part_unit()
{
	local node user=mosquitto
	. "$TEST_TOP/tests/net/support/units.sh"
	layer mosquitto
	systemd_cluster 3
	prepare
	can_dump_users || user=root
	for node in n1 n2 n3; do
		printf '%s\n' 'listener 1883' 'allow_anonymous true' "user $user" | on $node tee /etc/mosquitto/conf.d/test.conf
	done
	add broker --unit mosquitto --no-data
	wait_for "the broker" 20 peers client mqtt $VIP:1883 subscribe
	peers client mqtt $VIP:1883 publish
	take_over broker
	wait_for "the broker" 20 on client nc -z -w 1 $VIP 1883
	assert_eq "$(peers client mqtt $VIP:1883 receive)" queued
}

for part in "${PARTS[@]}"; do
	"part_$part"
done
