#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Runs the manual's translation of a compose file, with locally built images and each service on its own node.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/guides.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
images_begin redis nginx
local_images="s|--image \([a-z]*\):[0-9.]*|--image $IMAGES:\1 ${AS_SERVER[*]}|"
compose="$local_images; s/add web/& --node n2/"
run_guide run-an-image 'Translate a compose file' "$compose"
service_is cache 'running n1'
service_is web 'running n2'
wait_for "the web server" 10 on client curl -fsS -o /dev/null "http://$VIP/"
assert_fails 1 on client nc -z -w 2 "$VIP" 6379
# shellcheck disable=SC2016
inside web -- sh -c 'printf "PING\r\nQUIT\r\n" | nc ${CACHE%:*} ${CACHE#*:}' | has PONG

step "the same commands work as a file"
on n1 netctl service del web
on n1 netctl service del cache
guide_commands run-an-image 'Translate a compose file' | sed "/^netctl/!d; $compose" | on n1 netctl -f -
service_is web 'running n2'
