#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that --hostname, here without an image, lasts through a migration, a restart and a checkpoint.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
name_is() { [ "$(on n1 netctl enter app hostname </dev/null 2>&1)" = "$1" ]; }
starts() { [ "$(on n1 netctl logs app | grep -c '^started on broker$')" = "$1" ]; }

assert_fails 125 on n1 ssi-run --hostname 'two words' true
on n1 ssi-run --detach --name app --hostname broker --health '! test -e /run/unhealthy' --health-interval 100ms --health-failures 1 \
	sh -c 'rm -f /run/unhealthy; echo started on $(hostname); exec sleep 1d'
wait_get n1 "apps app" '.[0].health' ok
on n1 netctl migrate app n2
assert name_is broker
assert_eq "$(on n2 hostname)" n2
on n2 touch /run/unhealthy
wait_for "the restart" 20 starts 2
on n2 netctl checkpoint app /share/checkpoint
assert_eq "$(on n1 sh -c 'cat /share/checkpoint/*/manifest.json' | jq .netssi)" 5 "the format, which release 0.2 rejects"
on n1 netctl restore /share/checkpoint
assert name_is broker
