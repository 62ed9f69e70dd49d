#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# Verifies that every name of a UNIX socket works after a migration, needs no home node, and never leads to another
# node's server.
. "${TEST_TOP:?}/tests/net/lib.sh"
parts kinds fileless homeless hung aliasless overtaken
cluster_up
cluster_vip
tmpdir
cp "$TEST_TOP/tests/net/support/relay/unix_names.py" "$NETDIR/share/"

NAMES=(python3 -S /share/unix_names.py)
# ask APP NAME...: print the answers that a client within the application gets.
ask() { on n2 netctl enter "$1" -- "${NAMES[@]}" ask "${@:2}"; }
says() { [ "$("${@:2}")" = "$1" ]; }
expect()
{
	(wait_for "the answers" 20 says "$@") 2>/dev/null || assert_eq "$("${@:2}")" "$1" "${*:2}"
}
serve()
{
	on "$1" setsid -f "${NAMES[@]}" serve "$@" </dev/null >/dev/null
	expect "$1+fd" on "$1" "${NAMES[@]}" ask "fd:${*: -1}"
}

kinds()
{
	local node
	step "renamed, linked and relative names, and datagram sockets of the home node"
	on n1 mkdir -p /run/moved /run/linked /tmp/deep/er /srv
	serve n1 /run/a/new /run/a/log.dgram /run/log.dgram /tmp/deep/er/socket /srv:near /run/a/plain
	on n1 sh -c 'mv /run/a/new /run/moved/socket; ln /run/a/plain /run/a/hard; ln -s ../a/plain /run/linked/socket'
	on n1 ssi-run --detach --name client sleep 1d
	on n1 netctl migrate client n2
	assert_eq "$(ask client /run/moved/socket /run/a/hard /run/linked/socket /tmp/deep/er/socket /srv/near)" "n1 n1 n1 n1 n1"
	assert_eq "$(ask client /run/a/log.dgram /run/log.dgram connect:/run/log.dgram)" "n1 n1 n1"

	step "a name follows a later rename"
	on n1 mv /run/moved/socket /run/moved/again
	expect "ENOENT n1" ask client /run/moved/socket /run/moved/again

	step "an application's names work from its home node and from another application, and are native on one node"
	OWN=(/run/db/socket /run/db.sock /srv/relative /run/db/log.dgram @db)
	for node in n2 n3; do on $node mkdir -p /srv; done
	on n1 ssi-run --detach --name db "${NAMES[@]}" serve db "${OWN[@]/#\/srv\//\/srv:}"
	expect "db db db db db" ask client "${OWN[@]}"
	for node in n3 n2 n1; do
		on n1 netctl migrate db $node --accept passed-descriptors
		assert_eq "$(on n1 "${NAMES[@]}" ask "${OWN[@]}")" "db db db db db" "on the home node, with db on $node"
		assert_eq "$(ask client "${OWN[@]}")" "db db db db db" "in the client, with db on $node"
		[ $node != n2 ] || assert_eq "$(ask client fd:/run/db/socket fd:/run/db.sock fd:@db)" "db+fd db+fd db+fd"
	done
	assert_eq "$(on n2 setpriv --reuid 1001 "${NAMES[@]}" ask @db)" ECONNREFUSED "a user of the client's node"

	step "a server arrives although its client's supervisor recreates the mount points at its paths"
	on n1 ssi-run --detach --name boxes "${NAMES[@]}" serve boxes /tmp/box{1..30}.dgram
	expect boxes ask client /tmp/box30.dgram
	on n1 netctl migrate boxes n2
	assert_eq "$(ask client /tmp/box{1,30}.dgram)" "boxes boxes"

	step "a connected datagram socket keeps its server through further migrations, although that has been renamed"
	on n1 mv /run/log.dgram /run/renamed.dgram
	expect from-/run/log.dgram ask client /run/renamed.dgram
	on n2 ssi-run --detach --home n1 --name sender "${NAMES[@]}" repeat /run/renamed.dgram /share/count
	for node in n3 n1; do
		wait_for "an answer" 20 rm "$NETDIR/share/count" 2>/dev/null
		on n1 netctl migrate sender $node
		rm -f "$NETDIR/share/count"
	done
	wait_for "an answer at home" 20 test -e "$NETDIR/share/count"
}

