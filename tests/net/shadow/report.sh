#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The commands and the metrics show a shadow's price, node, age and problem, even while a node hangs.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
tmpdir
cluster_up
for node in n2 n3; do
	on $node sh -c 'echo "metrics = 127.0.0.1:9478" >>/etc/netssi/netd.conf'
	cluster netd $node stop
	cluster netd $node start
done
LEASE_MS=6000 cluster_vip
on n1 netctl set shadow_freeze_percent 50
PRICE='is repeated.*lost even if they were synced'
metric() { on "$1" curl -fsS http://127.0.0.1:9478/metrics | has -E "^netssi_shadow_$2"; }

step "nothing mentions shadows until one is wanted"
on n1 netctl service add idle --node n2 --nodes n2,n3 -- sleep 1d 2>&1 | lacks -i shadow
on n1 sh -ec 'for c in services apps status "service show idle"; do netctl $c; netctl $c -j; done' | lacks -i shadow

step "each way to turn a shadow on states the price"
assert_command 0 "$PRICE" n1 netctl service set idle --shadow 500ms --dry-run
assert_command 0 "no restart.*$PRICE" n1 netctl service set idle --shadow 500ms
assert_command 0 "$PRICE" n1 netctl service add other --stopped --shadow 1s --shadow-max-age 1m -- sleep 1d
assert_command 0 "$PRICE" n1 ssi-run --job --detach --name job --node n1 --shadow 1h sleep 1d
on n1 sh -c 'netctl export >/tmp/export && netctl service del other'
assert_command 0 "$PRICE" n1 netctl apply /tmp/export
assert_command 0 'other .*--shadow 1s --shadow-max-age 1m' n1 netctl export
on n1 netctl apply /tmp/export 2>&1 | lacks -E "$PRICE"

step "a third node shows the shadow's node and age"
shadow_current n1 idle
shadow_usable n1 job
for command in services apps status; do
	assert_command 0 'n3 \([0-9]+s old\)' n1 sh -c "netctl $command | grep idle"
done
assert_command 0 'n3 \([0-9]+s old\).*Shadow of idle: .* complete' n1 netctl service show idle
assert_command 0 'SHADOW.*n[23] \([0-9]+s old\)' n1 netctl jobs
wait_get n1 jobs '.[0].shadow.age_ms | . > 1000 and . < 100000' true
assert_eq "$(get n1 services '.[0].shadow | keys | join(" ")')" 'age_ms bytes freeze_ms interval_ms node rounds skipped state'
on n1 netctl signal job KILL
assert metric n2 'usable\{app="idle",node="n3"\} 1'
for name in {age,interval,freeze}_seconds rounds_total; do
	assert metric n2 "$name.app=\"idle\". [0-9.]*[1-9]"
done

step "status warns while the rounds are skipped"
warns() { wait_get n1 status '.[0].problems | any(.problem | test("idle has no recent shadow: .*frozen"))' "$1" 20; }
on n2 netctl freeze idle
warns true
assert_command 0 'problem: .*frozen' n1 netctl service show idle
assert metric n2 'skipped_total.app="idle". [1-9]'
on n2 netctl thaw idle
warns false

step "the shadow's node reports the age while the application's node hangs"
cluster stop n2
assert_eq "$(on n1 timeout 3 netctl services -j | jq -c '.[0].shadow | [has("age_ms"), has("rounds")]')" '[true,false]'

step "the lost time and the lack of a new shadow are reported"
cluster kill n2
wait_for "the lost time" 20 metric n3 'lost_seconds.app="idle". [1-9][0-9]?(\.|$)'
wait_get n1 status '.[0].problems | any(.problem | test("idle has no usable shadow"))' true 20
assert metric n3 'usable.app="idle",node="". 0'
assert_command 0 'idle .* none' n1 netctl services
