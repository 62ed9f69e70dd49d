#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application which ssi-run 0.1 started, and which therefore has no start record, migrates
# to an upgraded node and is restarted there: exactly if its first ssi-init still exists, and otherwise with a warning.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
export STAGE=$TEST_O/release-0.1/build/stage
[ -x "$STAGE/usr/local/sbin/netd" ] || skip "the git history, for the source of release 0.1"
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 10000

step "n3 is upgraded, with an ssi-init that differs from the released one"
init=$(sed -n 's/^[^:]*:\([^:]*\):.*\/ssi-init$/\1/p' "$TEST_O/manifest")
(cat "$TEST_TOP/$init"; echo) >"$TMP/ssi-init"
sed "s|:$init:|:$TMP/ssi-init:|" "$TEST_O/manifest" >"$TMP/manifest"
root=/proc/$(cat "$NETDIR/holder")/root
(cd "$TEST_TOP" && scripts/install install "$TMP/manifest" "$root/proc/$(cat "$root/mnt/n3/init")/root")
cluster netd n3 stop
cluster netd n3 start
wait_get n3 vips '.[0].state' up 20

healthy() { wait_get n3 "apps $1" '.[0] | "\(.node) \(.state) \(.health)"' "$2 running ok" 20; }
protected() { { cli ping 2>&1 || :; } | has NOAUTH; }
starts_are() { [ "$(on n3 netctl logs "$1" | grep -c "^started with s3cr3t as root")" = "$2" ]; }
start()
{
	on n1 env REDISCLI_AUTH=s3cr3t ssi-run --detach --name "$1" --user root --health-interval 200ms --health "$2" \
		sh -c 'echo "started with $REDISCLI_AUTH as $(id -un)"; '"$3"
	healthy "$1" n1
}
restart()
{
	on n3 touch "/run/sick-$1"
	wait_get n3 apps "[.[] | select(.app == \"$1\")] | length" 0 20
	on n3 rm "/run/sick-$1"
	wait_for "the restart of $1" 20 starts_are "$1" 2
	healthy "$1" n3
}

step "a server that overwrites its environment gets the original one from its ssi-init"
start exact 'test "$(redis-cli ping)" = PONG && test ! -e /run/sick-exact' \
	'exec redis-server --protected-mode no --save "" --dir / --requirepass "$REDISCLI_AUTH"'
on n1 netctl migrate exact n3
restart exact
wait_for "Redis asks for its password" 20 protected
assert_fails 1 has reconstructed < <(on n3 netctl logs exact)

step "after a migration between released nodes, the environment comes from the program, with a warning"
start guessed 'touch /tmp/checked; test ! -e /run/sick-guessed' 'exec sleep 1000'
on n1 netctl migrate guessed n2
on n1 netctl migrate guessed n3
wait_get n3 'apps guessed' '.[0].flags | join(" ")' 'detached uncertain-restart'
checked_again() { on n3 rm /tmp/checked 2>/dev/null; }
for _ in 1 2 3; do wait_for "a check on n3" 20 checked_again; done
restart guessed
on n3 netctl logs guessed | has 'restarted with a reconstructed environment'

step "an application with a record migrates to a released node, where an HTTPS check becomes a TCP check"
on n3 ssi-run --detach --name tls --health https:7000/ --health-interval 200ms socat TCP4-LISTEN:7000,fork,reuseaddr /dev/null
wait_get n3 'apps tls' '.[0].health' failing 20
on n3 netctl migrate tls n1
healthy tls n1