fileless()
{
	local node alias paths=(/srv/db/socket /srv/db/log.dgram)
	step "a rename on the home node puts no file into a directory that is another user's on the server's node"
	on n1 install -d -o 1000 /tmp/mine /tmp/theirs
	on n2 install -d -o 1001 /tmp/theirs
	on n1 ssi-run --detach --name moved setpriv --reuid 1000 "${NAMES[@]}" serve moved /tmp/mine/socket
	expect moved on n1 "${NAMES[@]}" ask /tmp/mine/socket
	on n1 netctl migrate moved n2
	on n1 setpriv --reuid 1000 mv /tmp/mine/socket /tmp/theirs
	expect moved on n1 "${NAMES[@]}" ask /tmp/theirs/socket
	assert on n2 test ! -e /tmp/theirs/socket
	on n2 netctl signal moved KILL

	step "a socket is reachable although its directory is missing on the client's node"
	serve n1 /opt/only/socket
	on n1 ssi-run --detach --name reader sleep 1d
	on n1 netctl migrate reader n3
	assert_eq "$(ask reader /opt/only/socket)" n1
	on n3 test ! -e /opt/only
	serve n1 /opt/only/next
	on n1 mv /opt/only/next /opt/only/socket
	expect "/opt/only/next n1" ask reader name:/opt/only/socket /opt/only/socket

	step "a socket in a data directory is reachable from the home node and from another application"
	on n1 mkdir -p /srv/db
	on n1 ssi-run --detach --name store --data /srv/db "${NAMES[@]}" serve store "${paths[@]}"
	expect "store store" ask reader "${paths[@]}"
	for node in n2 n3 n2 n1; do
		on n1 netctl migrate store $node
		assert_eq "$(on n1 "${NAMES[@]}" ask "${paths[@]}")" "store store" "on the home node, with the server on $node"
		assert_eq "$(ask reader "${paths[@]}")" "store store" "in the client, with the server on $node"
		assert_command 2 'usage: netctl explain APP PATH' n1 netctl explain /srv/db/socket
		[ $node = n1 ] || assert_eq "$(get n1 "explain reader /srv/db/socket" '.[0] | "\(.node) \(.app)"')" "$node store"
	done
	for node in n1 n2 n3; do on $node test ! -e /srv/db.before; done

	step "the mode of such a socket still applies"
	on n1 netctl migrate store n2
	assert_eq "$(on n1 setpriv --reuid 1001 "${NAMES[@]}" ask /srv/db/socket)" closed
	alias=$(on n3 ss -Hxl | awk '$1 == "u_str" && $5 ~ /^@netssi/ { print $5; exit }')
	assert_eq "$(on n3 setpriv --reuid 1001 "${NAMES[@]}" ask "$alias")" EPERM "a user of the client's node"
}

