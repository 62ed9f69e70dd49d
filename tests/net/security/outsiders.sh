#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# runs in: check, check-full
# parts
# A client behind a router, a host on the segment and an unprivileged user of each node observe a site like that of
# docs/how-to/build-a-site.md. They must find nothing that they do not find on plain nodes, unless a step asks for it.
# A step is a function in the list at the end. support/outsiders/lib.sh describes the findings.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/site.sh"
if full; then parts default auto shared front tunnel routed; else parts default; fi
. "$TEST_TOP/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/images/build.sh"
. "$TEST_TOP/tests/net/support/outsiders/lib.sh"

[ ${#PARTS[@]} = 1 ] || fail "choose one mode with PART="
mode=${PARTS[0]} nodes=(n1 n2 n3) SECOND=10.77.0.101 SECOND6=fd77::101 prefix=24 prefix6=64
[ "$mode" != routed ] || VIP=203.0.113.10 VIP6=2001:db8:f::10 SECOND=203.0.113.11 SECOND6=2001:db8:f::11 prefix=32 prefix6=128
secret=secret-$SRANDOM$SRANDOM order=card-$SRANDOM$SRANDOM
remote=({far,host}' reaches '{tcp,udp}{4,6})

prepare_files()
{
	local name
	add_file /usr/local/bin/shop 755 <"$TEST_TOP/tests/net/support/outsiders/shop.py"
	for name in web db cache pages; do
		echo "SECRET=$secret-$name" | add_file /etc/shop/$name.env 600
	done
	printf '%s\n' '[Unit]' ConditionPathExists=/share/installed | add_file /usr/lib/systemd/system/netd.service.d/plain.conf
	printf '%s\n' '[Service]' User=daemon EnvironmentFile=/etc/shop/db.env RuntimeDirectory=db RuntimeDirectoryMode=0700 PrivateTmp=yes \
		'ExecStart=/usr/local/bin/shop serve 5432 /srv/private/db/table /run/db/state /tmp/sorted unix:/run/db/socket' |
		add_file /usr/lib/systemd/system/db.service
	printf '%s\n' '[Service]' User=daemon IPAddressDeny=any IPAddressAllow=localhost 'ExecStart=/usr/local/bin/shop serve 1883' |
		add_file /usr/lib/systemd/system/broker.service
}

# A default-drop firewall would hide a port that netssi opens, so the nodes' firewall guards only one port.
prepare_node()
{
	wait_for "$1 has booted" 20 on "$1" systemctl -q is-active multi-user.target 2>/dev/null
	on "$1" nft 'destroy table inet filter; table inet filter { chain input { type filter hook input priority 0;
		meta l4proto { tcp, udp } th dport 143 reject; }; }'
}

# In the mode routed, the routers and the host spread the VIPs over these nodes.
route_to()
{
	local place hops hops6
	[ "$mode" = routed ] || return 0
	hops=$(printf 'nexthop via 10.77.0.%s ' "${@#n}") hops6=$(printf 'nexthop via fd77::%s ' "${@#n}")
	for place in r1 r2 client; do
		printf 'route replace %s\n' {$VIP,$SECOND}" $hops" {$VIP6,$SECOND6}" $hops6" | at $place ip -batch -
	done
}

# add_vips NAME IPV4 IPV6
add_vips()
{
	local option=(--mode "$mode")
	[ "$mode" != default ] || option=()
	on n1 netctl vip add "$2/$prefix" "${option[@]}"
	on n1 netctl vip add "$3/$prefix6" "${option[@]}"
	address "$@"
}

add_service() { on n1 netctl service add "$@"; }
served() { grep -c served "$TMP/orders" || :; }
has_served() { [ "$(served)" -gt "$1" ]; }

