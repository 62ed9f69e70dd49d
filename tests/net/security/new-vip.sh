#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 400
# parts
# A new VIP publishes only what starts after it, and what `vip add --publish` names.
. "${TEST_TOP:?}/tests/net/lib.sh"
if full; then parts services applications sources; else parts services; fi
PUBLIC=10.77.0.101 SIX=fd77::100 OTHER=10.77.0.102
PEER=(python3 -S /share/listen_peer.py)
cluster_up
cluster_form
tmpdir
cp "$TEST_TOP/tests/net/support/clients/listen_peer.py" "$NETDIR/share"

# sees ANSWERS PORT ADDRESS...
has_answers() { on client "${PEER[@]}" ask "${@:2}" | tee -a /dev/stderr | has -xF -- "$1"; }
sees() { wait_for "the client gets '$1' from ${*:2}" 20 has_answers "$@"; }
# A server claims its ports on all of its VIPs at once, so the first answer on $VIP settles the others.
stays_private() { sees "$1/$1 -/- -/-" "$2" $VIP $PUBLIC $SIX; }
# A wildcard UDP socket answers from the interface's first VIP.
is_public() { sees "$1/$1 $1/from:$VIP $1/$1" "$2" $VIP $PUBLIC $SIX; }
add_public() { on n2 netctl vip add $PUBLIC/24 --force && on n3 netctl vip add $SIX/64 --force; }
withheld() { get n1 vips ".[] | select(.addr == \"$1\").withheld | sort | join(\" \")"; }

services()
{
	step "the first VIP publishes an older service only on request, and never a program of the host"
	printf '%s\n' "service add db --node n1 --nodes n1,n3 -- ${PEER[*]} serve db 7000" \
		"service add idle --stopped -- ${PEER[*]} serve idle 7001" >"$NETDIR/share/stack"
	on n1 netctl -f /share/stack
	for node in n1 n2 n3; do on $node "${PEER[@]}" serve host 7009 & done
	sees db/db 7000 10.77.0.1
	assert_command 0 "run .netctl vip add $VIP/24 --publish NAME" n1 netctl vip add $VIP/24 --force
	sees '-/- db/db' 7000 $VIP 10.77.0.1
	assert_command 1 'there is no service, application or job bd' n1 netctl vip add $VIP/24 --publish bd
	on n1 netctl vip add $VIP/24 --publish db,idle
	wait_for "the published port" 10 on client nc -z -w 1 $VIP 7000
	on n1 netctl service restart db # Only a socket that is younger than the first VIP sends datagrams from a VIP.
	sees db/db 7000 $VIP

	step "further VIPs publish only a later service, which can use the same port there"
	add_public
	assert_eq "$(withheld $PUBLIC), $(withheld $VIP)" 'db idle, '
	on n1 netctl service add late -- "${PEER[@]}" serve late 7002
	is_public late 7002
	stays_private db 7000
	sees '-/- -/- -/- host/host' 7009 $VIP $PUBLIC $SIX 10.77.0.1
	on n1 netctl service add web --node n2 --listen $PUBLIC -- "${PEER[@]}" serve web 7000
	on n1 netctl service restart db
	sees 'db/db web/web -/-' 7000 $VIP $PUBLIC $SIX
	assert_command 1 'its port 7000 is already in use' n1 netctl vip add $PUBLIC/24 --publish db
	on n1 netctl service del web
	on n1 netctl migrate db n3
	stays_private db 7000

	step "another claim of the port on the same node does not publish it"
	on n1 netctl port add $PUBLIC:7000 node n3
	on n1 netctl port add "[$SIX]:7000/udp" node n3
	stays_private db 7000
	on n1 netctl port del $PUBLIC:7000
	on n1 netctl port del "[$SIX]:7000/udp"
	full || return 0

	step "a stopped service, a change, a rollback and the same file"
	on n1 netctl service start idle
	stays_private idle 7001
	on n1 netctl service set db --env A=1
	stays_private db 7000
	on n1 netctl service rollback db
	on n1 netctl -f /share/stack
	stays_private db 7000

	step "an export keeps the VIPs, and a new declaration gets all"
	on n1 netctl export >"$NETDIR/share/export"
	assert_eq "$(on n1 netctl -f /share/export)" unchanged
	on n1 netctl service del db
	on n1 netctl service add db --nodes n1,n3 -- "${PEER[@]}" serve db 7000
	is_public db 7000
	on n1 netctl service del db
	on n1 netctl -f /share/export
	stays_private db 7000

	step "a file that is applied again extends no pinned port"
	on n1 netctl port add $VIP:7009 node n1
	echo 'port add :7009 node n1' >"$NETDIR/share/pin"
	assert_eq "$(on n1 netctl -f /share/pin --dry-run) $(on n1 netctl -f /share/pin)" 'unchanged unchanged'

	step "a failover"
	[ "$(get n1 'apps db' '.[0].node')" = n3 ] || on n1 netctl migrate db n3
	cluster kill n3
	wait_get n1 'apps db' '.[0].node' n1 30
	stays_private db 7000

	step "a reused slot, and an address that returns"
	on n1 netctl vip del $VIP
	on n1 netctl vip add $OTHER/24 dev eth0 --force
	on n1 netctl vip add $OTHER/24 --publish late
	on n1 netctl vip add $VIP/24 --force
	sees "-/- late/from:$OTHER late/late" 7002 $VIP $PUBLIC $OTHER
	sees '-/- -/- -/- db/db' 7000 $VIP $PUBLIC $OTHER 10.77.0.1
	assert_eq "$(echo "vip add $VIP/24 --publish-all" | on n1 netctl -f - --dry-run | cut -d: -f1)" 'would change'
	on n1 netctl vip add $VIP/24 --publish-all
	stays_private db 7000
}