homeless()
{
	step "applications with a private home reach each other, and natively once they share a node"
	on n3 ssi-run --detach --home shop --name db "${NAMES[@]}" serve db /run/shop/socket /tmp/shop.sock
	on n2 ssi-run --detach --home shop --name web sleep 1d
	on n2 ssi-run --detach --home other --name unrelated sleep 1d
	expect "db db" ask web /run/shop/socket /tmp/shop.sock
	on n2 netctl migrate db n2
	expect "db+fd db+fd" ask web fd:/run/shop/socket fd:/tmp/shop.sock
	expect ECONNREFUSED ask unrelated /tmp/shop.sock
	on n2 pkill -KILL -x ssi-streams
	expect "db+fd db+fd" ask web fd:/run/shop/socket fd:/tmp/shop.sock
	on n2 netctl migrate web n3 --accept passed-descriptors
	on n2 netctl migrate web n2 --accept passed-descriptors
	assert_eq "$(ask web fd:/run/shop/socket fd:/tmp/shop.sock)" "db+fd db+fd"

	step "other users of the node are refused, although the mode admits them"
	on n2 sh -c "umask 0; ssi-run --detach --home shop --name open ${NAMES[*]} serve open /tmp/open.sock @open"
	expect "open open" on n2 netctl enter web -- setpriv --reuid 1001 "${NAMES[@]}" ask /tmp/open.sock @open
	expect "ECONNREFUSED ECONNREFUSED" on n2 setpriv --reuid 1001 "${NAMES[@]}" ask /tmp/open.sock @open
	expect "ECONNREFUSED ECONNREFUSED" on n2 netctl enter unrelated -- setpriv --reuid 1001 "${NAMES[@]}" ask /tmp/open.sock @open

	step "a runtime directory keeps the socket of an application that has left"
	for name in one two; do
		on n1 netctl service add $name --node n1 --nodes n1,n3 --no-data --runtime-directory /run/both -- \
			"${NAMES[@]}" serve $name /run/both/$name
		expect $name on n1 "${NAMES[@]}" ask /run/both/$name
	done
	on n1 netctl migrate one n3
	on n1 netctl service del two
	wait_get n1 apps 'map(select(.app == "two")) | length' 0
	assert_eq "$(on n1 "${NAMES[@]}" ask /run/both/one)" one

	step "without their home node, applications reach each other, and not the servers of their current nodes"
	serve n1 /run/data/socket
	serve n2 /run/data/socket
	on n1 ssi-run --detach --name client sleep 1d
	on n1 netctl migrate client n2
	assert_eq "$(ask client /run/both/one /run/data/socket)" "one n1"
	assert_eq "$(get n2 "explain client /run/both/one" '.[0] | "\(.node) \(.app)"')" "n3 one"
	on n2 ssi-run --home n1 --per-node /run/data "${NAMES[@]}" ask /run/data/socket | has -x n2
	cluster kill n1
	wait_get n2 nodes '.[0].state == "up"' false 60
	expect "one ECONNREFUSED" ask client /run/both/one /run/data/socket
	on n2 ssi-run --home n1 --name late "${NAMES[@]}" ask /run/both/one /run/data/socket | has -x "one ECONNREFUSED"
}

hung()
{
	step "an application that serves a socket on a file server would lose its clients"
	on n1 mkdir -p /srv/fuse
	on n2 mkdir -p /srv/fuse
	on n1 setsid -f "${NAMES[@]}" store /srv/fuse </dev/null >/dev/null
	wait_for "the mount" 10 on n1 grep -q /srv/fuse /proc/mounts
	on n1 ssi-run --detach --name stored "${NAMES[@]}" serve stored /srv/fuse/socket
	expect stored on n1 "${NAMES[@]}" ask /srv/fuse/socket
	assert_command 1 'network or FUSE file system' n1 netctl migrate stored n2

	step "a file server that hangs in only one application's mount namespace stops no relay"
	serve n1 /run/a/socket
	on n1 ssi-run --detach --name client sleep 1d
	on n1 netctl migrate client n2
	on n1 ssi-run --detach --name mounter "${NAMES[@]}" serve mounter /tmp/own/socket /tmp/own/log.dgram
	expect mounter on n1 "${NAMES[@]}" ask /tmp/own/socket
	on n1 netctl migrate mounter n2
	expect mounter on n1 "${NAMES[@]}" ask /tmp/own/socket
	on n2 setsid -f netctl enter mounter -- "${NAMES[@]}" hang /tmp/own </dev/null >/dev/null
	wait_for "the mount" 10 on n2 sh -c 'grep -qs /tmp/own /proc/[0-9]*/mounts'
	on n1 setsid -f "${NAMES[@]}" ask /tmp/own/socket </dev/null >/dev/null
	on n1 setsid -f "${NAMES[@]}" ask /tmp/own/log.dgram </dev/null >/dev/null
	sleep 0.5 # for these clients to reach n2
	assert_eq "$(ask client /run/a/socket)" n1

	step "a file server that hangs stops no relay, whether a symlink or another node's socket leads to it"
	on n1 ssi-run --detach --name other "${NAMES[@]}" serve other /run/other/socket
	on n1 netctl migrate other n3
	serve n1 /srv/late/socket
	expect n1 ask client /srv/late/socket
	on n1 mkdir -p /srv/remote
	on n1 setsid -f "${NAMES[@]}" hang /srv/remote </dev/null >/dev/null
	wait_for "the mount" 10 on n1 grep -q /srv/remote /proc/mounts
	on n1 ln -s /srv/remote/file /run/a/link
	on n3 setsid -f netctl enter other -- "${NAMES[@]}" serve other /srv/remote/below/socket </dev/null >/dev/null
	expect other ask client /srv/remote/below/socket
	sleep 2 # for a scan of the home node
	assert_eq "$(ask client /run/a/socket) $(on n1 "${NAMES[@]}" ask /run/other/socket)" "n1 other"

	step "a client of a socket on that server delays no other one, and new sockets are still noticed"
	on n1 setsid -f "${NAMES[@]}" hang /srv/late </dev/null >/dev/null
	wait_for "the mount" 10 on n1 grep -q /srv/late /proc/mounts
	on n2 setsid -f netctl enter client -- "${NAMES[@]}" ask /srv/late/socket </dev/null >/dev/null
	serve n1 /run/b/socket
	expect "n1 n1" ask client /run/a/socket /run/b/socket

	step "these servers block no supervisor, neither in a migration from the home node nor in its search for links"
	on n3 mkdir /run/remote
	on n3 setsid -f "${NAMES[@]}" hang /run/remote </dev/null >/dev/null
	wait_for "the mount" 10 on n3 grep -q /run/remote /proc/mounts
	on n3 ln -s /run/remote/socket /tmp/link
	on n1 ssi-run --detach --name last "${NAMES[@]}" serve last /run/last/socket
	expect last on n1 "${NAMES[@]}" ask /run/last/socket
	on n1 timeout 20 netctl migrate last n3
	assert_eq "$(ask last /run/b/socket)" n1
	on n3 setsid -f netctl enter last -- "${NAMES[@]}" serve last /run/last/next </dev/null >/dev/null
	expect last ask client /run/last/next
}

