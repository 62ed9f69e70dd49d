#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# Verifies an application that uses PostgreSQL and Redis on localhost, over TCP and UNIX sockets, and
# reconnects frequently. First the databases are host services of n1 and only the application migrates; n2
# runs a decoy Redis at the same addresses. Then all three are applications and each migrates. Every request
# increments a counter, which reveals lost, duplicated or misdirected requests. Set MOVES=3 for a shorter
# run.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer postgresql python3-psycopg2
: "${MOVES:=9}"
cluster_up
cluster_vip
tmpdir
bin=/usr/lib/postgresql/17/bin

# `shop`: run one thread per database and transport until /share/over exists.
cat >"$NETDIR/share/shop" <<'END'
import os, socket, sys, threading, time
import psycopg2
REDIS = {"unix": (socket.AF_UNIX, "/run/redis/redis.sock"), "tcp": (socket.AF_INET, ("127.0.0.1", 6379))}
PG = {"unix": "/run/postgresql", "tcp": "localhost"}

def redis(way):
    family, at = REDIS[way]
    s = socket.socket(family); s.settimeout(60); s.connect(at)
    f = s.makefile("rb")
    def ask():
        s.sendall(b"INCR %s\r\n" % way.encode())
        return int(f.readline()[1:])
    return ask, lambda: (f.close(), s.close())

def pg(way):
    c = psycopg2.connect(host=PG[way], user="postgres", dbname="postgres")
    c.autocommit = True
    cursor = c.cursor()
    def ask():
        cursor.execute("insert into counts values (%s, 1) on conflict (way) do update set n = counts.n + 1 returning n", (way,))
        return cursor.fetchone()[0]
    return ask, c.close

done, longest = [0] * 4, [0] * 4
def run(i, begin, way):
    try:
        while not os.path.exists("/share/over"):
            since = time.monotonic()
            if done[i] % 10 == 0:
                if done[i]: close()
                ask, close = begin(way)
            n = ask()
            assert n == done[i] + 1, "%d is answered by %d" % (done[i] + 1, n)
            done[i] += 1
            longest[i] = max(longest[i], time.monotonic() - since)
            if i == 0:
                with open("/share/new", "w") as f: f.write(str(min(done)))
                os.rename("/share/new", "/share/done")
            time.sleep(0.002)
    except BaseException as e:
        print("%s by %s, after %d answers: %r" % (begin.__name__, way, done[i], e), flush=True)
        os._exit(1)
threads = [threading.Thread(target=run, args=(i, begin, way)) for i, (begin, way) in
           enumerate([(redis, "unix"), (redis, "tcp"), (pg, "unix"), (pg, "tcp")])]
for t in threads: t.start()
for t in threads: t.join()
print("answers: %s, the longest took %d ms" % (done, 1000 * max(longest)), flush=True)
END

REDIS=(redis-server --bind 127.0.0.1 --unixsocket /run/redis/redis.sock --unixsocketperm 770 --save '' --daemonize no)
PG=("$bin/postgres" -D /srv/db -c listen_addresses=localhost -c unix_socket_directories=/run/postgresql -c shared_buffers=16MB)
sql() { on n1 "$bin/psql" -X -h /run/postgresql -U postgres -At -c "$1" postgres; }
answers() { sql 'select 1' >/dev/null 2>&1 && [ "$(on n1 redis-cli -s /run/redis/redis.sock PING 2>/dev/null)" = PONG ]; }
done_so_far() { cat "$NETDIR/share/done" 2>/dev/null || echo 0; }
shop() # start the application
{
	wait_for "both databases" 20 answers
	sql 'create table counts (way text primary key, n bigint)'
	rm -f "$NETDIR"/share/{done,over}
	on n1 ssi-run --detach --name shop python3 /share/shop
	check_progress
}
check_progress()
{
	local until=$(($(done_so_far) + 20))
	more() { [ "$(done_so_far)" -ge $until ] || [ "$(get n1 apps 'map(select(.app == "shop")) | length')" = 0 ]; }
	wait_for "the application makes progress" 60 more
	[ "$(done_so_far)" -ge $until ] || shop_log
}
shop_log()
{
	local node
	for node in n1 n2 n3; do on $node cat /run/netssi/log/shop.log 2>/dev/null || :; done >"$TMP/shop"
	fail "$(cat "$TMP/shop")"
}
shop_over() # NODE: the application's current node
{
	touch "$NETDIR/share/over"
	wait_get n1 apps 'map(select(.app == "shop")) | length' 0 60
	on "$1" cat /run/netssi/log/shop.log | tee "$TMP/shop"
	grep -q '^answers: ' "$TMP/shop" || fail "the application failed"
}
move() # APP NODE
{
	moves=$((${moves:-0} + 1))
	(migrate_alternating $moves "$1" "$2") 2>"$TMP/err" >"$TMP/move" || fail "$1 to $2: $(cat "$TMP/err")"
	jq -r '.[0] | "'"$1"' -> \(.node): frozen for \(.frozen_ms | floor) ms"' "$TMP/move"
	check_progress
}

for node in n1 n2; do
	on $node install -d -o redis -g redis /run/redis
done
on n1 install -d -o postgres -g postgres -m 2775 /run/postgresql /srv/db
on n1 setpriv --reuid postgres --regid postgres --clear-groups "$bin/initdb" -D /srv/db -A trust >/dev/null

step "the databases are host services on the home node"
on n1 "${REDIS[@]}" >/dev/null &
redis=$!
on n2 "${REDIS[@]}" >/dev/null &
on n1 setpriv --reuid postgres --regid postgres --clear-groups "${PG[@]}" 2>"$TMP/pg" &
pg=$!
shop
at=1
for ((i = 1; i <= MOVES; i++)); do
	at=$((at % 3 + 1))
	move shop n$at
done
shop_over n$at

step "the databases are applications, too"
sql 'drop table counts'
on n1 pkill -INT -x postgres
on n1 pkill -x redis-server
on n2 pkill -x redis-server
wait $redis $pg || :
on n1 ssi-run --detach --name cache "${REDIS[@]}"
# PostgreSQL refuses to run as root, so a library fakes the UID.
gcc -shared -fPIC -o "$NETDIR/share/user.so" -xc - <<<'unsigned int getuid(void) { return 1000; } unsigned int geteuid(void) { return 1000; }'
on n1 chown 1000 /srv/db
on n1 ssi-run --detach --name db --data /srv/db env LD_PRELOAD=/share/user.so "${PG[@]}" ||
	fail "$(on n1 cat /run/netssi/log/db.log)"
shop
for ((i = 1; i <= MOVES; i++)); do
	move db n$((i % 3 + 1))
	move cache n$((i * 2 % 3 + 1))
	move shop n$(((i + 1) % 3 + 1))
done
shop_over n$(((MOVES + 1) % 3 + 1))
