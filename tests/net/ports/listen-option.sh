#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 400
# --listen restricts wildcard sockets to some VIPs or to localhost, and `vip add` lists the ports that it exposes.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/guides.sh"
SECOND=10.77.0.101 THIRD=10.77.0.102 SIX=fd77::100
PEER=(python3 -S /var/lib/listen_peer.py)
cluster_up
cluster_vip
for node in n1 n2 n3 client; do
	on $node sh -c 'cat >/var/lib/listen_peer.py' <"$TEST_TOP/tests/net/support/clients/listen_peer.py"
done
on n1 netctl vip add $SECOND/24 --force
on n1 netctl vip add $SIX/64 --force

# sees 'MACHINE [COMMAND...]' ANSWERS PORT ADDRESS...
# shellcheck disable=SC2086
has_answers() { on $1 "${PEER[@]}" ask "${@:3}" | tee -a /dev/stderr | has -xF -- "$2"; }
sees() { wait_for "$1 gets '$2' from ${*:3}" 20 has_answers "$@"; }
failure() { if on n1 "$@" 2>&1; then fail "$* has succeeded"; fi; }
# The argument is the number of b's node.
are_separate() { sees client 'a/a b/b b/b -/- -/-' 7000 $VIP $SECOND $SIX "10.77.0.$1" "fd77::$1"; }

step "two programs use one port on different VIPs, and none on a node's address"
on n1 ssi-run --detach --name a --listen $VIP "${PEER[@]}" serve a 7000
wait_get n2 'ports :7000' 'map(.vip) | join(" ")' "$VIP $VIP"
on n1 netctl service add b --node n2 --nodes n2,n3 --listen $SECOND,$SIX --health tcp:7000 -- "${PEER[@]}" serve b 7000
are_separate 2

step "the restriction migrates"
on n1 netctl migrate b n3
are_separate 3
if ! full; then
	on n1 netctl service del b # the next test may reuse the guests
	exit 0
fi

step "bad input starts nothing"
for list in '' "$VIP," $VIP:80 all; do
	assert_match "$(failure ssi-run --listen "$list" true)" 'localhost or up to 16 VIPs'
done
assert_match "$(failure ssi-run --listen $VIP --listen $SIX true)" 'the option once'
assert_match "$(failure ssi-run --listen 10.77.0.1 true)" '10.77.0.1 is not a VIP'
assert_match "$(failure netctl service add c --listen=$THIRD -- true)" "$THIRD is not a VIP"
assert_match "$(failure ssi-run --node n2 --listen $SIX "${PEER[@]}" serve c 7000)" 'Address already in use'

step "a restricted program gets the replies to its own requests"
sees 'n2 ssi-run --listen localhost' 'a/a b/b' 7000 $VIP $SIX

step "only the same home reaches a server on a private localhost"
on n1 ssi-run --detach --name db --home shop --listen localhost "${PEER[@]}" serve db 7001
for i in 1 2; do
	[ $i = 1 ] || on n1 netctl migrate db n2
	for node in n1 n2; do
		sees "$node ssi-run --home shop" 'db/db db/db' 7001 127.0.0.1 ::1
	done
	sees n$i '-/- -/- -/- -/-' 7001 127.0.0.1 ::1 10.77.0.$i $VIP
done

step "--publish-all exposes only the unrestricted program, also after a restart of netd"
on n2 ssi-run --detach --name open "${PEER[@]}" serve open 7002
sees client open/open 7002 $VIP
restart_netd n3
assert_eq "$(get n1 "vip add $THIRD/24 --publish-all --dry-run" '[.[0].exposes[] | keys[]] | join(" ")')" '7002/tcp 7002/udp'
assert_eq "$(get n1 vips length)" 3
assert_match "$(on n1 netctl vip add $THIRD/24 --publish-all 2>&1)" 'about to expose port 7002/tcp of open on n2'
wait_get n1 ports "map(select(.vip == \"$THIRD\").app) | join(\" \")" 'open open'
on n1 netctl vip del $THIRD

step "a command file adds a VIP before its service, which answers from each VIP"
printf '%s\n' "vip add $THIRD/24" "service add c --listen $SECOND,$THIRD -- ${PEER[*]} serve c 7003" | on n1 netctl -f -
sees client '-/- c/c c/c' 7003 $VIP $SECOND $THIRD
on n1 netctl vip del $THIRD
get n1 status '.[0].problems[].problem' | has "service c listens on $THIRD, which is no longer a VIP"

step "a restart after a failed health check keeps the restriction"
on n1 ssi-run --detach --name sick --listen $SECOND --health '! rm /run/sick' --health-interval 300ms --health-failures 1 \
	sh -c "exec ${PEER[*]} serve \$(cat /run/answer || echo first) 7004"
sees client first/first 7004 $SECOND
on n1 sh -c 'echo again >/run/answer; touch /run/sick'
sees client '-/- again/again -/-' 7004 $VIP $SECOND 10.77.0.1

step "a checkpoint keeps the restriction"
on n1 netctl checkpoint a /var/lib/saved
on n1 netctl restore /var/lib/saved
sees client 'a/a b/b -/-' 7000 $VIP $SECOND 10.77.0.1

step "a failover keeps the restriction"
cluster kill n3
service_is b 'running n2'
are_separate 2

on n1 netctl signal db KILL
wait_get n1 apps 'any(.app == "db")' false
run_guide run-a-service 'Choose where a service is reachable' "s/192.0.2.100/$VIP/"
wait_for "the web server" 10 on client curl -fsS -o /dev/null "http://$VIP/"
assert_eq "$(on n1 ssi-run --home shop redis-cli ping)" PONG
refused 6379
