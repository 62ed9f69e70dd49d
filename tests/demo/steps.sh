# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The steps of the demo. Each one verifies its result.

REDIS=(redis-server --protected-mode no --save '')

create_cluster()
{
	local node vip bearer=()
	step "Create a three-node cluster${guests:+ over TIPC} with two virtual IPs (VIPs)"
	[ -z "$guests" ] || bearer=(--bearer eth0)
	show n1 netctl init "${bearer[@]}"
	# An emulated node has one CPU, and netd can stall there for ten seconds.
	[ -z "$emulated" ] || show n1 netctl set lease_ms 15000
	show n1 sh -c 'umask 077; netctl token >/share/token'
	for node in n2 n3; do
		show $node netctl join 10.77.0.1 "${bearer[@]}" --token-file /share/token
	done
	rm "$share/token"
	wait_for "three nodes to be up" is n1 nodes 'map(select(.state == "up")) | length' 3
	show n1 netctl vip add "$VIP/24"
	show n1 netctl vip add "$VIP6/64"
	for vip in "$VIP" "$VIP6"; do
		wait_for "$vip to answer a ping" on client ping -q -c 1 -W 1 "$vip" >/dev/null
	done
	good "Both VIPs answer pings from the client."
}

add_service()
{
	step "Run an unmodified Redis as a service"
	show n1 netctl service add redis --node n2 -- "${REDIS[@]}"
	wait_for "n2 to own port 6379" owned_by 6379 n2
	show n1 netctl ports :6379
	show client redis-cli -h "$VIP6" set greeting hello
	[ "$(redis get greeting)" = hello ] || fail "Redis does not return the value through $VIP"
	good "The client reaches Redis on n2 through both VIPs."
}

live_migration()
{
	step "Live-migrate Redis while a client increments a counter"
	count_start
	show n1 netctl migrate redis n3
	count_stop
	stayed_connected
	wait_for "n3 to own port 6379" owned_by 6379 n3
	good "Redis runs on n3 with its memory and its connection."
}

port_conflict()
{
	step "Try to use the same port on another node"
	show n1 netctl service add second --node n2 --no-wait -- "${REDIS[@]}"
	wait_for "the second server to fail" logged second 'Address already in use'
	grep -m 1 -o 'Warning.*Address already in use' "$tmp/log" | sed 's/^/second: /' | indent
	show n1 netctl service del second
	owned_by 6379 n3 || fail "the first server has lost its port"
	good "A port has one owner in the whole cluster, as on a single machine."
}

# The module dynstream provides the bypass.
tcp_bypass()
{
	local explain="explain $VIP $VIP:6379" check='.[0].checks[] | select(.what == "local-tcp")'
	step "Bypass the TCP stack between two services on one node"
	show n3 netctl service add near --node n3 -- count-client -k near "$VIP"
	wait_for "the connection to use the bypass" is n3 "$explain" "$check.writes.short >= 100" true
	value n3 "$explain" "$check.text" | indent
	show n3 netctl service del near
	good "The unmodified client and server used the bypass."
}

local_count() { on n1 redis-cli -p 7000 get count | grep '^[0-9]'; }
local_count_past() { [ "$(local_count)" -gt "$1" ]; }

localhost_migration()
{
	step "Migrate a client away from the database on its localhost"
	on n1 redis-server --port 7000 --bind 127.0.0.1 --save '' --daemonize yes >/dev/null
	wait_for "the database to start" on n1 redis-cli -p 7000 ping >/dev/null
	show n1 netctl service add counter --node n1 -- count-client -i "$interval_ms" 127.0.0.1 7000
	wait_for "the client to count" local_count_past 0
	show n1 netctl migrate counter n2
	show n1 netctl streams
	wait_for "the client to continue" local_count_past $(($(local_count) + 5))
	on n1 netctl service stop counter >/dev/null
	wait_for "the client's summary" logged counter '^summary '
	summary=$(grep '^summary ' "$tmp/log")
	stayed_connected
	on n1 sh -c 'netctl service del counter && redis-cli -p 7000 shutdown' >/dev/null
	good "The client on n2 kept its connection to 127.0.0.1 on n1."
}

crash()
{
	step "Kill Redis, and let the cluster restart it"
	count_start -w
	show n1 netctl signal redis KILL
	wait_for "the restart" is n3 "service show redis" '.[0] | "\(.state) \(.restarts)"' 'running 1'
	count_stop
	reconnected
	good "Redis is running again."
}

