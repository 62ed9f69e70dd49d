#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# nodes: 0
# Two Debian 12 guests with Linux 6.1, systemd and the bundle migrate Debian 12's Redis and PostgreSQL as services.
# Their clients stay connected, among them one on localhost and enough for the fast path.
# shellcheck disable=SC2016
[ -n "${SYSTEM-}" ] || exec "$TEST_TOP/tests/system" bookworm "$0"
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
psql="/usr/lib/postgresql/15/bin/psql -X -h $VIP -U postgres -Atq -v ON_ERROR_STOP=1 postgres"

exceeds() { [ "$(wc -l <"$TMP/$1")" -gt "$2" ]; }
clients_continue()
{
	for file in rows count local; do
		wait_for "the client that writes to $file" 30 exceeds $file $(($(wc -l <"$TMP/$file") + 1))
	done
}

layer postgresql
cluster up --nodes 2 --owner $$
at_exit '[ $rc = 0 ] || for n in n1 n2; do on $n sh -c "systemctl list-jobs; ps -eo pid,stat,wchan:30,args; journalctl -n 100"; done'
cp "$TEST_O/bin/count-client" "$VMDIR/share"
on client cp /share/count-client /usr/local/bin
assert_match "$(on n1 sh -c 'echo $(uname -r) $(cat /etc/debian_version)')" '^6\.1\..* 12\.'

step "netctl check passes, and names what Linux 6.1 lacks"
on n1 netctl check -j | jq -r '.[] | "\(.ok) \(.what): \(.text)"' | tee "$TMP/check"
assert has '^ok fastpath' "$TMP/check"
assert has '^warn ssi_core: the module needs Linux 6.12' "$TMP/check"
assert_eq "$(grep '^warn bpf:' "$TMP/check" | grep -o '[a-z_]* does not load' | cut -d' ' -f1 | sort | xargs)" "loopback_pending tcp_ecn unix_aliases worker_state"

step "one command for each service"
# The data directories are copied up, because overlayfs cannot rename a directory of a lower layer.
for node in n1 n2; do
	on $node sh -ec 'systemctl stop postgresql@15-main
		for dir in /var/lib/postgresql/15/main /var/lib/redis; do cp -a $dir $dir.new; rm -r $dir; mv $dir.new $dir; done
		cd /etc/postgresql/15/main
		printf "%s\n" "listen_addresses = '\''*'\''" "shared_buffers = 16MB" >conf.d/test.conf
		echo "host all all 10.77.0.0/24 trust" >>pg_hba.conf
		printf "%s\n" "bind 0.0.0.0" "protected-mode no" >>/etc/redis/redis.conf'
done
SLOW=2 cluster_vip 2
on n1 netctl service add db --unit postgresql@15-main --node n1
on n1 netctl service add cache --unit redis-server --node n1
on client $psql -c 'create table acknowledged (n serial)'

touch "$TMP"/{rows,local}
echo 'insert into acknowledged default values returning n \watch 1' | on client $psql >"$TMP/rows" &
on n1 /share/count-client -i 1000 -s 30000 -k local 127.0.0.1 >"$TMP/local" &
local_client=$!
count_begin -i 1000 -c 40 -s 30000
clients_continue

for node in n2 n1; do
	step "migrate both to $node"
	on n1 netctl migrate cache $node -j | tee -a /dev/stderr | jq -e '.[0].fast_sockets >= 32'
	on n1 netctl migrate db $node
	clients_continue
	assert_eq "$(on $node ps -o user= -C redis-server,postgres | sort -u | xargs)" 'postgres redis'
done
count_end
on n1 pkill -TERM -x count-client
assert wait $local_client
assert_eq "$(get n1 services 'map(.restarts) | add')" 0 restarts
assert_eq "$(on client $psql -c 'select count(*) = max(n) from acknowledged')" t "no row is missing"

step "the tc filters that replace tcx are removed"
on n2 tc filter show dev lo egress | has loopback_out
on n2 sh -ec 'netctl leave; systemctl stop netd; netd --cleanup'
assert_empty on n2 sh -c 'tc filter show dev lo egress; tc filter show dev eth0 ingress; tc filter show dev eth0 egress'
cluster check
