#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Migrate servers from a registry MIGRATIONS times each (default 6, or 100 in soak) under checking clients. The
# registry runs on n1's loopback interface and requires a password. SERVERS selects among redis, nginx, busybox
# and postgres.
# The servers remain root on a host that cannot migrate other users' processes; see tests/vm/migration/images.sh.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
: "${SERVERS:=redis nginx busybox postgres}" "${MIGRATIONS:=$(by_size 6 6 100)}"
[ -n "${CLUSTER-}" ] || layer docker-registry postgresql
cluster_up 2
cluster_vip 2
long_lease
tmpdir
# shellcheck disable=SC2086
images_begin $SERVERS
cp "$TEST_TOP/tests/net/support/images/client.py" "$SHARE"

step "start the registry"
# Guests start the packages' own services.
for node in n1 n2; do
	on $node sh -c '[ ! -d /run/systemd/system ] || systemctl stop docker-registry postgresql "postgresql@*"'
done
registry_begin
for server in $SERVERS; do
	on n1 skopeo copy -q --dest-creds user:secret "$IMAGES:$server" "docker://$REGISTRY/$server:1"
done
assert_fails 125 on n1 ssi-run --image "$REGISTRY/$server:1" 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" "unauthorized|authentication required"
on n1 skopeo login -u user -p secret $REGISTRY

if [[ $SERVERS = *busybox* ]]; then
	step "a pull shows progress, and an application keeps its image when the tag changes"
	tag=$REGISTRY/changing:1
	publish()
	{
		umoci config --image "$SHARE/layout:busybox" --tag changing --config.env "VERSION=$1"
		on n1 skopeo copy -q "$IMAGES:changing" "docker://$tag"
	}
	version() { on n1 ssi-run "$@" sh -c 'echo $VERSION' </dev/null; }
	publish 1
	on n1 ssi-run --detach --name pinned --image "$tag" sleep 1d 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" 'Copying blob'
	digest=$(get n1 images '.[0].digest')
	publish 2
	assert_eq "$(version --image "$tag")" 1 "the stored version"
	assert_eq "$(version --image "$tag" --pull always)" 2 "the pulled version"
	assert_eq "$(version --image "${tag%:*}@$digest")" 1 "the version with the first digest"
	migrate pinned n2
	assert_eq "$(get n2 images '.[0].digest')" "$digest" "the digest on the target"
	stop pinned KILL
fi

accepts() { on client nc -z -w 2 $VIP "$1"; }
lines() { wc -l <"$TMP/count"; }
counts_past() { [ "$(lines)" -gt "$1" ] || ! kill -0 $COUNTER; }

# exercise SERVER PORT PROTOCOL [ARG...]
exercise()
{
	local server=$1 port=$2 protocol=$3 i
	step "$server"
	on n1 mkdir "/srv/$server"
	on n1 ssi-run --detach --image "$REGISTRY/$server:1" --data "/srv/$server:/data" "${AS_SERVER[@]}" "${@:4}"
	wait_for "$server listens" 120 accepts "$port"
	[ "$server" != postgres ] || wait_for "the database" 60 logged postgres 'ready to accept'
	: >"$TMP/count"
	on client python3 -u /share/client.py "$protocol" $VIP "$port" >"$TMP/count" &
	COUNTER=$!
	wait_for "the client's connections" 30 counts_past 0
	for ((i = 1; i <= MIGRATIONS; i++)); do
		# The mode changes with every second migration, so that both directions run in both modes.
		migrate_alternating $((i / 2)) "$server" "n$((i % 2 + 1))" | jq -c '.[0] | {node, frozen_ms, connections_by, verified}' | tee "$TMP/result"
		[ -z "${BY-}" ] || assert_eq "$(jq -r .connections_by "$TMP/result")" "$BY"
		wait_for "the client makes progress" 30 counts_past $(($(lines) + 1))
	done
	on client pkill -f '^python3 -u /share/client.py' || :
	wait $COUNTER || fail "a connection to $server broke"
	echo "$server: $MIGRATIONS migrations, $(lines) checked rounds, users: $(get n1 ps '[.[].user] | unique | join(" ")')"
	[ ${#AS_SERVER[@]} != 0 ] || [ "$server" = busybox ] || assert inside "$server" sh -c 'grep -q "^Uid:.999" /proc/[0-9]*/status'
	stop "$server"
	wait_for "nothing is left" 20 nothing_left n1 n2
}

for server in $SERVERS; do
	case $server in
	redis) exercise redis 6379 redis ;;
	nginx) exercise nginx 80 http ;;
	postgres) exercise postgres 5432 postgres ;;
	busybox) exercise busybox 7 echo nc -ll -p 7 -e cat ;;
	esac
done
