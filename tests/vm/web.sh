#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Runs Debian's nginx.service, whose processes have different UIDs, with the drop-in from `netctl unit`. The
# service migrates away and back during a download, and systemctl on the home node must keep controlling it.
# Uses the stock kernel and Debian's CRIU.
CLUSTER=$TEST_TOP/tests/vm/cluster
BEARER=eth0
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

page() { on client timeout 10 curl -s "http://$VIP/" | has 'Welcome to nginx'; }
workers() { on "$1" pgrep -c -u www-data -x nginx; }
says() { [ "$(on n1 systemctl is-active nginx || :)" = "$1" ]; }

for node in n1 n2 n3; do
	on $node sh -c 'mkdir -p /var/www/html && seq 400000 >/var/www/html/numbers && touch -d @1 /var/www/html/numbers'
done
want=$(seq 400000 | sha256sum)

step "start the service"
on n1 sh -c 'mkdir -p /etc/systemd/system/nginx.service.d && netctl unit nginx >/etc/systemd/system/nginx.service.d/netssi.conf
	systemctl daemon-reload && systemctl start nginx' || fail "$(on n1 journalctl -u nginx -n 20 --no-pager)"
wait_for "the page" 20 page
assert says active
many=$(workers n1)

for node in n2 n1; do
	step "migrate to $node during a download"
	on client curl -s --limit-rate 300k "http://$VIP/numbers" >"$TMP/got" &
	download=$!
	some() { [ "$(stat -c %s "$TMP/got")" -gt 100000 ]; }
	wait_for "the download has started" 20 some
	on n3 netctl migrate nginx $node
	kill -0 $download 2>/dev/null || fail "the download finished before the migration"
	wait_get n3 "ports :80" '.[0].node' $node
	assert page
	assert_eq "$(workers $node)" "$many" "workers on $node"
	wait $download
	assert_eq "$(sha256sum <"$TMP/got")" "$want" "checksum of the download"
	assert says active

	step "systemctl reload on n1 reaches the service on $node"
	was=$(on $node pgrep -u www-data -x nginx | sort)
	on n1 systemctl reload nginx
	others() { [ "$(on $node pgrep -u www-data -x nginx | sort)" != "$was" ]; }
	wait_for "new workers" 20 others
	wait_for "the page" 10 page
done

step "systemctl stop on n1 stops the service on n2"
on n3 netctl migrate nginx n2
on n1 systemctl stop nginx
assert says inactive
wait_get n2 apps length 0 20
assert_fails 7 on client curl -s --max-time 10 "http://$VIP/"
