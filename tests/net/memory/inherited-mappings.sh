#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Forked children keep their own mappings: protection, advice, locks, seals, policies, guard pages, file offsets and contents.
# The changes are random. SEED selects the first family, and MIGRATIONS the length of the test.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
cp "$TEST_O/bin/forking-family" "$NETDIR/share/"

: "${SEED:=$(by_size 1 $RANDOM $RANDOM)}" "${MIGRATIONS:=$(by_size 3 48 1000)}"
MIGRATIONS_PER_FAMILY=8
PATHS=(auto criu auto)

# CRIU dumps guard pages from release 4.2, which the kernels from 6.16 need anyway.
guards=()
printf '6.16\n%s\n' "$(on n1 uname -r)" | sort -CV || guards=(NO_GUARDS=1)

compare_and_change()
{
	assert_eq "$(on client timeout 180 bash -c 'head -1 </dev/tcp/$0/$1' "$VIP" "$port")" ok "the family with the seed $SEED"
}

begin_family()
{
	port=$((7000 + SEED % 1000)) here=n1 there=n2
	on n1 ssi-run --detach --name family env "${guards[@]}" /share/forking-family $port "$SEED" /share/mapped >/dev/null
	wait_get n1 "ports :$port" length 1 30
	compare_and_change
	compare_and_change
}

end_family()
{
	on n1 netctl signal family KILL >/dev/null
	wait_get n1 apps length 0 20
	SEED=$((SEED + 1))
}

# A second attempt would hide a difference that the target has found.
migrate()
{
	local result
	on n1 netctl set workers "${PATHS[$1 % 3]}" >/dev/null
	result=$(migrate_alternating "$1" family "$there") || fail "migration $1, with the seed $SEED: $result"
	read -r here there <<<"$there $here"
	jq -r '.[0].workers.why // ""' <<<"$result" | lacks 'earlier attempt'
	forked=$((forked + $(jq '.[0].workers.forked // 0' <<<"$result")))
}

checkpoint()
{
	on "$here" netctl checkpoint family "/var/tmp/family-$SEED" >/dev/null
	wait_get n1 apps length 0 20
	on "$here" netctl restore "/var/tmp/family-$SEED" >/dev/null
	on "$here" rm -r "/var/tmp/family-$SEED"
	wait_get n1 "ports :$port" length 1 30
}

forked=0
for ((count = 0; count < MIGRATIONS; )); do
	step "the family with the seed $SEED keeps its mappings in migrations on both paths, and in a checkpoint"
	begin_family
	for ((i = 0; i < MIGRATIONS_PER_FAMILY && count < MIGRATIONS; i++, count++)); do
		migrate $count
		compare_and_change
	done
	checkpoint
	compare_and_change
	end_family
done
echo "$MIGRATIONS migrations have forked $forked worker processes"
[ "$(on n1 uname -m)" != x86_64 ] || assert [ $forked -ge "$MIGRATIONS" ]
