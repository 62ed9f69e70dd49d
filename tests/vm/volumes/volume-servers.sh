#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# layer: dovecot-imapd postgresql
# parts
# SQLite in WAL mode, Debian's PostgreSQL and Dovecot migrate on volumes under their own users. The client keeps its connection.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
parts sqlite postgres dovecot

start_sqlite()
{
	on n1 netctl volume create sqlite --size 32M --nodes n1,n2
	add_sqlite sqlite
	client_begin sqlite sqlite 7100
}

start_postgres()
{
	local node data=/var/lib/postgresql/17/main
	for node in n1 n2 n3; do
		on $node sh -ec 'cd /etc/postgresql/17/main
			printf "%s\n" "listen_addresses = '\''*'\''" "shared_buffers = 16MB" >conf.d/test.conf
			echo "host all all 10.77.0.0/24 trust" >>pg_hba.conf'
	done
	on n1 netctl volume create postgres --size 128M --nodes n1,n2 --from $data
	on n1 netctl service add postgres --unit postgresql@17-main --volume postgres:$data 2>&1 | lacks 'service restarts'
	client_begin postgres postgres 5432
	assert_eq "$(on n1 ps -o user= -C postgres | sort -u)" postgres
}

start_dovecot()
{
	local node
	for node in n1 n2; do
		on $node tee /etc/dovecot/dovecot.conf >/dev/null <<-'END'
			dovecot_config_version = 2.4.0
			dovecot_storage_version = 2.4.0
			protocols = imap
			listen = *
			ssl = no
			auth_allow_cleartext = yes
			# The packaged instance has left its files in /run/dovecot on both nodes.
			base_dir = /run/mail
			state_dir = /srv/mail/state
			log_path = /srv/mail/log
			mail_driver = maildir
			mail_path = /srv/mail/boxes/%{user}
			mail_uid = mail
			mail_gid = mail
			first_valid_uid = 8
			passdb static {
			  password = test
			}
			userdb static {
			}
		END
	done
	on n1 install -d -o mail -g mail /srv/mail/boxes
	on n1 netctl volume create dovecot --size 32M --nodes n1,n2 --from /srv/mail
	on n1 netctl service add dovecot --volume dovecot:/srv/mail --replaces dovecot.service -- /usr/sbin/dovecot -F
	client_begin dovecot imap 143
	assert_eq "$(on n1 ps -o user= -C imap)" mail
}

for node in n1 n2 n3; do
	on $node systemctl stop postgresql@17-main dovecot
done
volumes_up 20000
for server in "${PARTS[@]}"; do
	"start_$server"
	for ((i = 1; i <= ${MIGRATIONS:-$(by_size 2 4 20)}; i++)); do
		step "$server: migration $i"
		on n1 netctl migrate "$server" n$((i % 2 + 1))
		client_undisturbed "$server"
	done
	if [ "$server" = postgres ]; then
		step "$server: migration to a node without a copy"
		on n1 netctl migrate "$server" n3
		client_undisturbed "$server"
		assert_eq "$(owner "$server")" n3
	fi
	[ "$server" != sqlite ] || assert_eq "$(sqlite 'pragma integrity_check')" ok
	clients_end
	verify_copies "$server"
done