change_mode()
{
	local director
	step "Replace the director, and switch to a MAC address that all nodes share${guests:+ and from BPF to netfilter}"
	count_start
	director=$(value n3 vips '.[0].front')
	show n3 netctl drain "$director"
	is n3 vips ".[0].front | . != null and . != \"$director\"" true || fail "no other node has become the director"
	show n3 netctl resume "$director" --return
	show n3 netctl vip add "$VIP/24" --mode shared ${guests:+--datapath netfilter}
	is n3 vips '.[0].way' shared || fail "the VIP does not use the shared MAC address"
	count_stop
	stayed_connected
	good "The connection survived a change of the director and the new mode."
}

drain_node()
{
	step "Upgrade a library on n3, and drain the node for a reboot"
	# A package upgrade also renames the new file. The running server keeps the old one mapped.
	show n3 sh -c 'cd /usr/lib/*-linux-gnu; cp libssl.so.3 new; echo >>new; mv new libssl.so.3'
	wait_for "Redis to be listed as outdated" is n3 'apps --outdated' '.[0].app' redis
	show n3 netctl apps --outdated
	count_start
	show n3 netctl drain
	count_stop
	stayed_connected
	show n3 netctl resume
	[[ $(owner_of 6379) = n[12] ]] || fail "Redis has not left n3"
	good "Redis left n3 together with its old library."
}

# shellcheck disable=SC2016
backends() { on client bash -c 'for i in {1..24}; do read -r who </dev/tcp/$0/8000 && echo $who; done' "$VIP" | sort -u | xargs; }
answered_by() { [ "$(backends)" = "$1" ]; }

load_balancing()
{
	step "Load-balance a port across two nodes"
	show n1 netctl service add web --share --instances 2 --nodes n2,n3 -- socat tcp4-listen:8000,fork,reuseaddr exec:hostname
	wait_for "both backends to answer" answered_by 'n2 n3'
	show n1 netctl ports :8000
	show n1 netctl service set web --instances 1 --nodes n3
	wait_for "n3 to get all new connections" answered_by n3
	show n1 netctl service del web
	good "Both backends answered, and only n3 after the change."
}

commits() { grep -c '^ok' "$tmp/ledger" || :; }
commits_past() { [ "$(commits)" -gt "$1" ]; }

# Volumes need DRBD. The database joins Redis, so that the next step's power cut hits both.
volume_migration()
{
	local node
	node=$(owner_of 6379)
	step "Run SQLite on a mirrored volume, and migrate it"
	install "$top/tests/vm/volumes/ledger.py" "$share/"
	show n3 netctl volume create db --size 16M --nodes "n3,$node"
	show n3 netctl service add db --node n3 --user nobody --volume db:/srv/db -- /share/ledger.py serve /srv/db
	: >"$tmp/ledger"
	on client /share/ledger.py sqlite "$VIP" 7100 0.2 >>"$tmp/ledger" 2>&1 &
	wait_for "the client to commit" commits_past 3
	show n3 netctl migrate db "$node"
	wait_for "the client to continue" commits_past $(($(commits) + 3))
	! sed -n '/^ok/,$p' "$tmp/ledger" | grep '^error' || fail "the connection broke"
	wait_for "both copies to be current" is n3 volumes '.[0].state' healthy
	good "SQLite runs on $node, and its client is still committing over the same connection."
}

# The client reports any commit that the server has lost.
volume_failover()
{
	local acknowledged=$1
	wait_for "SQLite to fail over" commits_past $((acknowledged + 3))
	on client pkill -x ledger.py
	show n3 netctl volumes
	! grep '^LOST' "$tmp/ledger" || fail "acknowledged commits were lost"
	good "SQLite continues on n3 with all $acknowledged commits that it had acknowledged."
}

# Sets $failed to the node that is now off, and $survivor to the one that remains besides n3.
failover()
{
	local acknowledged count resumed
	failed=$(owner_of 6379) survivor=n1
	[ "$failed" != n1 ] || survivor=n2
	step "Cut the power of the node that runs Redis${guests:+ and SQLite}"
	count=$(redis get count)
	show n3 netctl service set redis --shadow 1s
	wait_for "the shadow" is n3 "apps redis" '.[0].shadow.state' usable
	count_start -w
	action "power off $failed"
	"$CLUSTER" kill "$failed"
	[ -z "$guests" ] || acknowledged=$(commits)
	wait_for "Redis to fail over" is n3 "service show redis" ".[0] | .state == \"running\" and .nodes != [\"$failed\"]" true
	count_stop
	reconnected
	[ "$(field resets)" = 1 ] || fail "the client saw more than one reset: $summary"
	resumed=$(awk -F, '/^[0-9]/ && (!least || $1 < least) { least = $1 } END { print least }' "$tmp/count")
	[ "$resumed" -gt "$count" ] || fail "Redis has lost its memory: the counter fell from $count to $resumed"
	good "Redis resumed from its shadow on $(owner_of 6379). The counter in its memory, $count before this step, is now $(field last)."
	[ -z "$guests" ] || volume_failover "$acknowledged"
}

