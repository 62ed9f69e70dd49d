#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies probes, the operator's policy with its failures, and the example policy.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
cluster_up
on n2 sh -c 'echo "metrics = 127.0.0.1:9478" >>/etc/netssi/netd.conf'
cluster netd n2 stop
cluster netd n2 start
cluster_vip
tmpdir
for setting in 'lease_ms 10000' 'balance_rest_ms 0' 'balance_memory_high 100'; do
	# shellcheck disable=SC2086
	on n1 netctl set $setting
done
idler n1 a
idler n2 b --move manual
idler n3 c --nodes n2,n3

# program NODE PATH COMMAND: install a shell script.
program() { printf '#!/bin/sh\n%s\n' "$3" | on "$1" sh -c 'mkdir -p "${0%/*}"; cat >$0.new; chmod +x $0.new; mv $0.new $0' "$2"; }
policy() { for node in n1 n2 n3; do program $node /etc/netssi/policy "$1"; done; }
answer() { echo "echo '{\"moves\":[{\"app\":\"$1\",\"to\":\"$2\",\"reason\":\"I say so\"}]}'"; }

step "load shows each node and application, and the values of probes"
program n2 /etc/netssi/probe.d/heat 'echo "heat 41.5"'
wait_get n1 load '.[1].probes.heat' 41.5
scraped() { on n2 curl -s 127.0.0.1:9478/metrics | has -xF 'netssi_probe{name="heat"} 41.5'; }
wait_for "the probe's metric" 10 scraped
on n1 netctl load | has -E '^n2 .* heat=41.5'
{ on n1 netctl load -j; on n1 netctl load --apps -j; } | jq -s 'add | map(.probes = 0 | .rules = 0)' | same load
assert_eq "$(get n3 'load --apps' '[.[] | "\(.app) \(.node) \(.memory > 0)"] | join(",")')" 'a n1 true,b n2 true,c n3 true'
on n1 netctl top -j | jq -e '.[0] | (.nodes | all(.memory_load > 0)) and (.nodes + .apps | all(.cpu_pressure >= 0))'

step "a probe that hangs, floods or prints nonsense is reported, and the load is still measured"
for probe in 'sleep 1000:did not finish' 'yes a 1:exited with' 'echo a nan:not NAME NUMBER'; do
	program n2 /etc/netssi/probe.d/zbad "${probe%:*}"
	wait_get n1 load ".[1] | .cpus > 0 and .probes.heat == 41.5 and (.probe_error | test(\"${probe#*:}\"))" true
done
on n2 rm /etc/netssi/probe.d/zbad
assert_fails 1 on n2 pgrep -xf 'sleep 1000'

step "a probe or hook that run-parts skips is reported"
for file in probe.d/fans.sh takeover.d/cloud.py; do
	program n2 /etc/netssi/$file true
	{ on n2 netctl check --no-bpf -j || :; } | has "$file is not run, because its name has a dot"
done
wait_get n1 load '.[1].probe_error | test("fans.sh is not run.*; rename it")' true
on n2 sh -c 'cd /etc/netssi; rm -r takeover.d; chmod -x probe.d/fans.sh; mv probe.d/fans.sh probe.d/fans'
wait_get n1 load '.[1].probe_error | test("fans is not run.*chmod")' true
on n2 mv /etc/netssi/probe.d/fans /etc/netssi/probe.d/fans.disabled
wait_get n1 load '.[1].probe_error' null

step "the policy gets the samples and chooses for migrate and balance"
policy "jq -c 'select(.occasion != \"balance\")' >>/share/question; $(answer a n3)" # the leader also asks periodically
on n2 netctl migrate a auto --dry-run | has 'a can be migrated to n3'
jq -e '.occasion == "migrate" and .app == "a" and .nodes[1].probes.heat == 41.5 and .apps[0].candidates == ["n2", "n3"]' "$NETDIR/share/question"
on n2 netctl balance --dry-run | tee "$TMP/plan" | has 'a would migrate from n1 to n3: I say so (estimated freeze'
assert_match "$(cat "$TMP/plan")" 'b stays on n2: the rule --move manual.*c stays on n3: the policy.*PREDICTED.*n3( +[0-9]+){4}'
runs_on a n1

step "by default, the balancer only gives advice"
on n1 netctl set balance_ms 500
wait_get n2 load '.[0].advice.to' n3
on n3 netctl load | has 'recommends migrating a to n3'
runs_on a n1
healthy

step "a policy that fails, hangs or breaks a rule migrates nothing, and every node reports it"
policy 'exit 3'
wait_for "the failure" 10 warns 'exited with status 3'
on n1 netctl set balance on
while IFS='|' read -r command message <&3; do
	policy "$command"
	wait_for "'$message'" 10 warns "/etc/netssi/policy on n. .*$message" n3
	refuses "$message" n2 netctl balance
done 3<<END
$(answer a n3); sleep 1000|did not finish within 2 s
echo nonsense|did not print a JSON object
$(answer b n3)|rule --move manual
$(answer c n1)|rule --nodes
$(answer a n9)|invalid application or node
END
assert_eq "$(node_of a) $(node_of b) $(node_of c)" 'n1 n2 n3'

step "the built-in choice replaces a failing policy, and a repair clears the warning"
on n3 netctl migrate a auto | has 'a migrated to n2'
for node in n1 n2 n3; do on $node rm /etc/netssi/policy; done
healthy

step "the example packs idle applications onto one node"
no_moves
for node in n1 n2 n3; do on $node install -m 755 /usr/local/share/doc/netssi/examples/policy /etc/netssi/policy; done
runs_on c n2 20
no_moves
on n1 netctl set balance off

step "the example spreads applications at high load"
jq '.occasion = "balance" | del(.app) | .nodes[] += {cpus: 4, cpu_load: 5} |
	.nodes[0] += {cpu_load: 120, overloaded_rounds: 3} | .nodes[1].cpu_load = 60 | .apps[0].cpu_demand = 200' \
	"$NETDIR/share/question" | on n1 /etc/netssi/policy >"$TMP/answer"
assert_eq "$(jq -c '[.moves[].to, .next_ms]' "$TMP/answer")" '["n3",5000]'
