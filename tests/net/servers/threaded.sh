#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Verifies that more real servers, each with a different design, migrate repeatedly under load: Node.js
# (processes share a listener), HAProxy (constant outgoing connections, no log file), Varnish (a worker that
# exits on any anomaly), memcached (threads) and MariaDB (Linux AIO, an 8 TB reservation and a data directory). Clients
# keep their connections and check every reply. Set PROGRAMS="varnish mariadb" MOVES=3 for a shorter run.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer nodejs haproxy varnish memcached mariadb-server
: "${PROGRAMS:=node haproxy varnish memcached mariadb}" "${MARIADB_MOVES:=${MOVES:-20}}" "${MOVES:=9}"
. "$TEST_TOP/tests/net/support/programs.sh"
cluster_up
cluster_vip
tmpdir

# asks KIND PORT: on the client, send requests on four persistent connections until /run/over exists.
cat >"$NETDIR/share/asks" <<'X'
import os, socket, subprocess, sys, threading, time
kind, port, n, longest = sys.argv[1], int(sys.argv[2]), [0] * 4, [0] * 4

def connection():
    s = socket.create_connection(("10.77.0.100", port), 60)
    return s, s.makefile("rb")

def http(i):
    s, f = connection()
    def ask(k):
        s.sendall(b"GET /%d-%d HTTP/1.1\r\nHost: x\r\n\r\n" % (i, k))
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            line = f.readline()
            assert line, "the connection ended"
            head += line
        assert b" 200 " in head, head
        length = int(head.lower().split(b"content-length:")[1].split(b"\r\n")[0])
        assert f.read(length) == b"/%d-%d" % (i, k)
    return ask

def memcached(i):
    s, f = connection()
    def ask(k):
        value = b"%d " % k * 1000
        s.sendall(b"set %d 0 0 %d\r\n%s\r\nget %d\r\n" % (i, len(value), value, i))
        assert f.readline() == b"STORED\r\n" and f.readline().startswith(b"VALUE ")
        assert f.read(len(value) + 7) == value + b"\r\nEND\r\n"
    return ask

def mariadb(i):
    p = subprocess.Popen(["mariadb", "-h", "10.77.0.100", "-u", "test", "-nNB", "--skip-reconnect", "--skip-ssl", "test"],
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    def ask(k):
        if k == 0:
            p.stdin.write(b"create table t%d (n int primary key); create temporary table own (n int);" % i)
        p.stdin.write(b"insert into t%d values (%d); insert into own values (%d); "
                      b"select (select count(*) from t%d), (select count(*) from own);\n" % (i, k, k, i))
        p.stdin.flush()
        assert p.stdout.readline() == b"%d\t%d\n" % (k + 1, k + 1)
    return ask

def run(i):
    try:
        ask = globals()[kind](i)
        while not os.path.exists("/run/over"):
            since = time.monotonic()
            ask(n[i])
            n[i] += 1
            longest[i] = max(longest[i], time.monotonic() - since)
            time.sleep(0.002)
    except BaseException as e:
        print("connection %d, after %d answers: %r" % (i, n[i], e), file=sys.stderr, flush=True)
        os._exit(1)

threads = [threading.Thread(target=run, args=(i,)) for i in range(4)]
for t in threads:
    t.start()
while min(n) == 0:
    time.sleep(0.01)
open("/share/asking", "w")
for t in threads:
    t.join()
print("%s: %d answers, the longest took %d ms" % (kind, sum(n), 1000 * max(longest)), flush=True)
os._exit(0)
X

asks()
{
	rm -f "$NETDIR/share/asking"
	load "$1" python3 /share/asks "$2" "$3"
	wait_for "answers of $1" 20 test -e "$NETDIR/share/asking"
}

# The Node.js server is also the backend for HAProxy and Varnish.
cat >"$NETDIR/share/node.js" <<'X'
const cluster = require('cluster')
if (cluster.isPrimary)
	for (let i = 0; i < 2; i++)
		cluster.fork().on('exit', () => process.exit(1))
else
	require('http').createServer((q, r) => r.end(q.url)).listen(3000, '0.0.0.0')
X
on n1 ssi-run --detach node /share/node.js
wait_for "port 3000" 10 port_open 3000

node_moves()
{
	asks node http 3000
	round node
	over
}

haproxy_moves()
{
	cat >"$NETDIR/share/haproxy.cfg" <<-X
		defaults
			mode http
			timeout client 60s
			timeout server 60s
			timeout connect 20s
		listen web
			bind :8080
			http-reuse never
			option http-server-close
			server node $VIP:3000
	X
	on n1 ssi-run --detach haproxy -Ws -f /share/haproxy.cfg
	wait_for "port 8080" 10 port_open 8080
	asks haproxy http 8080
	round haproxy
	over
	end haproxy
}

varnish_moves()
{
	on n1 mkdir /srv/varnish
	on n1 ssi-run --detach --name varnish --data /srv/varnish varnishd -F -j none -n /srv/varnish -a :6081 -b $VIP:3000 -s malloc,64m
	wait_for "port 6081" 20 port_open 6081
	asks varnish http 6081
	round varnish
	over
	assert_fails 1 on n1 grep 'not responding' /run/netssi/log/varnish.log
	end varnish
}

memcached_moves()
{
	on n1 ssi-run --detach memcached -u root -l 0.0.0.0
	wait_for "port 11211" 10 port_open 11211
	asks memcached memcached 11211
	round memcached
	over
	end memcached
}

# InnoDB writes each changed page at once, so AIO requests are in flight at most freezes.
mariadb_starts()
{
	on n1 ssi-run --detach --name mariadb --data /mnt/disk/mysql mariadbd --no-defaults --user=root --datadir=/mnt/disk/mysql \
		--socket=/mnt/disk/mysql/socket --innodb-max-dirty-pages-pct=0 --innodb-log-file-size=16M
	wait_for "port 3306" 60 port_open 3306
}

mariadb_moves()
{
	local node written
	for node in n1 n2 n3; do
		on $node sh -ec 'mkdir /mnt/disk; truncate -s 400M /var/tmp/disk; mkfs.ext4 -q /var/tmp/disk; mount -o loop /var/tmp/disk /mnt/disk'
	done
	on n1 sh -c 'mkdir /mnt/disk/mysql && mariadb-install-db --user=root --datadir=/mnt/disk/mysql --innodb-log-file-size=16M >/dev/null'
	mariadb_starts
	on n1 sh -c 'grep -qF "/[aio]" /proc/$(pgrep -x mariadbd)/maps' || fail "MariaDB does not use Linux AIO"
	on n1 mariadb -S /mnt/disk/mysql/socket -e 'create user test; grant all on test.* to test'
	asks mariadb mariadb 3306
	is_tracked() { assert_eq "$(jq '.[0].data_compared_bytes < 1000000' "$TMP/move")" true "the files are tracked: $(cat "$TMP/move")"; }
	MOVES=$MARIADB_MOVES round mariadb is_tracked
	over
	end mariadb

	step "after a restart, the tables on disk are intact and have every row"
	written=$(awk '{ print $2 }' "$TMP/mariadb.out")
	mariadb_starts
	sql() { on client mariadb -h $VIP -u test -NB --skip-ssl test -e "$1"; }
	assert_eq "$(sql 'check table t0, t1, t2, t3 extended' | cut -f4 | xargs)" "OK OK OK OK"
	assert_eq "$(sql 'select count(*) from (select * from t0 union all select * from t1 union all select * from t2
		union all select * from t3) t')" "$written" "rows"
	end mariadb
}

for program in $PROGRAMS; do
	step "$program"
	"${program}_moves"
done
end node
