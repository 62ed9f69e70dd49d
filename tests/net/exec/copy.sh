#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Compare netctl push and get with a local rsync, for each kind of source and of existing destination.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up 2
cluster_form 2
exec_begin
cp "$TEST_TOP/tests/net/support/exec/copies" "$SHARE/"

step "a file travels to another node and back"
on n1 sh -c 'seq 1000 >/opt/numbers; mkdir /opt/fetched'
run 0 on n1 netctl push n2 /opt/numbers /opt/pushed
run 0 on n1 netctl get n2 /opt/pushed /opt/fetched
assert_eq "$(on n1 find /opt/fetched -type f -exec cat {} +)" "$(seq 1000)" "the fetched file"

if full; then
	step "the results equal those of rsync, and the source is unchanged"
	on n1 /share/copies push </dev/null
	on n1 /share/copies get </dev/null
fi

step "a link deep in the tree stops the copy on its node, whoever owns it"
name="-it's \"a\" \$dir"
on n1 sh -ec 'mkdir -p "/opt/tree/a/$0"; touch /opt/tree/first "/opt/tree/a/$0/new"' "$name"
on n2 sh -ec 'mkdir -p /srv/tree/a /opt/disk; ln -s /opt/disk "/srv/tree/a/$0"' "$name"
for owner in root nobody; do
	on n2 chown -h $owner "/srv/tree/a/$name"
	run 1 on n1 netctl push all /opt/tree /srv
	assert_match "$out$err" "n2: nothing was copied, because the symbolic link /srv/tree/a/-it's .*copy to its target, /opt/disk,"
	assert_empty on n2 find /srv/tree /opt/disk -type f
done
assert on n1 test -e "/srv/tree/a/$name/new"
on n2 rmdir /opt/disk
run 1 on n1 netctl push n2 /opt/tree /srv
on n2 sh -c 'mkdir /tmp/got; ln -s /srv /tmp/got/n1'
run 1 on n2 netctl get n1 '/opt/tr*' /tmp/got
assert on n2 test -L "/srv/tree/a/$name"

full || exit 0
step "a push onto the source leaves the source alone, also through shared storage"
state() { on n1 sh -c 'stat -c "%i %h %y" $0 && getcap $0' "$1"; }
for dir in /usr/local/bin /share; do
	on n1 sh -ec 'cp /usr/bin/true $0/a; ln $0/a $0/b; setcap cap_net_bind_service=ep $0/a' $dir
	before=$(state $dir/a)
	for destination in $dir/ $dir/a; do
		run 0 on n1 netctl push all $dir/a $destination
		assert_eq "$(state $dir/a)" "$before" "the source after a push to $destination"
	done
	assert_match "$(on n2 getcap $dir/a)" cap_net_bind_service=ep
done
# Only a push that needs no rsync can succeed without one in PATH.
for source in /usr/local/bin/a .; do
	run 0 on n1 sh -c 'cd /usr/local/bin && exec env PATH=/none "$(command -v netctl)" push n1 $0 /usr/local/bin' "$source"
done

step "a change that keeps the size and the time is copied"
for text in 1 2; do
	on n1 sh -c 'echo $0 >/tmp/f && touch -d @1000 /tmp/f' $text
	run 0 on n1 netctl push n2 /tmp/f /tmp/
done
assert_eq "$(on n2 cat /tmp/f)" 2

step "a tilde is root's home directory, and wildcards are expanded"
# shellcheck disable=SC2088
run 0 on n1 netctl push n2 /tmp/f '~/sub/'
assert_eq "$(on n2 cat /root/sub/f)" 2
# shellcheck disable=SC2088
run 0 on n1 netctl get n2 '~/su*/' /share/got
assert_eq "$(cat "$SHARE/got/n2/sub/f")" 2