applications()
{
	step "applications in every state precede the VIPs"
	expose
	on n1 ssi-run --detach --name later sh -c "until [ -e /share/go ]; do sleep 0.1; done; exec ${PEER[*]} serve later 7000"
	on n1 ssi-run --detach --name saved "${PEER[@]}" serve saved 7001
	on n1 ssi-run --detach --share --name pool "${PEER[@]}" serve pool 7002
	on n3 ssi-run --detach --name shadowed --shadow 300ms "${PEER[@]}" serve shadowed 7003
	on n1 ssi-run --detach --job --name first --node n1 --cpus "$(get n1 load '.[] | select(.node == "n1").cpus')" sleep 1d
	on n1 ssi-run --detach --job --name queued --node n1 "${PEER[@]}" serve queued 7004
	on n2 ssi-run --detach --name sick --move never --health '! rm /run/sick' --health-interval 300ms --health-failures 1 \
		"${PEER[@]}" serve sick 7005
	sees saved/saved 7001 $VIP
	on n1 netctl checkpoint saved /var/lib/saved
	on n2 touch /run/sick
	wait_get n1 apps 'any(.app == "sick")' false
	on n2 pkill -STOP -f -- '--name sick'
	add_public
	assert_eq "$(withheld $PUBLIC)" 'first later pool queued shadowed'

	step "a later socket, a further backend, a queued job, a restart and a restore"
	touch "$NETDIR/share/go"
	on n2 pkill -CONT -f -- '--name sick'
	on n2 ssi-run --detach --share --name pool "${PEER[@]}" serve pool 7002
	on n1 netctl signal first KILL
	assert_command 0 'did not have the VIP' n1 netctl restore /var/lib/saved
	restart_netd n1
	wait_get n1 'ports :7002' 'map(select(.app).vip) | "\(length) \(unique[])"' "4 $VIP"
	for server in later:7000 saved:7001 pool:7002 queued:7004 sick:7005; do stays_private "${server%:*}" "${server#*:}"; done
	on n1 netctl vip add $SIX/64 --publish pool
	sees 'pool/pool -/- pool/pool' 7002 $VIP $PUBLIC $SIX

	step "a name that is used again has all VIPs"
	on n1 netctl signal later KILL
	wait_for "the exit" 10 app_is_gone later
	on n2 ssi-run --detach --name later "${PEER[@]}" serve again 7000
	is_public again 7000

	step "a takeover by the shadow"
	wait_get n1 'apps shadowed' '.[0].shadow.state' usable 30
	cluster kill n3
	wait_get n1 'apps shadowed' '.[0] | .node != "n3" and .state == "running"' true 30
	stays_private shadowed 7003
}

sources()
{
	step "an older application keeps the source of its connections and datagrams"
	on client socat TCP6-LISTEN:6000,fork,ipv6only=0 SYSTEM:'echo $SOCAT_PEERADDR' &
	cat >"$NETDIR/share/caller.py" <<-'EOF'
		import socket
		def source(family, address):
		    with socket.create_connection((address, 6000)) as tcp, socket.socket(family, socket.SOCK_DGRAM) as udp:
		        udp.connect((address, 6000))
		        return {tcp.getsockname()[0], udp.getsockname()[0]}
		udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
		udp.sendto(b"", ("::ffff:10.77.0.250", 9))
		with open("/share/port", "w") as port:
		    print(udp.getsockname()[1], file=port)
		while True:
		    client = udp.recvfrom(64)[1]
		    sources = source(socket.AF_INET, "10.77.0.250") | source(socket.AF_INET6, "fd77::250")
		    udp.sendto(",".join(sorted(sources)).encode(), client)
	EOF
	wait_for "the client's server" 10 on n1 nc -z 10.77.0.250 6000
	on n1 netctl vip add $OTHER/24 --force
	expose
	on n1 ssi-run --detach --name caller python3 -S /share/caller.py
	wait_for "its port" 10 test -s "$NETDIR/share/port"
	port=$(cat "$NETDIR/share/port")
	on n1 netctl vip del $OTHER
	add_public
	assert_eq "$(get n1 vips ".[] | select(.addr == \"$PUBLIC\").index")" 0
	sees "-/$VIP,fd77::1 -/- -/-" "$port" $VIP $PUBLIC $SIX

	step "its ephemeral port migrates only on its own VIP"
	on n1 netctl migrate caller n2
	sees "-/$VIP,fd77::2 -/- -/-" "$port" $VIP $PUBLIC $SIX
	on n1 netctl vip add $SIX/64 --publish caller
	sees "-/$VIP,$SIX" "$port" $VIP
}

for part in "${PARTS[@]}"; do "$part"; done
