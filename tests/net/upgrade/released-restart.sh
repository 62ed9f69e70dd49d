#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application which ssi-run 0.1 started, and which therefore has no start record, survives every
# upgrade, migrates, and is restarted on the target with the environment that its first ssi-init still has.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release release-0.1
cluster_up
cluster_vip
tmpdir
on n1 netctl set lease_ms 10000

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
start guessed 'touch /tmp/checked; test ! -e /run/sick-guessed' 'exec sleep 1000'
on n1 netctl migrate guessed n2
upgrade_to_previous release-0.1 n3 n2 n1
for node in n3 n2 n1; do upgrade $node; done
on n1 netctl migrate exact n3
restart exact
wait_for "Redis asks for its password" 20 protected
on n3 netctl logs exact | lacks reconstructed || fail "the environment was reconstructed"

step "after a migration under release 0.1, the environment comes from the program, with a warning"
on n1 netctl migrate guessed n3
wait_get n3 'apps guessed' '.[0].flags | join(" ")' 'detached uncertain-restart'
checked_again() { on n3 rm /tmp/checked 2>/dev/null; }
for _ in 1 2 3; do wait_for "a check on n3" 20 checked_again; done
restart guessed
on n3 netctl logs guessed | has 'restarted with a reconstructed environment'
