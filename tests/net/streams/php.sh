#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verifies that PHP-FPM migrates repeatedly under load while nginx on n1 opens a new UNIX connection to it
# for each request. Every request must get the correct reply. Set MOVES=3 for a shorter run.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer php8.4-fpm
: "${MOVES:=9}"
. "$TEST_TOP/tests/net/support/programs.sh"
cluster_up
cluster_vip
tmpdir

cat >"$NETDIR/share/fpm.conf" <<'X'
[global]
error_log = /dev/stderr
daemonize = no
[www]
user = root
group = root
listen = /run/php.sock
listen.owner = www-data
pm = static
pm.max_children = 3
X
cat >"$NETDIR/share/index.php" <<'X'
<?php
$text = file_get_contents('php://input');
echo strlen($text), ' ', md5($text), ' ', $_SERVER['QUERY_STRING'];
X
cat >"$NETDIR/share/nginx.conf" <<'X'
user root;
worker_processes 1;
pid /run/nginx.pid;
error_log /run/nginx.log;
events { }
http {
	access_log off;
	client_max_body_size 10m;
	server {
		listen 127.0.0.1:8090;
		location / {
			include /etc/nginx/fastcgi_params;
			fastcgi_param SCRIPT_FILENAME /share/index.php;
			fastcgi_pass unix:/run/php.sock;
		}
	}
}
X
# Send small and large requests and check each reply until /run/over exists.
cat >"$NETDIR/share/requests" <<'X'
import hashlib, http.client, os, sys, threading, time
n, longest = [0] * 4, [0] * 4
def run(i):
    try:
        while not os.path.exists("/run/over"):
            body = os.urandom(300000 if n[i] % 20 == 0 else 200)
            since = time.monotonic()
            c = http.client.HTTPConnection("127.0.0.1", 8090, timeout=60)
            c.request("POST", "/?%d-%d" % (i, n[i]), body)
            r = c.getresponse()
            text = r.read().decode()
            assert r.status == 200 and text == "%d %s %d-%d" % (len(body), hashlib.md5(body).hexdigest(), i, n[i]), (r.status, text)
            n[i] += 1
            longest[i] = max(longest[i], time.monotonic() - since)
    except BaseException as e:
        print("after %d answers: %r" % (n[i], e), file=sys.stderr, flush=True)
        os._exit(1)
threads = [threading.Thread(target=run, args=(i,)) for i in range(4)]
for t in threads: t.start()
for t in threads: t.join()
print("%d requests, the longest took %d ms" % (sum(n), 1000 * max(longest)))
X

on n1 ssi-run --detach --name php php-fpm8.4 -F -R -d opcache.jit_buffer_size=0 -y /share/fpm.conf
wait_for "PHP" 10 on n1 test -S /run/php.sock
on n1 nginx -c /share/nginx.conf
on n1 python3 /share/requests >"$TMP/requests.out" 2>"$TMP/requests.err" &
LOADS+=("requests:$!")

step "$MOVES migrations"
round php
on n1 netctl migrate php n1
load_lives
assert_match "$(on n1 ss -Hxlp | grep /run/php.sock)" php-fpm
on n1 touch /run/over
wait "${LOADS[0]#*:}" || fail "requests failed: $(cat "$TMP/requests.err")"
cat "$TMP/requests.out"
on n1 sh -c '! grep -e error -e crit /run/nginx.log' || fail "nginx had errors"
end php QUIT
