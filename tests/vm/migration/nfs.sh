#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# nodes: 2
# layer: nfs-kernel-server mariadb-server
# Runs tests/net/data/exclusive.sh on NFS 4.2, which the client's kernel serves, and then migrates MariaDB with its
# data there while a session writes.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/guides.sh"
cluster_up 2

for node in n1 n2; do
	on $node systemctl stop mariadb
done

step "start the NFS server"
on client sh -ec 'mkdir -p /export /var/lib/nfs/v4recovery; mount -t tmpfs export /export; modprobe nfsd; mount -t nfsd nfsd /proc/fs/nfsd
	exportfs -o rw,no_root_squash,no_subtree_check,fsid=0 10.77.0.0/24:/export
	rpc.mountd --no-nfs-version 3; rpc.nfsd --no-nfs-version 3 --grace-time 10 4'
for guest in n1 n2 client; do
	on $guest sh -c 'mkdir /nfs && mount -t nfs -o vers=4.2,lookupcache=positive 10.77.0.250:/ /nfs'
done

HOLDER=nobody SHARED=/nfs/exclusive CLUSTER=$CLUSTER NETDIR=$VMDIR "$TEST_TOP/tests/net/data/exclusive.sh"

step "MariaDB keeps its locks, its session and all rows"
expose
options="--innodb-log-file-size=8M --innodb-buffer-pool-size=16M --skip-ssl --skip-grant-tables"
on n1 install -d -o mysql -g mysql /nfs/mysql /nfs/mysql/test
run_guide migrate-a-database 'Keep the data on NFS' "s/--no-defaults/& $options/"
sql() { on client mariadb -h $VIP -nNB --skip-reconnect --skip-ssl test "$@"; }
wait_for "MariaDB listens" 60 on client nc -z $VIP 3306
sql -e 'create table t (n int primary key) engine InnoDB'
tmpdir
inserts() { local n; for ((n = 1; ; n++)); do [ ! -e "$TMP/stop" ] && [ -d "$TMP" ] || break; echo "insert into t values ($n); select $n;"; sleep 0.2; done; }
inserts | sql >"$TMP/acknowledged" &
session=$!
rows() { wc -l <"$TMP/acknowledged"; }
rows_exceed() { [ "$(rows)" -gt "$1" ]; }
wait_for "the first rows" 30 rows_exceed 5
for _ in 1 2; do
	on n1 netctl migrate db auto
	wait_for "more rows" 30 rows_exceed $(($(rows) + 5))
	assert_fails 1 on client flock -n /nfs/mysql/aria_log_control true
done
touch "$TMP/stop"
wait $session
on n1 netctl service restart db
wait_for "MariaDB listens again" 60 on client nc -z $VIP 3306
assert_eq "$(sql -e 'select count(*) from t')" "$(rows)" "rows after a restart"