# ---- Steps ----
plant_leaks()
{
	# shellcheck disable=SC2016
	on n1 sh -ec 'mkdir -m 711 /srv/open; install -m 4755 /usr/bin/true /srv/open/program; . /etc/shop/web.env
		systemd-run -q -u planted -p EnvironmentFile=/etc/shop/web.env shop serve 7 /srv/open/file unix:/srv/open/socket
		systemd-run -q -u planted-abstract socat ABSTRACT-LISTEN:planted,fork /dev/null
		systemd-run -q -u planted-silent socat -u UDP4-RECV:9 /dev/null
		systemd-run -q -u planted-user -p User=daemon sh -c "while echo $SECRET | socat - UDP4:10.77.0.255:8,broadcast; do sleep 0.1; done"'
	expect planted "${remote[@]/%/ n1:7}" 'user@n1 reaches '{tcp,udp}{4,6}' localhost:7' 'far is not refused by udp4 n1:9' \
		{host,wire}' reads secret in frames to ff:ff:ff:ff:ff:ff' 'user@n1 '{'reads secret in',writes}' /srv/open/file' \
		'user@n1 connects to '{/srv/open/socket,@planted} 'user@n1 runs setuid /srv/open/program' \
		'user@n1 reads secret in the cmdline of sh'
	permit planted '* @(n1|localhost):[79]' 'user@n1 reads secret in @(the cmdline of *|/run/systemd/transient/*)'
}

form_cluster()
{
	local node
	on n1 sh -ec 'systemctl stop planted planted-abstract planted-silent planted-user; rm -r /srv/open'
	revoke planted
	touch "$NETDIR/share/installed"
	for node in "${nodes[@]}"; do on "$node" systemctl start netd; done
	LEASE_MS=10000 cluster_form
	on n1 cat /etc/netssi/key | mark key
	# The tap shows that this port carries neither a secret nor the key in the clear.
	expect cluster 'host reaches tcp4 n'{1,2}':7946'
	permit cluster '* reaches tcp? @(n?|localhost):7946'
}

add_first_vips()
{
	route_to "${nodes[@]}"
	add_vips public $VIP $VIP6
	case $mode in tunnel | routed) permit tunnel '* is not refused by udp? @(n?|localhost):7948' ;; esac
}

# Only the web server reaches the database, whose files are private only because of their parents.
add_database_unit()
{
	on n1 sh -ec 'install -d -o daemon -m 700 /srv/private; install -d -o daemon /srv/private/db'
	# A supervisor ignores messages from processes outside its application.
	permit supervisors 'user@* connects to /run/netssi/@(notice|notify)/*'
	# These servers answer every datagram that they get, so silence means that a filter has dropped it.
	permit filters '* is not refused by *:@(80|143|1883|5432|6379|8000|8080)'
	add_service db --unit db --data /srv/private/db --home shop --listen localhost --node n1
}

# The web server passes each order to the database and to a server behind the routers.
add_web_server()
{
	add_service web --user www-data --capabilities net_bind_service --env-file /etc/shop/web.env --home shop \
		--listen $VIP,$VIP6 --node n1 -- shop serve 80 127.0.0.1:5432 10.82.0.2:443
	expect web "${remote[@]/%/ public:80}"
	permit web 'user@* reaches * public:80' 'wire reads order in *'
	[ "$mode" != shared ] || { expect flooding 'host reads order in frames to *' && permit flooding 'former reads order in *'; }
	at far shop serve 443 >/dev/null &
	at far shop order $VIP $VIP6 <<<"$order" >"$TMP/orders" &
}

# Without --listen, a service asks for the present VIPs and its node's addresses.
add_cache_with_shadow()
{
	on n3 sh -ec 'mkdir -m 700 /srv/hidden; mkdir -p /srv/hidden/deep/cache'
	add_service cache --env-file /etc/shop/cache.env --data /srv/hidden/deep/cache --shadow 1s --node n3 -- \
		shop serve 6379 /srv/hidden/deep/cache/dump
	shadow_usable n1 cache
	expect cache "${remote[@]/%/ public:6379}"
	permit cache '* reaches * @(public|n?|localhost):6379'
}

# The unit and the firewall keep remote clients out.
add_guarded_services()
{
	add_service broker --unit broker --no-data --node n1
	add_service mail --node n1 -- shop serve 143
	permit broker 'user@* reaches * localhost:1883'
}

add_second_vips() { add_vips second $SECOND $SECOND6; }

add_backends()
{
	add_service app --user www-data --listen $SECOND --share --instances 2 --min-healthy 200ms -- shop serve 8000
	expect app {far,host}' reaches '{tcp,udp}'4 second:8000'
	permit app 'user@* reaches * @(second|localhost):8000'
}

# The server's files are in the image's writable layer, and the program tries to leave a setuid file on the node.
add_image()
{
	image_busybox "$NETDIR/share"
	on n2 mkdir /srv/pages
	# shellcheck disable=SC2016
	add_service pages --image oci:/share/layout:busybox --init --env-file /etc/shop/pages.env --data /srv/pages --listen $VIP --node n2 -- \
		sh -c 'echo $SECRET >/tmp/index.html; cp /bin/busybox /srv/pages/; chmod 4755 /srv/pages/busybox; exec httpd -f -p 8080 -h /tmp'
	expect pages {far,host}' reaches tcp4 public:8080'
	permit pages 'user@* reaches tcp? @(public|localhost):8080'
}

