#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verifies that the balancer backs off after refusals and failures, and migrates nothing during a drain or
# without a quorum. A policy asks for the migrations, so the machine's load does not matter.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/placement.sh"
NODES=4
cluster_up
cluster_vip
tmpdir
SHARE=$NETDIR/share
for setting in 'lease_ms 10000' 'pause_ms 600000' 'balance_rest_ms 0' 'balance_ms 500' 'balance on'; do
	# shellcheck disable=SC2086
	on n1 netctl set $setting
done

# The policy asks for the migration in /share/wish whenever it may, and records the balancer's rounds.
cat >"$SHARE/policy" <<'END'
#!/bin/sh
read -r app to </share/wish
question=$(cat)
case $question in *'"occasion":"balance"'*) echo "$app" >>/share/rounds ;; esac
echo "$question" | jq --arg app "$app" --arg to "$to" \
	'{moves: [select(.occasion == "balance") | .apps[] | select(.app == $app and (.candidates | index($to))) | {app, to: $to}]}'
END
wish() { echo "$*" >"$SHARE/wish.new" && mv "$SHARE/wish.new" "$SHARE/wish"; }
has_rounds() { [ "$(wc -l <"$SHARE/rounds")" -ge "$1" ]; }
rounds() { wait_for "$1 rounds" 20 has_rounds $(($(wc -l <"$SHARE/rounds") + $1)); }
logged() { sed -n "s/.*the balancer $1/\\1/p" "$NETDIR"/log/n?/netd.log | xargs; }
attempts() { logged "migrates $1 from n. to \\(n.\\):.*"; }
pauses() { logged "leaves $1 alone for \\([0-9]*\\) s: $2.*"; }
paused() { [[ $(pauses "$1" "$2") = "$3"* ]]; }
wish nobody
: >"$SHARE/rounds"
for node in n1 n2 n3 n4; do
	on $node install -m 755 /share/policy /etc/netssi/policy
done

step "each failed migration doubles the time until the next attempt"
idler n1 a
before_criu n2 'exit 1'
wish a n2
wait_for "three failures" 40 paused a 'its migration to n2 failed' '1 2 4'
runs_on a n1
before_criu n2 :
runs_on a n2 30

step "after a refusal, the balancer leaves the application alone, but the command tries again"
on n1 mkdir /only-here
on n1 netctl set balance_rest_ms 600000
on n1 env -C /only-here ssi-run --detach --name b sleep 100000
wish b n2
wait_for "the refusal" 20 paused b 'it cannot migrate to n2' 1201
on n2 mkdir /only-here
rounds 5
assert_eq "$(pauses b '')|$(attempts b)" '1201|' "pauses and attempts"
on n3 netctl balance | has 'b migrated from n1 to n2'
on n1 netctl set balance_rest_ms 0

step "nothing is balanced during a drain, even while that migrates nothing"
idler n1 c
idler n3 slow --move manual
before_criu n3 'touch /share/dumping; while [ -e /share/dumping ]; do sleep 0.1; done'
on n3 netctl checkpoint slow /var/tmp/slow </dev/null &
checkpoint=$!
wait_for "the checkpoint" 20 test -e "$SHARE/dumping"
on n4 netctl drain n3 </dev/null &
drain=$!
drain_is_seen() { { on n1 netctl balance --dry-run 2>&1 || :; } | has 'a drain is in progress'; }
wait_for "the drain" 10 drain_is_seen
rounds 2
wish c n2
rounds 5
assert_empty attempts c
before_criu n3 :
rm "$SHARE/dumping"
wait $checkpoint
wait $drain
runs_on c n2 20
on n1 netctl resume n3

step "a leader that has lost its quorum stops balancing, although it reaches both nodes"
leader=$(get n1 status '.[0].leader')
spare=$(get n1 nodes '.[] | select(.role != "voter").node')
voters=$(get n1 nodes '.[] | select(.role == "voter" and (.leader | not)).node')
idler "$leader" d
for node in $voters; do
	cluster stop "$node"
done
wait_get "$leader" status '.[0].quorum' false 20
refuses 'quorum' "$leader" netctl balance
wish d "$spare"
# Without a quorum there are no rounds to count. This is the time of several, with their timeouts.
sleep 10
assert_eq "$(attempts d)|$(grep -cx d "$SHARE/rounds")" '|0' "attempts and rounds without a quorum"
for node in $voters; do
	cluster cont "$node"
done
runs_on d "$spare" 30
