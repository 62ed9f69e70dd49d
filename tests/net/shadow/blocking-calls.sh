#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Every kind of blocking call has the same result under rounds, in a migration, its rollback, a checkpoint, a takeover
# and `netctl freeze` as in a program that is left alone. The calls are in blocking_calls.c.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
cluster_up
cluster_form
long_lease
on n1 netctl set shadow_freeze_percent 100
tmpdir

prints() { on "$1" netctl logs "$2" | has "^$3\$"; }
await() { (wait_for "the line '$3' of $2" 10 prints "$@") || fail "$(on "$1" netctl logs "$2")"; }
start()
{
	on n1 ssi-run --detach --name "$1" blocking-calls >/dev/null
	await n1 "$1" blocked
}
results()
{
	on "$1" netctl signal "$2" USR1 >/dev/null
	await "$1" "$2" finished
	on "$1" netctl logs "$2" | grep -v '^ssi-run: ' | grep ': '
}
compare()
{
	results "$@" >"$TMP/$2"
	diff "$TMP/alone" "$TMP/$2" || fail "the calls of $2 have other results"
}

start alone

step "timeouts expire and transfers complete under rounds"
on n1 netctl service add rounds --shadow 300ms -- blocking-calls
node=$(app_node n1 rounds)
await n1 alone expired
results n1 alone >"$TMP/alone"
cat "$TMP/alone"
lacks -v ', ok$' <"$TMP/alone"
await "$node" rounds expired
shadow_current n1 rounds
compare "$node" rounds
on n1 netctl service del rounds

step "a freeze, a dump after which the program continues, and a migration"
start moved
on n1 netctl freeze moved
on n1 netctl thaw moved
on n1 netctl checkpoint moved /share/running --leave-running
on n1 netctl migrate moved n2
await n2 moved expired
compare n2 moved

full || exit 0
step "a migration and a checkpoint as the first interruptions"
start direct
on n1 netctl migrate direct n2
await n2 direct expired
compare n2 direct
start saved
on n1 netctl checkpoint saved /share/saved
wait_for "the end of the application" 20 app_is_gone saved
on n1 netctl restore /share/saved
await n1 saved expired
results n1 saved | grep -v ' TCP ' | diff <(grep -v ' TCP ' "$TMP/alone") - # A restore closes the connections.

step "a migration that is rolled back after the dump"
start back
on n2 sh -c 'mkdir /run/netssi/faults; touch /run/netssi/faults/comparison'
assert_command 1 "still running on the source node.*'comparison'" n1 netctl migrate back n2
on n2 rm -r /run/netssi/faults
await n1 back expired
compare n1 back

if [ "$(uname -m)" = x86_64 ]; then
	step "rounds wait for a write of a 32-bit program, which could not continue"
	# The program writes 1 MB with one call, and exits.
	gcc -m32 -nostdlib -static -x assembler -o "$NETDIR/share/write32" - <<'END'
	.globl _start
_start:	mov $4, %eax; mov $1, %ebx; mov $data, %ecx; mov $1 << 20, %edx; int $0x80
	mov $0, %ebx; mov $1, %eax; int $0x80
	.lcomm data, 1 << 20
END
	on n1 netctl service add narrow --no-wait --node n1 --shadow 300ms -- sh -c \
		'/share/write32 | { until [ -e /share/go ]; do sleep 0.1; done; wc -c; }; sleep inf'
	wait_get n1 "apps narrow" '.[0].shadow.problem // "" | test("a short count")' true 20
	touch "$NETDIR/share/go"
	await n1 narrow 1048576
	shadow_usable n1 narrow
	on n1 netctl service del narrow
fi

step "a takeover"
on n1 netctl set lease_ms 3000
on n1 netctl service add taken --nodes n2,n3 --node n3 --shadow 300ms -- blocking-calls
await n1 taken expired
shadow_current n1 taken
cluster kill n3
wait_get n1 "apps taken" '.[0] | "\(.state) \(.node)"' "running n2" 30
compare n2 taken
