#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 7200
# layer: postgresql
# Turns Debian's PostgreSQL, Redis and nginx into services with one command each. Every node is then rebooted with a plain
# `reboot`, and no connection may break. Finally all nodes lose power, and no acknowledged write may be lost.
# shellcheck disable=SC2016
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
psql="/usr/lib/postgresql/17/bin/psql -X -h $VIP -U postgres -Atq -v ON_ERROR_STOP=1 postgres"
units='postgresql@17-main redis-server nginx'

power_on() { cluster start "$1" netssi.persistent; }
is_off() { cluster status | has "^$1 off"; }
# on_all FUNCTION: calls the function for all nodes in parallel.
on_all()
{
	local node pid pids=()
	for node in n1 n2 n3; do
		"$1" $node &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid"; done
}
power_off() { cluster kill "$1"; }
node_of() { get n1 services ".[] | select(.service == \"$1\").nodes[0]"; }
sql() { on client $psql -c "$1"; }
page() { on client curl -s --max-time 20 "http://$VIP/" | has 'Welcome to nginx'; }
all_running() { wait_get "$1" services 'map(.state) | join(" ")' 'running running running' 120; }
lines() { wc -l <"$TMP/$1"; }
exceeds() { [ "$(lines "$1")" -gt "$2" ]; }
# clients_continue FILE...: waits until each of these clients has received another reply.
clients_continue() { for file; do wait_for "the client that writes to $file" 60 exceeds "$file" $(($(lines "$file") + 1)); done; }

# As after an installation, the packaged units are enabled and running. The data directories are copied up, because overlayfs
# cannot rename a directory of a lower layer.
configure()
{
	on "$1" sh -ec 'systemctl stop postgresql@17-main
		for dir in /var/lib/postgresql/17/main /var/lib/redis; do cp -a $dir $dir.new; rm -r $dir; mv $dir.new $dir; done
		cd /etc/postgresql/17/main
		printf "%s\n" "listen_addresses = '\''*'\''" "shared_buffers = 16MB" "max_wal_size = 64MB" "min_wal_size = 32MB" >conf.d/test.conf
		echo "host all all 10.77.0.0/24 trust" >>pg_hba.conf
		printf "%s\n" "bind 0.0.0.0" "protected-mode no" "appendonly yes" "appendfsync always" >>/etc/redis/redis.conf
		echo "keepalive_requests 1000000; keepalive_timeout 1h;" >/etc/nginx/conf.d/test.conf
		mkdir -p /etc/systemd/system/redis-server.service.d
		printf "[Service]\nMemoryMax=100M\nCPUQuota=80%%\nTasksMax=50\n" >/etc/systemd/system/redis-server.service.d/limits.conf
		systemctl -q enable $0; systemctl start $0; sync' "$units"
}

# Checks the users, the OOM scores, the limits, and that no packaged unit runs.
check_processes()
{
	local node
	assert_eq "$(on "$(node_of db)" ps -o user= -C postgres | sort -u)" postgres
	assert_eq "$(on "$(node_of web)" ps -o user=,oomadj= -C nginx | sort -u | xargs)" 'root 0 www-data 0'
	assert_eq "$(on "$(node_of cache)" sh -c 'ps -o user= -C redis-server; cd /sys/fs/cgroup/ssi.slice/ssi-cache.scope
		cat memory.max cpu.max pids.max' | xargs)" "redis $((100 << 20)) 80000 100000 50"
	for node in n1 n2 n3; do
		assert_eq "$(on $node sh -c 'systemctl show -P MainPID $0' "$units" | sort -u | xargs)" 0 "the packaged units on $node"
	done
}

step "boot nodes that keep their files"
cluster_up
on_all power_off
on_all power_on
on_all configure
cluster_form
on n1 netctl set lease_ms 20000 # emulated guests are slow while another one boots
expose

step "one command for each service"
on n1 netctl service add db --unit postgresql@17-main
on n1 netctl service add cache --unit redis-server
on n1 netctl service add web --unit nginx --node n1
wait_for "the page" 20 page
sql 'create table acknowledged (n serial)'

