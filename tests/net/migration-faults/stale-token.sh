#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a target leaves no resume token behind if its migration is aborted while its netd is not running.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
gate_criu n2 "$IN_MIGRATION"
cluster_vip
long_lease
on n1 netctl set memory criu
on n1 ssi-run --detach --name web.1 sleep 1d
has_token() { on n2 ls -A /run/netssi/images | has '^\.run\.web\.1\.'; }

on n2 touch /run/shut
on n1 netctl migrate web.1 n2 &
wait_for "the token" 20 has_token
cluster netd n2 kill
on n1 netctl cancel web.1 || : # the source may have noticed the failure already
assert_fails 1 wait $!
wait_get n1 moves length 0 60
assert has_token
cluster netd n2 start
wait_for "the removal of the token" 20 eval '! has_token'
wait_get n1 apps '.[0] | "\(.node) \(.state)"' 'n1 running'
