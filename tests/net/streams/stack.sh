#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verifies that nginx, PHP-FPM and PostgreSQL, which are joined by UNIX sockets, answer every request through a rolling
# reboot and the replacement of their first node. Each request increments a counter in the database, alternately over a
# persistent and a new connection.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer php8.4-fpm postgresql
. "$TEST_TOP/tests/net/support/programs.sh"
cluster_up 4
cluster_vip 3
long_lease
tmpdir
bin=/usr/lib/postgresql/17/bin

cat >"$NETDIR/share/fpm.conf" <<'END'
[global]
error_log = /dev/stderr
daemonize = no
[www]
user = www-data
group = www-data
listen = /run/php.sock
listen.owner = www-data
pm = static
pm.max_children = 2
END
# PHP's PostgreSQL extension is not installed, so this speaks the protocol itself. A connection that PHP has silently
# replaced would have another backend, so the persistent ones are counted.
cat >"$NETDIR/share/index.php" <<'END'
<?php
function await_ready($db) {
	for ($row = ''; ($head = unpack('atype/Nsize', stream_get_contents($db, 5)))['type'] != 'Z';) {
		$body = stream_get_contents($db, $head['size'] - 4);
		if ($head['type'] == 'E') throw new Exception($body);
		if ($head['type'] == 'D') $row = substr($body, 6);
	}
	stream_get_contents($db, 1);
	return $row;
}
function query($db, $sql) {
	fwrite($db, 'Q' . pack('N', strlen($sql) + 5) . "$sql\0");
	return await_ready($db);
}
$keeps = $_GET['n'] % 2;
$db = stream_socket_client('unix:///run/postgresql/.s.PGSQL.5432', $code, $error, 60,
	STREAM_CLIENT_CONNECT | ($keeps ? STREAM_CLIENT_PERSISTENT : 0)) ?: exit($error);
if (!ftell($db)) {
	$hello = "user\0postgres\0\0";
	fwrite($db, pack('NN', strlen($hello) + 8, 3 << 16) . $hello);
	await_ready($db);
	query($db, "update counts set kept = kept + $keeps");
}
echo query($db, "update counts set n = n + 1 returning n || ' ' || kept");
if (!$keeps) fwrite($db, "X\0\0\0\4");
END
cat >"$NETDIR/share/nginx.conf" <<'END'
user www-data;
daemon off;
pid /run/nginx.pid;
error_log stderr;
events { }
http {
	access_log off;
	server {
		listen 8090;
		location / {
			include /etc/nginx/fastcgi_params;
			fastcgi_param SCRIPT_FILENAME /share/index.php;
			fastcgi_pass unix:/run/php.sock;
		}
	}
}
END
cat >"$NETDIR/share/requests" <<'END'
import http.client, itertools, os, sys, time
for n in itertools.count(1):
    c = http.client.HTTPConnection(sys.argv[1], 8090, timeout=60)
    c.request("GET", f"/?n={n}")
    text = c.getresponse().read().decode()
    assert text in (f"{n} 1", f"{n} 2"), f"request {n} got {text!r}"
    open("/share/answered", "w").close()
    if os.path.exists("/run/over"): break
    time.sleep(0.02)
print(n, "requests")
END
answers_more()
{
	rm -f "$NETDIR/share/answered"
	is_answered() { load_lives && [ -e "$NETDIR/share/answered" ]; }
	wait_for "another answer" 30 is_answered
}
stack_nodes() { get "$1" apps 'map(.node) | unique | join(" ")'; }

on n1 install -d -o postgres -g postgres -m 2775 /run/postgresql /srv/db
on n1 setpriv --reuid postgres --regid postgres --clear-groups $bin/initdb -N -D /srv/db -A trust >/dev/null
on n1 netctl service add db --node n1 --user postgres --data /srv/db -- $bin/postgres -D /srv/db -c listen_addresses= \
	-c unix_socket_directories=/run/postgresql -c shared_buffers=16MB -c fsync=off
wait_for "the database" 30 on n1 $bin/psql -X -h /run/postgresql -U postgres -c 'create table counts as select 0 n, 0 kept'
on n1 netctl service add php --node n1 -- php-fpm8.4 -F -d opcache.enable=0 -y /share/fpm.conf
wait_for "PHP" 10 on n1 test -S /run/php.sock
on n1 netctl service add web --node n1 -- nginx -e stderr -c /share/nginx.conf
wait_for "nginx" 10 port_open 8090
load requests python3 /share/requests $VIP
answers_more

step "the stack leaves its node together for a rolling reboot, and returns"
on n2 netctl exec n1,n3 --rolling --reboot -j -- true >"$TMP/rolling" || fail "$(cat "$TMP/rolling")"
assert_eq "$(jq -c '.[0].drain.moved | [length, (map(.node) | unique | length)]' "$TMP/rolling")" '[3,1]'
on n1 netctl exec n2 --rolling --reboot -- true
assert_eq "$(stack_nodes n1)" n1
answers_more

step "a new node replaces the first one"
on n2 netctl token | on n4 netctl join 10.77.0.2 --token-file -
wait_get n4 nodes 'map(select(.serving)) | length' 4 30
on n2 netctl drain n1
on n1 netctl leave --accept old-copies
cluster kill n1
answers_more

step "the stack migrates again without its home node"
on n2 netctl drain "$(stack_nodes n2)"
assert_match "$(stack_nodes n2)" '^n[234]$'
answers_more
over
