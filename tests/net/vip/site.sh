#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# runs in: check, check-full
# parts
# On the site, clients open 500 connections a second from few source ports. Rollouts, drains, migrations and changes of a
# weight leave no request unanswered, in any mode of the VIP.
. "${TEST_TOP:?}/tests/net/support/site.sh"
if full; then parts shared tunnel auto; else parts auto; fi
RANDOM=${SEED:-1}
nodes=(n1 n2 n3 n4)

node_of() { get n1 "apps $1" '.[0].node'; }
backends() { get n1 'ports :7000' "map(select(.vip == \"$VIP\" and .app)) | .[].$1"; }
# Sets $choice. A subshell would not advance the random numbers.
choose() { local all=("$@"); choice=${all[RANDOM % $#]}; }
others() { printf '%s\n' "${nodes[@]}" | grep -vxF "$1"; }

rollout() { on n1 netctl service set web --env "VERSION=$RANDOM"; }
migrate_server() { migrate solo; }
migrate_client() { migrate proxy; }
migrate()
{
	# shellcheck disable=SC2046
	choose $(others "$(node_of "$1")")
	on n1 netctl migrate "$1" "$choice"
}
migrate_backend()
{
	# shellcheck disable=SC2046
	choose $(backends app)
	on n1 netctl migrate "$choice" "$(others "$(backends node)")"
}
drain()
{
	choose "${nodes[@]}"
	on n1 netctl drain "$choice"
	on n1 netctl resume "$choice"
}
weigh()
{
	# shellcheck disable=SC2046
	choose $(backends app)
	on n1 netctl weight "$choice" 0
	site_progress
	on n1 netctl weight "$choice" 100
}
operations=(rollout migrate_server drain migrate_backend weigh migrate_client)

[ ${#PARTS[@]} = 1 ] || fail "choose one mode with PART="
site_up ${#nodes[@]}
site_form "${PARTS[0]}"
long_lease
# shellcheck disable=SC2046
on n1 netctl service add web --share --instances 3 --min-healthy 200ms -- $(site_server 7000)
# shellcheck disable=SC2046
on n1 netctl service add solo -- $(site_server 7001)
for port in 7000 7001; do
	wait_for "the server on port $port" 10 at far nc -z -w 1 $VIP6 $port
done

targets=("$VIP:7000" "$VIP6:7000" "$VIP:7000" "$VIP6:7000" "$VIP:7001+" "$VIP6:7001+")
site_client outside far 350 20000-20127 "${targets[@]}"
site_client local n2 75 20000-20063 "${targets[@]}"
site_client proxy app@n3 75 any "${targets[@]}"
site_progress

for ((i = 0; i < ${ROUNDS:-$(by_size 6 120 1200)}; i++)); do
	step "$i: ${operations[i % 6]} at $(date +%T)"
	"${operations[i % 6]}"
	site_progress
done

step "every request was answered, through both routers and within the path MTU"
site_clients_end
on n1 netctl status --check
for router in r1 r2; do
	[ "$(at $router cat /sys/class/net/wan/statistics/tx_packets)" -gt 100 ] || fail "$router has forwarded no replies"
done
for address in $VIP $VIP6; do
	at far ip route get "$address" | has 'mtu 1400'
done
