#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Migrates Django away from PostgreSQL, nginx and PHP-FPM away from each other, and both sides of a pipeline,
# without any setting. Each server migrates once before its first request. Set MOVES=3 for a shorter run.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer postgresql python3-psycopg2 python3-django php8.4-fpm
: "${MOVES:=6}"
. "$TEST_TOP/tests/net/support/programs.sh"
cluster_up
cluster_vip
on n1 netctl set lease_ms 20000
tmpdir
fetch() { on client curl -sS --fail --max-time 60 "http://$VIP:$1"; }
listens() { wait_get n1 "ports :$1" length 1 60; }
# Fetch a URL in a loop. Each answer must be a number that is one higher than the previous one.
cat >"$NETDIR/share/counts" <<'END'
while [ ! -e /run/over ]; do
	n=$(curl -sS --fail --max-time 60 "$1?$last") || exit 1
	[ -z "$last" ] || [ "$n" = $((last + 1)) ] || { echo "$n follows $last" >&2; exit 1; }
	last=$n
	sleep 0.05
done
echo "$last requests"
END

step "Django uses the PostgreSQL of its home node, by TCP and by UNIX socket"
bin=/usr/lib/postgresql/17/bin
postgres() { on n1 setpriv --reuid postgres --regid postgres --clear-groups "$@"; }
on n1 install -d -o postgres -g postgres -m 2775 /run/postgresql /srv/db
postgres "$bin/initdb" -D /srv/db -A trust --no-sync >/dev/null
postgres "$bin/postgres" -D /srv/db -c fsync=off -c shared_buffers=16MB 2>"$TMP/postgres" &
wait_for "PostgreSQL" 60 postgres "$bin/psql" -X -U postgres -c 'create sequence tcp; create sequence unix; create sequence kept'
cat >"$NETDIR/share/shop.py" <<'END'
from django.conf import settings
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.db import connections
from django.http import HttpResponse
from django.urls import path

def database(host, age): return dict(ENGINE="django.db.backends.postgresql", NAME="postgres", USER="postgres", HOST=host, CONN_MAX_AGE=age)
def count(request, name):
    with connections[name].cursor() as cursor:
        cursor.execute("select nextval(%s)", [name])
        return HttpResponse(str(cursor.fetchone()[0]))
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", DATABASES=dict(
    default={}, tcp=database("localhost", 0), unix=database("", 0), kept=database("localhost", None)))
urlpatterns = [path("<name>", count)]
run("0.0.0.0", 8000, get_wsgi_application())
END
on n1 ssi-run --detach --name shop python3 /share/shop.py
listens 8000
on n1 netctl migrate shop n2
assert_eq "$(fetch 8000/tcp) $(fetch 8000/unix)" "1 1"
on n1 netctl migrate shop n1
for name in tcp unix kept; do
	load $name sh /share/counts "http://$VIP:8000/$name"
done
round shop
over
end shop KILL

step "nginx and PHP-FPM migrate independently"
cat >"$NETDIR/share/fpm.conf" <<'END'
[global]
error_log = /dev/stderr
daemonize = no
[unix]
user = root
listen = /run/php/fpm.sock
pm = static
pm.max_children = 2
[tcp]
user = root
listen = 127.0.0.1:9000
pm = static
pm.max_children = 2
END
# shellcheck disable=SC2016
echo '<?php echo (int)$_SERVER["QUERY_STRING"] + 1;' >"$NETDIR/share/index.php"
cat >"$NETDIR/share/nginx.conf" <<'END'
user root;
daemon off;
pid /run/nginx.pid;
error_log stderr;
events { }
http {
	access_log off;
	include /etc/nginx/fastcgi_params;
	fastcgi_param SCRIPT_FILENAME /share/index.php;
	server {
		listen 8080;
		location /unix { fastcgi_pass unix:/run/php/fpm.sock; }
		location /tcp { fastcgi_pass 127.0.0.1:9000; }
	}
}
END
on n1 mkdir -p /run/php
on n1 ssi-run --detach --name php php-fpm8.4 -F -R -d opcache.jit_buffer_size=0 -y /share/fpm.conf
on n1 ssi-run --detach --name web nginx -e stderr -c /share/nginx.conf
listens 8080
wait_for "PHP-FPM" 60 on n1 sh -c 'ss -Hltn | grep -q 127.0.0.1:9000'
on n1 netctl migrate web n2
assert_eq "$(fetch 8080/unix) $(fetch 8080/tcp)" "1 1"
on n1 netctl migrate web n1
for name in tcp unix; do
	load $name sh /share/counts "http://$VIP:8080/$name"
done
round web
round php
on n1 netctl migrate web n2
round php
over
end web
end php QUIT

step "both sides of a pipeline migrate, also if the application holds the pipe as another descriptor"
cat >"$NETDIR/share/numbers" <<'END'
import itertools, os, time
for i in itertools.count(1):
    if os.path.exists("/share/enough"): break
    print(i, flush=True)
    time.sleep(0.005)
END
# shellcheck disable=SC2016
echo '$0 != NR { print "line " NR " is " $0; exit } END { if ($0 == NR) print "complete" }' >"$NETDIR/share/verify"
on n1 mkfifo /run/numbers
on n1 sh -c 'ssi-run --name a python3 /share/numbers | ssi-run --name b awk -f /share/verify' </dev/null >"$TMP/stdio" &
stdio=$!
on n1 awk -f /share/verify /run/numbers >"$TMP/named" &
named=$!
on n1 ssi-run --detach --name c sh -c 'exec python3 /share/numbers >/run/numbers'
wait_get n1 apps 'map(select(.state == "running")) | length' 3 30
wait_for "the named pipe is open" 30 on n1 sh -c '[ "$(pgrep -cf "^python3 /share/numbers")" = 2 ]'
for move in 'a n2' 'b n3' 'c n2' 'b n2' 'a n3' 'c n3' 'b n1'; do
	# shellcheck disable=SC2086
	on n1 netctl migrate $move
done
touch "$NETDIR/share/enough"
wait $stdio $named
assert_eq "$(cat "$TMP/stdio" "$TMP/named" | xargs)" "complete complete"