refused() { [[ $(on client nc -v -n -z -w 60 "$VIP" 6379 2>&1) = *'Connection refused'* ]]; }

checkpoint_restore()
{
	local node count
	node=$(owner_of 6379) count=$(redis get count)
	step "Checkpoint Redis, stop the service, and restore it"
	show "$node" netctl checkpoint redis /var/tmp/redis --leave-running
	show "$node" netctl service stop redis
	refused || fail "a connection to the stopped service was not refused"
	show "$node" netctl restore /var/tmp/redis --service
	[ "$(redis get count)" = "$count" ] || fail "the restored server has lost its counter"
	good "Redis is back, and the counter in its memory is still $count."
}

# A node that is busy during the measurement has no room, so the command may have to be repeated.
balanced() { on n3 netctl balance >"$tmp/out" && grep -q "^$1 migrated from $survivor to n3" "$tmp/out"; }

# Nodes in namespaces share their memory and CPUs, so there the balancer gets a rule to enforce.
balance_rule()
{
	step "Let the balancer separate two replicas"
	show n3 netctl set balance_memory_high 100 # the host may have little free memory
	show n3 netctl service add replica1 --node "$survivor" --apart replicas -- sleep infinity
	show "$survivor" ssi-run --detach --name replica2 --move manual -- sleep infinity
	show n3 netctl rules replica2 --apart replicas
	action "n3# netctl balance"
	wait_for "the balancer to migrate a replica" balanced replica1
	indent <"$tmp/out"
	good "The replicas no longer share a node."
}

# Sets the limit so that n3 has room for the cache and the balancer's margin of 10 points, and fills a tmpfs
# on the survivor until that node is above the limit. Each has 5 points to spare.
overload_memory()
{
	local from to size
	sleep 0.4 # netd reuses a load sample for 300 ms
	read -r from to < <(value n3 load "map({(.node): .memory_load}) | add | \"\\(.$survivor) \\(.n3)\"")
	[[ $from$to =~ ^[0-9]+$ ]] || return 1
	limit=$((to + cache + 10 + 5))
	size=$((filled + (from < limit + 5 ? limit + 5 - from : 0)))
	on "$survivor" sh -c "netctl set balance_memory_high $limit && fallocate -l $((size * percent + 1)) /dev/shm/full" >/dev/null &&
		filled=$size
}

relieved() { overload_memory && balanced cache; }

# A CPU overload would starve the emulated machines, so this step uses memory. Sizes are in percent of a node.
balance_overload()
{
	local cache=6 filled=0 limit percent
	step "Fill the memory of $survivor, and let the balancer relieve it"
	percent=$(on n3 awk '/^MemTotal/ { print $2 * 10 }' /proc/meminfo)
	show n3 netctl service add cache --node "$survivor" -- perl -e "\$_ = 1; \$_ x= $((cache * percent)); sleep"
	action "n3# netctl balance"
	wait_for "the balancer to migrate the cache" relieved
	indent <"$tmp/out"
	on "$survivor" sh -c 'rm /dev/shm/full; netctl set balance_memory_high 85' >/dev/null
	good "$survivor exceeded its memory limit of $limit %, so the balancer migrated its largest application."
}

echoes() { local line; echo "$1" >&"${ECHO[1]}" && read -r -t 120 line <&"${ECHO[0]}" && [ "$line" = "$1" ]; }

container_image()
{
	step "Run a container image, and migrate it to a node that lacks the image"
	# shellcheck source=tests/net/support/images/build.sh
	. "$top/tests/net/support/images/build.sh"
	rm -rf "$share/layout"
	image_busybox "$share"
	show n3 netctl service add echo --node "$survivor" --image oci:/share/layout:busybox -- nc -ll -p 7 -e cat
	wait_for "the server to listen" owned_by 7 "$survivor"
	coproc ECHO { "$CLUSTER" exec client -- socat - "tcp:$VIP:7"; }
	echoes before || fail "the server does not respond"
	show n3 netctl migrate echo n3
	echoes after || fail "the connection broke"
	show n3 netctl images
	show n3 netctl enter echo ps
	good "The image reached n3 before the freeze, and the client kept its connection."
}

unless_brief() { [ "${BRIEF-}" = 1 ] || "$1"; }

all_steps()
{
	create_cluster
	add_service
	live_migration
	unless_brief port_conflict
	[ -z "$guests" ] || tcp_bypass
	unless_brief localhost_migration
	unless_brief crash
	change_mode
	drain_node
	unless_brief load_balancing
	[ -z "$guests" ] || volume_migration
	failover
	unless_brief checkpoint_restore
	[ "${FULL-}" = 1 ] || return 0
	if [ -n "$guests" ]; then balance_overload; else balance_rule; fi
	container_image
}