step "start clients that keep one connection each"
touch "$TMP"/{rows,pages,increments}
echo 'insert into acknowledged default values returning n \watch 1' | on client $psql >"$TMP/rows" &
on client python3 -uc 'import socket, sys, time
server = socket.create_connection((sys.argv[1], 80))
replies = server.makefile("rb")
while True:
    server.sendall(b"HEAD / HTTP/1.1\r\nHost: vip\r\n\r\n")
    assert b" 200 " in replies.readline()
    while replies.readline().strip():
        pass
    print("ok")
    time.sleep(1)' $VIP >"$TMP/pages" &
on client sh -c 'cat >/usr/local/bin/count-client && chmod +x /usr/local/bin/count-client' <"$TEST_O/bin/count-client"
count_begin -i 1000
clients_continue rows pages count
check_processes

for node in n1 n2 n3; do
	step "reboot $node, which runs: $(get $node apps "map(select(.node == \"$node\").app) | join(\" \")")"
	on n1 netctl set verify "$([ $node = n2 ] && echo on || echo off)"
	on $node reboot || :
	wait_for "$node is off" 240 is_off $node
	clients_continue rows pages count
	power_on $node
	wait_get $node nodes 'all(.state == "up" and (.drained | not))' true 60
	wait_for "a healthy cluster" 60 on $node netctl status --check
	assert_eq "$(get $node services 'map(.restarts) | add')" 0 "restarts"
	check_processes
done
clients_continue rows pages count
count_end
on client pkill -x 'psql|python3'
wait

step "the restart that a package upgrade requests starts no second copy"
on "$(node_of cache)" deb-systemd-invoke restart redis-server.service
on "$(node_of db)" systemctl restart postgresql
wait_for "the restart of the instance" 60 on "$(node_of db)" systemctl -q is-active postgresql@17-main
all_running n1
check_processes

step "restart, reload and logs from each node"
workers() { on "$(node_of web)" pgrep -u www-data -x nginx; }
has_new_workers() { [ "$(workers)" != "$1" ]; }
loaded() { sql 'select pg_conf_load_time()'; }
was_loaded_after() { [ "$(loaded)" != "$1" ]; }
for node in n1 n2 n3; do
	for service in db cache web; do
		on $node netctl service restart $service
	done
	before=$(workers)
	on $node netctl service reload web
	wait_for "new workers" 20 has_new_workers "$before"
	before=$(loaded)
	on $node netctl service reload db
	wait_for "PostgreSQL reads its configuration" 20 was_loaded_after "$before"
	assert_fails 1 on $node netctl service reload cache # systemctl cannot reload Redis either
	assert page
	assert answers
	for service in db cache web; do
		assert_match "$(on $node netctl logs $service | sed -n 's/^ssi-run: \(started\|migrated\) .*/\1/p' | xargs)" \
			"^started( migrated)+( started){${node#n},$((${node#n} + 1))}\$" "the log of $service"
	done
done
on "$(node_of cache)" journalctl -t cache -o cat | has 'started on'

step "all nodes lose power while clients write"
: >"$TMP/rows"
echo 'insert into acknowledged default values returning n \watch 0.1' | on client $psql >"$TMP/rows" &
on client redis-cli -h $VIP -r -1 -i 0.1 incr acknowledged >"$TMP/increments" &
clients_continue rows increments
on_all power_off
on client pkill -KILL -x 'psql|redis-cli'
wait
on_all power_on
all_running n1
check_processes
assert page
assert_eq "$(grep -x '[0-9]\+' "$TMP/rows" | grep -cvxFf <(sql 'select n from acknowledged') || :)" 0 "lost rows"
assert [ "$(cli get acknowledged)" -ge "$(tail -n 1 "$TMP/increments")" ]
assert [ "$(cli get count)" -ge "$(sed -n 's/^summary .* last=\([0-9]*\) .*/\1/p' "$TMP/count")" ]

step "the memory limit is enforced after a migration"
on n1 netctl migrate cache n$(($(node_of cache | tr -d n) % 3 + 1))
on client redis-cli -h $VIP eval 'return #string.rep("x", 2e8)' 0 || :
wait_get n1 'service show cache' '.[0].instances[0].last_exit.text | test("OOM|memory")' true 60
