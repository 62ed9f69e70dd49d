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
	on $node sysctl -qw net.ipv4.tcp_wmem='4096 16384 262144'
	on $node sh -c 'mkdir -p /var/www/html && seq 400000 >/var/www/html/numbers && touch -d @1 /var/www/html/numbers'
done
want=$(seq 400000 | sha256sum)

step "start the service"
on n1 sh -c 'mkdir -p /etc/systemd/system/nginx.service.d && netctl unit nginx >/etc/systemd/system/nginx.service.d/netssi.conf
	echo "send_timeout 1h;" >/etc/nginx/conf.d/test.conf
	systemctl daemon-reload && systemctl start nginx' || fail "$(on n1 journalctl -u nginx -n 20 --no-pager)"
wait_for "the page" 20 page
assert says active
many=$(workers n1)

for node in n2 n1; do
	step "migrate to $node during a download"
	# The reader pauses until the migration is over. The small buffers keep most of the file on the server.
	on client sh -c "rm -f /run/go; echo 4096 65536 65536 >/proc/sys/net/ipv4/tcp_rmem
		curl -s http://$VIP/numbers | { head -c 100000; until [ -e /run/go ]; do sleep 1; done; cat; }" >"$TMP/got" &
	download=$!
	some() { [ "$(stat -c %s "$TMP/got")" -ge 100000 ]; }
	wait_for "the download has started" 20 some
	on n3 netctl migrate nginx $node | tee "$TMP/out"
	has ' 1 socket' <"$TMP/out" || fail "the download was not migrated"
	on client touch /run/go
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
