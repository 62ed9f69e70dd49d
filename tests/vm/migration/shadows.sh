#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# Programs of other users resume from their shadows: Debian's sandboxed Redis unit, and a command with a data directory.
# shellcheck disable=SC2016
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
tmpdir
cluster_up
cluster_vip

plain() { on client timeout 30 redis-cli -h $VIP -p 6380 "$@"; }
privileges() { on "$1" sh -c 'for user in redis nobody; do grep -E "^(Uid|Gid|Groups|Cap|NoNewPrivs|Seccomp:)" /proc/$(pgrep -xu $user redis-server)/status || exit; done'; }

step "start both servers on n1"
for node in n1 n2 n3; do
	# Overlayfs cannot rename a directory of a lower layer.
	on $node sh -c 'cd /var/lib && cp -a redis redis.new && rm -r redis && mv redis.new redis &&
		printf "%s\n" "bind 0.0.0.0" "protected-mode no" >>/etc/redis/redis.conf'
done
on n1 install -d -o nobody -m 700 /srv/plain
on n1 netctl service add unit --unit redis-server --node n1 --nodes n1,n2
on n1 netctl service add plain --node n1 --nodes n1,n2 --user nobody --data /srv/plain -- \
	redis-server --port 6380 --protected-mode no --dir /srv/plain
wait_for "the unit" 60 answers
wait_for "the command" 60 plain SAVE
cli SET unsaved unit
plain SET unsaved plain
before=$(privileges n1)
for app in unit plain; do
	on n1 netctl service set $app --shadow 1m 2>&1 | lacks 'does not fail over'
	wait_get n3 "apps $app" '.[0].shadow.state' usable 120
done

step "after a power cut, both have their memory, their privileges and their files"
cluster kill n1
wait_get n3 services 'map("\(.state) \(.nodes[0])") | join(", ")' 'running n2, running n2' 120
wait_for "the unit" 60 answers
wait_for "the command" 60 plain PING
assert_eq "$(cli GET unsaved) $(plain GET unsaved)" 'unit plain'
assert_eq "$(privileges n2)" "$before"
assert_eq "$(on n2 stat -c %U /srv/plain /srv/plain/dump.rdb | xargs)" 'nobody nobody'
assert_eq "$(cli SAVE) $(plain SAVE)" 'OK OK'
