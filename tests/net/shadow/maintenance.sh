#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A shadow follows restarts of netd, failures of its node, migrations and drains, and no client notices.
# parts
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
parts netd failures migrations drains placement
part() { [[ " ${PARTS[*]} " = *" $1 "* ]]; }
tmpdir
cluster_up
cluster_vip
long_lease
on n1 netctl set shadow_freeze_percent 50
on n1 netctl service add cache --node n1 --shadow 500ms -- \
	redis-server --protected-mode no --save '' --enable-debug-command yes
wait_for "an answer" 20 answers
cli DEBUG POPULATE 30000 key 1000
count_begin
shadow_current n1 cache

second() { shadow_node n1 cache; }
third() { printf 'n%s\n' 1 2 3 | grep -vx -e "$(app_node n1 cache)" -e "$(second)"; }
shadow_on() { wait_get n1 'apps cache' '.[0].shadow | "\(.state) \(.node)"' "usable $1" 20; }
events() { get n1 "history $1" "map(select(.event == \"$2\")) | length"; }
warns() { wait_get n1 status "any(.[0].problems[]; .problem | test(\"$1\"))" "${2:-true}" 20; }
is_empty() { ! on "$1" pgrep -x 'ssi-run|criu'; }
received() { on "$1" awk '$1 == "eth0:" { print $2 }' /proc/net/dev; }

if part netd; then
	SECOND=$(second)
	BYTES=$(received "$SECOND")
	for node in n1 "$SECOND"; do
		for how in stop kill; do
			step "netd on $node: $how"
			cluster netd "$node" $how
			cluster netd "$node" start
			shadow_current n1 cache
		done
	done
	assert_eq "$(second) $(events cache shadowed)" "$SECOND 1"
	BYTES=$(($(received "$SECOND") - BYTES))
	[ $BYTES -lt 30000000 ] || fail "the shadow was filled again: $BYTES bytes"
	cat "$NETDIR"/log/n?/netd.log | lacks 'did not finish in time'
fi

if part failures; then
	step "a stopped node keeps its shadow"
	SECOND=$(second) THIRD=$(third)
	cluster stop "$SECOND"
	warns 'cache has no recent shadow'
	cluster cont "$SECOND"
	shadow_current n1 cache
	warns shadow false
	assert_eq "$(second)" "$SECOND"

	step "a partitioned node is replaced, and discards its shadow when it returns"
	cluster cut "$SECOND"
	shadow_on "$THIRD"
	cluster heal "$SECOND"
	wait_get n1 nodes 'all(.state == "up")' true 20
	wait_for "the old shadow is gone" 10 is_empty "$SECOND"

	step "a dead node is replaced"
	cluster kill "$THIRD"
	shadow_on "$SECOND"
	cluster start "$THIRD"
	wait_get "$THIRD" vips 'map(.state) | join(" ")' up 20
fi

if part migrations; then
	for target in third second; do
		step "a migration to the $target node"
		on n1 netctl migrate cache "$($target)"
		shadow_current n1 cache
		assert_eq "$(get n1 moves length)" 0
	done
	for target in third second; do
		step "a cancelled migration to the $target node"
		LOST=$(events cache shadow-lost)
		on n1 netctl migrate cache "$($target)" --bandwidth 1M &
		wait_get n1 moves '.[0].sent_bytes > 0' true
		on n1 netctl cancel cache
		! wait $! || fail "the migration was not cancelled"
		shadow_current n1 cache
		[ $target = second ] || assert_eq "$(events cache shadow-lost)" "$LOST"
	done
fi

if part drains; then
	step "a drain ends when the replacement is complete"
	SECOND=$(second) THIRD=$(third) LOST=$(events cache shadow-lost)
	on n1 netctl drain "$SECOND"
	assert_eq "$(second) $(events cache shadow-lost)" "$THIRD $LOST"
	wait_for "the old shadow is gone" 10 is_empty "$SECOND"

	step "the last shadow stays, and gets rounds"
	assert_command 1 'the shadow of cache stays: [^;]*no other node.*--accept last-shadow' n1 netctl drain "$THIRD"
	assert_match "$(on n1 netctl drain "$THIRD" --accept last-shadow 2>&1)" 'shadow of cache stays.*no other node'
	warns 'cache: the shadow cannot be replaced'
	shadow_current n1 cache
	on n1 netctl resume "$SECOND"
	shadow_on "$SECOND"
	on n1 netctl resume "$THIRD"
	warns shadow false

	step "a rolling operation runs its command only while two other nodes have the memory"
	on n1 netctl exec all --rolling -- sh -c 'netctl apps cache -j |
		jq -e ".[0] | .shadow.state == \"usable\" and all(.node, .shadow.node; . != env.NETSSI_NODE)"'
	assert_eq "$(get n1 'apps cache' '.[0].shadow.state')" usable
fi

if part placement; then
	step "the shadow's memory is reserved"
	wait_get n1 load ".[] | select(.node == \"$(second)\").reserved_memory > 18000000" true # the record grows in steps of 16 MB

	step "the shadow obeys a new rule"
	THIRD=$(third)
	on n1 netctl service set cache --nodes "$(app_node n1 cache),$THIRD"
	shadow_on "$THIRD"

	step "the option is turned off and on"
	on n1 netctl service set cache --unset shadow
	wait_get n1 'apps cache' '.[0].shadow' null
	wait_for "the shadow is gone" 10 is_empty "$THIRD"
	on n1 netctl service set cache --shadow 500ms
	shadow_on "$THIRD"

	step "nodes that refuse are tried again, and a note appears once"
	on n1 mkdir /srv/only
	on n1 ssi-run --detach --name picky --shadow 1s sh -c 'cd /srv/only; exec sleep 1d 3<>/share/outside'
	warns 'picky has no usable shadow.*/srv/only'
	on n3 mkdir /srv/only
	shadow_usable n1 picky
	assert_eq "$(shadow_node n1 picky)" n3
	restart_netd n1
	shadow_current n1 picky
	assert_eq "$(on n1 netctl history picky | grep -c 'shadow-note.*/share/outside')" 1
	on n1 netctl signal picky KILL
fi

step "the shadow still takes over"
count_end
DIGEST=$(cli DEBUG DIGEST)
on n1 netctl set lease_ms 3000
shadow_current n1 cache
SECOND=$(second)
cluster kill "$(app_node n1 cache)"
wait_get "$SECOND" 'apps cache' '.[0].node' "$SECOND" 20
wait_for "an answer" 20 answers
assert_eq "$(cli DEBUG DIGEST)" "$DIGEST"
