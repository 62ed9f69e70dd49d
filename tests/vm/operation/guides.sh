#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# layer: mariadb-server postgresql
# memory: 1536
# parts
# Runs the README's example, and the commands of the guides for volumes and databases. A script takes the place of Gitea.
# volumes/volume-backup.sh, volumes/volume-failover.sh and nfs.sh run the other sections.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
parts readme volumes databases # before the helpers that need programs of the tree
. "$TEST_TOP/tests/net/support/guides.sh"

on_all() { for node in n1 n2 n3; do on $node sh -ec "$1"; done; }

readme()
{
	on n1 bash -exc "$(sed -n '/^netctl /{s/add redis/& --node n1/; p}' "$TEST_TOP/README.md")"
	service_is redis 'running n3'
}

volumes()
{
	local on_two_nodes='s/--size 128M/& --nodes n1,n2/'
	run_guide volumes 'Run a service on a volume' "$on_two_nodes"
	wait_healthy git
	run_guide volumes Migrate
	service_is gitea 'running n2'
	run_guide volumes 'Convert an existing database' "$on_two_nodes"
	wait_healthy db
	run_guide volumes 'Verify the copies'
	on n1 netctl service stop db
	run_guide volumes 'Reach the data without netssi' | has PG_VERSION
	run_guide volumes 'Grow, move and delete' 's/volume del db/& --yes/'
	on n1 netctl service del gitea
	on n1 netctl volume del git --yes
	for node in n1 n2; do
		on $node sh -ec 'truncate -s 160M /srv/device; mkdir /dev/vg0; ln -s $(losetup -f --show /srv/device) /dev/vg0/git'
	done
	run_guide volumes 'Block devices'
	wait_healthy git
}

databases()
{
	local heading
	for heading in 'Example: PostgreSQL 17' 'Example: MariaDB 11.8'; do
		run_guide migrate-a-database "$heading"
		on n1 netctl migrate db n2
		service_is db 'running n2'
		on n1 netctl service del db
	done
}

# Overlayfs cannot rename a directory of a lower layer.
on_all 'systemctl stop mariadb postgresql@17-main redis-server; useradd -r -u 700 git
	printf "#!/bin/sh\nexec sleep 1d\n" | install /dev/stdin /usr/local/bin/gitea
	echo "shared_buffers = 16MB" >/etc/postgresql/17/main/conf.d/test.conf
	printf "%s\n" [mariadbd] innodb_buffer_pool_size=16M innodb_log_file_size=8M >/etc/mysql/mariadb.conf.d/90-test.cnf
	for dir in /var/lib/mysql /var/lib/postgresql/17/main; do cp -a $dir $dir.new; rm -r $dir; mv $dir.new $dir; done'
volumes_up 20000
for part in "${PARTS[@]}"; do
	"$part"
done
