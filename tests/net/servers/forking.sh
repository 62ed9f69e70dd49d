#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# Debian's forking servers migrate under checking clients, alternately with and without `verify`. Their children must be
# worker processes. MOVES sets the number of migrations, and SERVERS selects some. The servers run as root unless OWN_USERS
# is set.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/workers.sh"
: "${MOVES:=20}" "${SERVERS:=postgres apache nginx php gunicorn}"
[ -n "${OWN_USERS-}" ] || layer postgresql apache2-bin php8.4-fpm gunicorn
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease
tmpdir
share=$NETDIR/share
cp "$TEST_TOP/tests/net/support/clients/web_clients.py" "$share/"
seq 1000 >"$share/page"
www=www-data database=postgres unprivileged=()
if [ -z "${OWN_USERS-}" ]; then
	www=root database=root unprivileged=(env LD_PRELOAD=/share/user.so) # PostgreSQL and Apache refuse to run as root
	cc -shared -fPIC -nostdlib -o "$share/user.so" -xc - <<<'int getuid(void) { return 65534; } int geteuid(void) { return 65534; }'
else
	for node in n1 n2; do
		on $node systemctl stop postgresql@17-main php8.4-fpm # the packages start their own servers
	done
fi

# migrate_often APP WORKERS PROGRESS: a busy child can hold a lock or a closing connection, so most are enough.
migrate_often()
{
	local i done_before forked=0
	for ((i = 1; i <= MOVES; i++)); do
		migrate_alternating $i "$1" n$((i % 2 + 1)) 2>"$TMP/error" >"$TMP/result" || fail "$(cat "$TMP/error")"
		result '{frozen_ms, workers}'
		assert_eq "$(result .workers.why)" null
		forked=$((forked + $(result .workers.forked)))
		done_before=$($3)
		wait_for "progress" 60 exceeds "$3" $((done_before + 8))
	done
	assert [ $forked -ge $((MOVES * $2 * 3 / 4)) ]
}
exceeds() { [ "$($1)" -gt "$2" ]; }

stop()
{
	on n1 netctl signal "$1" KILL >/dev/null
	wait_get n1 apps length 0 30
}

# web APP CLIENT PORT WORKERS
replies() { on client cat /run/replies 2>/dev/null || echo 0; }
web()
{
	local clients
	wait_get n1 "ports :$3" length 1 60
	on client rm -f /run/over /run/replies
	on client python3 /share/web_clients.py "$2" $VIP "$3" &
	clients=$!
	wait_for "the first replies" 60 exceeds replies 16
	migrate_often "$1" "$4" replies
	on client touch /run/over
	wait $clients || fail "a client of $1 has complained"
	stop "$1"
}

server_states()
{
	local i
	workers_begin -- exec user
	client open user plain memory stack writer events signals attributes dontfork
	for ((i = 0; i < MOVES; i++)); do
		migrate
		assert_eq "$(result .workers.forked)" 11
		client check
	done
	workers_end
}

PG=/usr/lib/postgresql/17/bin
sql() { on client $PG/psql -X -h $VIP -U postgres -At -c "$1" postgres; }
postgres_is_up() { sql 'select 1' >/dev/null 2>&1; }
transactions() { sql 'select count(*) from pgbench_history'; }
server_postgres()
{
	local bench
	on n1 sh -ec 'cp -a /var/lib/postgresql/17/main /srv/pg; cd /srv/pg; echo "host all all all trust" >pg_hba.conf; touch pg_ident.conf postgresql.conf'
	[ -n "${OWN_USERS-}" ] || on n1 chown 65534 /srv/pg
	on n1 ssi-run --detach --name postgres --user $database --data /srv/pg -- "${unprivileged[@]}" $PG/postgres -D /srv/pg -h '*' -k '' -c shared_buffers=4MB
	wait_for "PostgreSQL" 60 postgres_is_up
	on client $PG/pgbench -h $VIP -U postgres -i -q -I dtGp postgres 2>/dev/null
	on client $PG/pgbench -h $VIP -U postgres -n -c 8 -R 10 -T 3600 postgres >"$TMP/bench" 2>&1 &
	bench=$!
	wait_for "transactions" 60 exceeds transactions 16
	migrate_often postgres 13 transactions
	on client pkill -ALRM -x pgbench # pgbench treats SIGALRM as the end of its run
	wait $bench || fail "pgbench: $(tail -n 5 "$TMP/bench")"
	assert_eq "$(transactions)" "$(sed -n 's/.*actually processed: //p' "$TMP/bench")" "the transactions in the database"
	assert_eq "$(sql 'select sum(abalance) - (select sum(delta) from pgbench_history) from pgbench_accounts')" 0
	stop postgres
}

server_apache()
{
	printf '%s\n' 'ServerName test' 'Listen 8080' 'User www-data' 'Group www-data' 'DocumentRoot /share' 'ErrorLog /dev/null' \
		'PidFile /run/apache.pid' 'DefaultRuntimeDir /run' 'LoadModule '{mpm_prefork,authz_core}'_module /usr/lib/apache2/modules/mod_@.so' \
		'StartServers 12' 'MaxSpareServers 20' 'MaxKeepAliveRequests 0' 'KeepAliveTimeout 600' |
		sed -E 's/(LoadModule (.*)_module .*)@/\1\2/' >"$share/apache.conf"
	on n1 ssi-run --detach --name apache "${unprivileged[@]}" apache2 -f /share/apache.conf -DFOREGROUND
	web apache static 8080 12
}

server_nginx()
{
	echo "user $www;" 'worker_processes 6; worker_rlimit_nofile 5000; daemon off; pid /run/web.pid; error_log /dev/null; events {}
		http { access_log off; keepalive_requests 1000000; keepalive_timeout 600; server { listen 8081; root /share; } }' >"$share/nginx.conf"
	on n1 ssi-run --detach --name nginx nginx -e /dev/null -c /share/nginx.conf
	web nginx static 8081 6
}

server_php()
{
	echo '<?php echo getmypid(), " ", sha1($_SERVER["QUERY_STRING"]);' >"$share/reply.php"
	printf '%s\n' '[global]' 'error_log = /dev/null' '[www]' "user = $www" 'listen = 9000' 'pm = static' 'pm.max_children = 10' >"$share/php.conf"
	on n1 ssi-run --detach --name php php-fpm8.4 -d opcache.jit_buffer_size=0 -R -F -y /share/php.conf
	web php fastcgi 9000 10
}

server_gunicorn()
{
	printf '%s\n' 'import itertools, os' 'counts = itertools.count()' 'def app(environment, respond):' '    respond("200 OK", [])' \
		'    return [b"%d %d" % (os.getpid(), next(counts))]' >"$share/counting.py"
	on n1 env -C / ssi-run --detach --name gunicorn --user $www gunicorn --chdir /share -w 6 -t 300 -b :8000 counting:app
	web gunicorn counting 8000 6
}

for server in $SERVERS; do
	step "$server"
	"server_$server"
done
