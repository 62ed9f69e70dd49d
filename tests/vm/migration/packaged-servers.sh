#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# layer: dovecot-imapd squid
# Dovecot and Squid change their users themselves, and find the runtime files of their packaged units in place. Each is taken
# over, restarted and migrated, and must then serve a request.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/lib.sh"
export CLUSTER=$TEST_TOP/tests/vm/cluster NETDIR=$VMDIR
. "$TEST_TOP/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease

dovecot_configure()
{
	on "$1" tee /etc/dovecot/dovecot.conf >/dev/null <<-'END'
		dovecot_config_version = 2.4.0
		dovecot_storage_version = 2.4.0
		protocols = imap
		listen = *
		ssl = no
		auth_allow_cleartext = yes
		mail_driver = maildir
		mail_path = /srv/mail/%{user}
		mail_uid = mail
		mail_gid = mail
		first_valid_uid = 8
		passdb static {
		  password = test
		}
		userdb static {
		}
	END
	on "$1" install -d -o mail -g mail /srv/mail
}

dovecot_serves()
{
	on "$1" python3 -c 'import imaplib, sys
with imaplib.IMAP4(sys.argv[1], timeout=60) as imap:
    imap.login("user", "test")
    assert imap.select()[0] == "OK"' "$VIP"
	on "$1" doveadm who >/dev/null
}

squid_configure()
{
	printf '%s\n' 'http_port 3128' 'http_access deny all' 'visible_hostname proxy' 'dns_nameservers 127.0.0.1' 'pinger_enable off' \
		'shutdown_lifetime 0 seconds' 'cache_mem 1 MB' | on "$1" tee /etc/squid/squid.conf >/dev/null
}

squid_serves()
{
	on "$1" sh -ec 'rm /var/log/squid/access.log; squid -k rotate'
	wait_for "a new log" 60 on "$1" test -e /var/log/squid/access.log
	on "$1" python3 -c 'import http.client, sys
proxy = http.client.HTTPConnection(sys.argv[1], 3128, timeout=60)
proxy.request("GET", "http://127.0.0.1/")
assert proxy.getresponse().getheader("X-Squid-Error").startswith("ERR_ACCESS_DENIED")' "$VIP"
}

migrate_and_serve()
{
	on n1 netctl migrate "$1" "$2" | tee /dev/stderr | lacks 'note: /run'
	"$1_serves" "$2"
}

for node in n1 n2; do
	dovecot_configure $node
	squid_configure $node
	on $node systemctl restart dovecot squid
done
for server in ${SERVERS:-dovecot squid}; do
	step "$server: a migration after the takeover"
	on n1 netctl service add "$server" --unit "$server" --node n1 --no-data
	migrate_and_serve "$server" n2
	step "$server: a migration after a restart"
	on n1 netctl service restart "$server"
	migrate_and_serve "$server" n1
done
