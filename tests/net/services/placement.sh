#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Placement counts starting backends, breaks --apart only as a last resort, and survives the removal of a node.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up
cluster_vip
exec_begin 4000
assert_reboot_is_harmless

runs_on() { wait_get n1 "service show $1" '.[0] | [.state] + (.nodes | sort) | join(" ")' "running $2" 30; }

step "no backend migrates to a node whose own backend is not listening yet"
touch "$SHARE/go.n1" "$SHARE/go.n2"
on n1 netctl service add web --share --instances 3 --health tcp:7000 --no-wait -- \
	sh -c 'until [ -e /share/go.$(hostname) ]; do sleep 0.1; done; sleep 2; exec count-server 7000'
wait_get n1 services '.[0].running' 2 20
run 1 on n1 netctl migrate web@n2 n3
assert_match "$err" 'n3 already has an instance'
on n2 netctl drain | has 'web@n2 stays but is idle'
on n2 netctl resume
touch "$SHARE/go.n3"
runs_on web 'n1 n2 n3'

step "a rolling reboot waits for each backend"
run 0 on n1 netctl exec n2,n3 --rolling --reboot -- true
assert_eq "$(get n1 services '.[0].running')" 3
runs_on web 'n1 n2 n3'

step "an export notes the weight of a backend, and the rules in an older export become options"
on n1 netctl weight web@n1 7
run 0 on n1 netctl export
assert_match "$err" 'omits .* backends of web'
on n1 netctl service del web
echo 'service add pinned --nodes n1 --ap old --resolved nodes=n2 --resolved move=never --resolved apart= -- sleep 1d' >"$SHARE/file"
on n1 netctl -f /share/file
assert_eq "$(get n1 'service show pinned' '.[0].definition.options | join(" ")')" '--nodes n2 --move never'
assert_eq "$(on n1 netctl -f /share/file)" unchanged
assert_eq "$(get n1 'rules pinned' '.[0] | [.node, .nodes, .move, .apart] | join("/")')" n2/n2/never/
run 2 on n1 netctl service add bad --resolved move=sometimes -- sleep 1d
run 1 on n1 netctl service add bad --resolved nodes=n9 -- sleep 1d

step "neither a first start nor a restart with an alternative breaks --apart"
on n1 netctl service add replica --apart db --nodes n3 -- sleep 1d
run 1 on n1 netctl service add primary --apart db --nodes n3 -- sleep 1d
assert_match "$err" 'its --apart group'
on n1 netctl service add primary --nodes n3 -- sleep 1d
on n1 netctl service add primary --apart db --nodes n2,n3 --node n2 -- sleep 1d
runs_on primary n2

step "a failover breaks --apart, and so do the later starts"
cluster kill n2
runs_on primary n3
on n1 netctl service restart primary

step "leave names the services that list the node, and they start on their other nodes"
run 0 on n1 netctl leave n2
assert_match "$err" 'primary has --nodes n2,n3, and now runs only'
assert_match "$err" 'pinned has --nodes n2, and has no node left'
on n1 netctl service stop primary
on n1 netctl service start primary
on n1 netctl service add pinned --nodes n1,n3 -- sleep 1d

step "a drained leader leaves without a warning, and is not drained when it joins again"
for name in primary replica; do on n1 netctl service del $name; done
leader=$(get n1 nodes '.[] | select(.leader).node')
other=$(get n1 nodes '.[] | select(.leader | not).node')
on "$leader" netctl drain
run 0 on "$leader" netctl leave
assert_match "$err" 'pinned has --nodes n1,n3'
on "$other" netctl token | on "$leader" netctl join "10.77.0.${other#n}" --token-file -
wait_get "$other" nodes 'any(.drained)' false
cluster log "$leader" | lacks 'cannot clear the drain flag'
