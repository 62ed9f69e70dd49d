#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# nodes: 2
# layer: postgresql sqlite3
# Runs the commands of the guide's sections on backups twice in a row, behind the firewall of the installation guide.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"

# commands_of SECTION: the sizes are reduced to fit the guests.
commands_of() { sed -n "/^## $1\$/,/^## /{s/--size [0-9]*G/--size 128M/;s/^    //p}" "$TEST_TOP/docs/how-to/volumes.md" | grep .; }
run_section() { on "$1" bash -exc "$(commands_of "$2")"; }
psql() { on n1 netctl enter db -- runuser -u postgres -- psql -XAtqc "$1"; }

for node in n1 n2; do
	on $node sh -ec 'systemctl stop postgresql@17-main; useradd -r -u 700 git
		echo "shared_buffers = 16MB" >/etc/postgresql/17/main/conf.d/test.conf'
	on $node sh -ec "nft add table inet filter; nft add chain inet filter input '{ type filter hook input priority 0; policy drop; }'
		nft add rule inet filter input iif lo accept; nft add rule inet filter input ct state established accept
		$(documented 'nft add rule inet filter input')"
done
NODES=2 volumes_up 20000
run_section n1 'Convert an existing database'
on n1 netctl volume create git --size 16M
on n1 netctl service add gitea --user git --volume git:/var/lib/gitea -- sh -c 'mkdir -p $0/data; exec sleep 1d' /var/lib/gitea
on n1 netctl enter gitea -- sqlite3 /var/lib/gitea/data/gitea.db 'create table t (n)'
psql 'create table t (n int)'

for round in 1 2; do
	step "backup and restore $round"
	psql "insert into t values ($round)"
	on n1 netctl enter gitea -- sqlite3 /var/lib/gitea/data/gitea.db "insert into t values ($round)"
	run_section n1 'Back up'
	psql 'delete from t'
	on n1 mkdir -p /backup/db/9999-interrupted/base
	run_section n1 Restore
	assert_eq "$(psql 'select count(*) from t')" $round
	assert_eq "$(on n1 sh -c 'sqlite3 "$(ls -t /backup/gitea/*.db | head -n 1)" "select count(*) from t"')" $round
done

step "the unit gets the data of the first volume back"
on n1 netctl service del db
run_section n1 'Return the data to a unit'
on n1 systemctl start postgresql@17-main
assert on n1 runuser -u postgres -- psql -Xc 'table t'