overtaken()
{
	step "a call reaches its server after the rename that it has followed"
	on n1 ssi-run --detach --name server "${NAMES[@]}" serve server /run/a/old
	expect server on n1 "${NAMES[@]}" ask /run/a/old
	on n1 netctl migrate server n2
	wait_for "the server's list" 10 on n1 grep -q '"apps":.*/run/a/old' /run/netssi/sockets/view
	on n2 pkill -STOP -x ssi-streams
	on n1 mv /run/a/old /run/a/new
	on n1 "${NAMES[@]}" ask /run/a/new >"$TMP/answer" &
	wait_for "the call" 10 on n1 sh -c "ss -Hxp state established | grep -q 'a/old.*ssi-streams'"
	on n2 pkill -CONT -x ssi-streams
	wait $!
	assert_eq "$(cat "$TMP/answer")" server
}

aliasless()
{
	step "a migration is refused if a node without aliases would lose a name"
	on n2 sh -c 'mkdir -p /run/netssi/faults; touch /run/netssi/faults/no-unix-aliases'
	on n1 ssi-run --detach --name client sleep 1d
	serve n1 @daemon
	assert_command 1 '@daemon.*before Linux 6.7' n1 netctl migrate client n2
	serve n2 @daemon
	serve n1 /opt/only/socket
	assert_command 1 '/opt/only/socket.*before Linux 6.7' n1 netctl migrate client n2
	on n2 mkdir /opt/only
	on n1 netctl migrate client n2
	on n1 ssi-run --detach --name db "${NAMES[@]}" serve db @db
	expect db on n1 "${NAMES[@]}" ask @db
	on n1 netctl migrate db n2
	expect db ask client @db
	assert_command 1 '@db.*stay on this node' n1 netctl migrate db n3

	step "without aliases, a connection within an application keeps its abstract name only if that is free on the target"
	on n1 ssi-run --detach --name inner "${NAMES[@]}" connect_within @inner
	expect @inner on n1 "${NAMES[@]}" ask @inner
	on n1 sh -c 'mkdir -p /run/netssi/faults; touch /run/netssi/faults/no-unix-aliases'
	on n1 netctl migrate inner n2 --accept socket-option
	expect @inner on n1 "${NAMES[@]}" ask @inner
	assert_command 1 '@inner.*connection within the application' n1 netctl migrate inner n1 --dry-run
}

for part in "${PARTS[@]}"; do
	"$part"
done
