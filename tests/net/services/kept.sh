#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# What the first start of a service has resolved survives its later starts.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease
images_begin busybox

crash()
{
	local before
	before=$(get n1 "service show ${1%@*}" '.[0].restarts')
	on n1 netctl signal "$1" KILL
	wait_get n1 "service show ${1%@*}" ".[0] | .state == \"running\" and .restarts > $before" true 30
}
retag() { umoci config --image "$SHARE/layout:busybox" --config.env "BUILD=$1"; }
build() { on n1 netctl enter box -- sh -c 'echo $BUILD' </dev/null; }

step "the home node survives a migration with a crash, a restart and a stop"
on n1 netctl service add app --node n1 -- sleep 1d
on n1 netctl migrate app n2
crash app
on n1 netctl service restart app
on n1 netctl service stop app
on n1 netctl service add app --node n1 --env CHANGED=1 -- sleep 1d
on n1 netctl service start app
on n1 netctl migrate app n3
crash app
assert_eq "$(get n1 'apps app' '.[0] | "\(.node) \(.home)"')" 'n3 n1'

step "the weight of a backend lasts until the definition changes it"
web() { on n1 netctl service add web --share --nodes n1 --health tcp:7000 "$@" -- count-server 7000; }
web
on n1 netctl weight web@n1 7
crash web@n1
web --env CHANGED=1
wait_get n1 'ports :7000' '.[0].weight' 7
web --weight 50
wait_get n1 'ports :7000' '.[0].weight' 50

step "the image changes only with --pull, and a rollback returns to it"
retag 1
on n1 netctl service add box --node n1 --image "$IMAGES:busybox" -- sleep 1000
retag 2
crash box
on n1 netctl migrate box n2
on n1 netctl service restart box 2>"$TMP/err"
has '^note: box keeps its image' "$TMP/err"
assert_eq "$(build)" 1
on n1 netctl service restart box --pull
assert_eq "$(build)" 2
on n1 netctl service rollback box
assert_eq "$(build)" 1

step "a rollback also withdraws a pull that has failed twice"
mv "$SHARE"/layout{,.away}
for _ in 1 2; do assert_fails 1 on n1 netctl service restart box --pull; done
on n1 netctl service rollback box
mv "$SHARE"/layout{.away,}
crash box
assert_eq "$(build)" 1

step "an exported file has the home and the image"
on n1 netctl export >"$TMP/file"
on n1 netctl service del box
assert_fails 1 on n1 sh -c 'sed "s/--node n1 --image/--node n3 --image/" | grep "add box" | netctl -f -' <"$TMP/file" 2>"$TMP/err"
has "cannot get the service's image" "$TMP/err"
on n1 netctl service restart box --pull
assert_eq "$(get n1 'apps box' '.[0].home') $(build)" 'n1 2'

step "the image migrates with the data of a stopped service"
retag 3
on n1 mkdir /srv/db
on n1 netctl service add db --image "$IMAGES:busybox" --data /srv/db:/data -- sleep 1000
on n1 netctl service stop db
retag 4
for node in n2 n3; do on n1 netctl migrate db $node; done
on n1 netctl service start db | has 'running on n3'
on n1 netctl service del db

step "an instance is not ready before it says so, also after a restart of netd and a migration"
on n1 netctl service add slow --node n2 --no-wait --type notify -- python3 -c 'import os, socket, time
while not os.path.exists("/share/go"): time.sleep(0.05)
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"]); time.sleep(1000)'
wait_get n1 apps 'any(.app == "slow" and .state == "running")' true
restart_netd n2
on n2 netctl migrate slow n3
on n3 netctl service restart app # this lasts longer than a wrong promotion would
assert_eq "$(get n3 'service show slow' '.[0].state')" starting
touch "$SHARE/go"
wait_get n1 'service show slow' '.[0].state' running

step "the home node survives a failover, and a deleted service leaves nothing behind"
on n1 netctl migrate app n2
on n1 netctl set lease_ms 2000
cluster kill n2
wait_get n1 apps 'map(select(.app == "app" and .node != "n2").home) | join("")' n1 30
for name in app web box slow; do on n1 netctl service del $name; done
wait_get n1 sets '.[] | select(.set == "kept").objects' 0