run_job()
{
	# shellcheck disable=SC2016
	on n1 ssi-run --job --node n2 --name report --env-file /etc/shop/web.env sh -c 'echo $SECRET; cat' <<<"$secret" >/dev/null
}

copy_private_files()
{
	on n1 sh -ec 'cp /etc/shop/web.env /root/site.pem; mkdir /srv/fetched
		netctl push all /root/site.pem /etc/ssl/; netctl get all /etc/ssl/site.pem /srv/fetched
		netctl exec n2 -- cat </root/site.pem; netctl logs web; netctl export --secrets' >/dev/null
}

roll_out()
{
	on n1 netctl service set app --env-file /etc/shop/web.env
	on n1 netctl service rollback app
}

rotate_key()
{
	on n1 netctl key rotate
	on n1 cat /etc/netssi/key | mark key
}

migrate_web_server() { on n1 netctl migrate web n2; }
migrate_database() { on n1 netctl migrate db n2; }

drain_node()
{
	route_to n1 n3
	on n1 netctl drain n2
	on n1 netctl resume n2
	route_to "${nodes[@]}"
}

checkpoint_and_restore()
{
	local node
	node=$(app_node n1 cache)
	on n1 netctl checkpoint cache /var/tmp/saved --leave-running
	on n1 netctl service stop cache
	on n1 netctl restore /var/tmp/saved --service --node "$node"
}

restart_daemons()
{
	local node
	for node in "${nodes[@]::$(by_size 1 3 3)}"; do
		on "$node" systemctl restart netd
		wait_get "$node" vips 'length == 4 and all(.state == "up")' true 20
	done
}

fail_over()
{
	local name
	# These services have data, so they would wait for their node.
	for name in $(get n1 apps '.[] | select(.node == "n3" and (.app | test("^(db|pages)$"))).app'); do
		on n1 netctl migrate "$name" n1
	done
	[ "$(app_node n1 cache)" = n3 ] || on n1 netctl migrate cache n3
	shadow_usable n1 cache
	on n1 netctl set lease_ms 4000
	# A switch floods the frames for any machine that has lost its link.
	permit link "host reads order in frames to $(mac_of n3)"
	cluster kill n3
	node_off n3
	route_to n1 n2
	wait_get n1 'apps cache' '.[0] | .state == "running" and .node != "n3"' true 20
	on n1 netctl set lease_ms 10000
}

boot_node()
{
	cluster start n3
	site_node n3
	prepare_node n3
	node_on n3
	wait_get n1 nodes 'all(.state == "up")' true 20
	wait_get n3 vips 'length == 4 and all(.state == "up")' true 20
	route_to "${nodes[@]}"
}

delete_service()
{
	revoke link
	on n1 netctl service del cache
	revoke cache
}

# A node that still runs becomes another host on the segment.
remove_node()
{
	route_to n1 n2
	! full || on n1 netctl drain n3
	on n1 netctl leave n3 --force
	! full || overhear former n3
}

# Only check-full runs the steps with a plus sign.
steps=(
	plant_leaks form_cluster add_first_vips
	add_database_unit add_web_server add_cache_with_shadow add_guarded_services add_second_vips
	+add_backends +add_image +run_job +copy_private_files +roll_out +rotate_key
	migrate_web_server migrate_database drain_node checkpoint_and_restore restart_daemons
	fail_over +boot_node delete_service remove_node
)

prepare_files
export LAYER=$own_layer DISKS=1
SITE_NAT_PORTS=20000 site_up ${#nodes[@]}
at_exit show_journals
for node in "${nodes[@]}"; do prepare_node "$node"; done
outsiders_begin "${nodes[@]}"
mark secret <<<"$secret"
mark order <<<"$order"

for name in "${steps[@]}"; do
	full || [[ $name != +* ]] || continue
	name=${name#+}
	step "${name//_/ }, after $SECONDS s"
	"$name"
	[ ! -e "$TMP/orders" ] || wait_for "the customer is served" 20 has_served $(($(served) + 1))
	observe "${name//_/ }"
done
outsiders_end
