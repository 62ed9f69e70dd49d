#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A node that returns to the previous release is a full member, while the cluster's state needs no newer one.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
need_release released
cluster_up
cluster_vip
long_lease
tmpdir

n3_is() { wait_get n1 nodes '.[] | select(.node == "n3") | "\(.level) \(.state) \(.refused)"' "$1 up false" 30; }
level=$(get n1 nodes '.[0].level')

step "the node counts, votes and runs services"
on n1 netctl service add cache --nodes n1,n3 --node n1 --shadow 1s -- sleep 1d
on n3 ssi-run --detach --name survivor sh -c 'until [ -e /share/listen ]; do sleep 0.1; done; exec nc -lk 7000'
upgrade n3 released
n3_is $((level - 1))
cluster netd n2 stop
on n1 netctl set notice_ms 900
cluster netd n2 start
wait_get n2 status '.[0].state' up 20
on n1 netctl migrate cache n3

step "a supervisor of this release works with the installed files of the previous one"
on n1 netctl migrate survivor n1
touch "$NETDIR/share/listen"
wait_get n1 "ports :7000" '.[0].node' n1

step "the node returns with this release"
upgrade n3
n3_is "$level"
wait_get n2 status '.[0] | "\(.voters_up) \(.healthy)"' '3 true' 30
