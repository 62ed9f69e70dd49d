#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# Debian's units of the servers in docs/reference/tested-applications.md run on both nodes, as after an installation. Each
# is taken over, restarted and migrated, and must then serve a request. SERVERS selects some of them.
# tests/vm/migration/packaged-servers.sh has Dovecot and Squid.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
layer apache2 beanstalkd bind9 caddy dnsmasq haproxy ldap-utils lighttpd mariadb-server memcached mosquitto nats-server openssh-server \
	php8.4-fpm postgresql prometheus prosody rabbitmq-server samba slapd smbclient stunnel4 unbound valkey-server varnish
: "${SERVERS:=apache2 beanstalkd caddy dnsmasq etcd haproxy iperf3 lighttpd mariadb memcached mosquitto named nats-server nginx php8.4-fpm
	postgresql@17-main prometheus prosody rabbitmq-server redis-server rsync slapd smbd ssh stunnel@test unbound valkey-server varnish}"

# lines PATH LINE...
lines() { printf '%s\n' "${@:2}" | add_file "$1"; }
lines /usr/lib/systemd/system/mariadb.service.d/test.conf '[Service]' TasksMax=infinity # the nodes lack the controller
lines /etc/bind/named.conf.options "options { directory \"/var/cache/bind\"; listen-on { $VIP; }; listen-on-v6 { none; };" \
	'recursion no; dnssec-validation no; version "served"; };'
lines /etc/default/beanstalkd BEANSTALKD_LISTEN_ADDR=0.0.0.0 BEANSTALKD_LISTEN_PORT=8000
lines /etc/default/etcd ETCD_NAME=etcd ETCD_{LISTEN,ADVERTISE}_CLIENT_URLS=http://0.0.0.0:8000
lines /etc/dnsmasq.conf no-resolv "listen-address=$VIP"
lines /etc/haproxy/haproxy.cfg global 'stats socket /run/haproxy/admin.sock' 'user haproxy' 'frontend f' 'mode http' 'bind :80' \
	'http-request return status 200'
lines /etc/memcached.conf '-u memcache' '-p 8000' '-P /var/run/memcached/memcached.pid'
lines /etc/mosquitto/conf.d/test.conf 'listener 8000' 'allow_anonymous true'
lines /etc/mysql/mariadb.conf.d/99-test.cnf '[mariadbd]' 'bind-address = 0.0.0.0' skip-grant-tables skip-name-resolve
lines /etc/nats-server.conf 'port: 8000'
lines /etc/php/8.4/fpm/conf.d/99-test.ini opcache.jit_buffer_size=0
lines /etc/php/8.4/fpm/pool.d/z.conf '[www]' 'listen = 8000' 'ping.path = /p'
lines /etc/postgresql/17/main/conf.d/test.conf "listen_addresses = '*'"
lines /etc/postgresql/17/main/pg_hba.conf 'local all all trust' 'host all all all trust'
lines /etc/prometheus/prometheus.yml 'global: {}'
lines /etc/rabbitmq/rabbitmq-env.conf NODENAME=rabbit@localhost
lines /etc/rsyncd.conf 'reverse lookup = no' '[etc]' 'path = /etc'
lines /etc/samba/smb.conf '[global]' 'netbios name = files' 'map to guest = bad user' '[etc]' 'path = /etc' 'guest ok = yes'
lines /etc/stunnel/test.conf 'foreground = yes' '[cat]' 'accept = 8000' 'exec = /bin/cat' 'cert = /etc/ssl/certs/ssl-cert-snakeoil.pem' \
	'key = /etc/ssl/private/ssl-cert-snakeoil.key'
lines /etc/unbound/unbound.conf server: 'interface: 0.0.0.0' 'access-control: 10.0.0.0/8 allow' 'version: served'
lines /etc/varnish/default.vcl 'vcl 4.1;' 'backend default none;' 'sub vcl_recv { return (synth(200)); }'
for name in redis valkey; do
	lines /etc/$name/$name.conf 'port 8000' 'protected-mode no' "dir /var/lib/$name" "pidfile /run/$name/$name-server.pid"
done
declare -A DATA=([etcd]=/var/lib/etcd [prometheus]=/var/lib/prometheus [prosody]=/var/lib/prosody [rabbitmq-server]=/var/lib/rabbitmq
	[slapd]=/var/lib/ldap [smbd]='/var/lib/samba /var/cache/samba /run/samba' [varnish]=/var/lib/varnish)
systemd_cluster 2

# answers PORT REQUEST REGEX: the request is a format of printf, and the regex matches the printable part of the reply.
answers() { on client sh -c 'printf "$1" | socat -t 1 - "$0,shut-none" | tr -c "[:print:]" .' "${TRANSPORT:-TCP}:$VIP:$1" "$2" | has -E "$3"; }
fetches() { on client curl -fsS -m 10 -o /dev/null "${@:2}" "http://$VIP:$1"; }

serves()
{
	case $1 in
	beanstalkd) answers 8000 'put 0 0 9 1\r\nx\r\n' INSERTED ;;
	dnsmasq | named | unbound) answers 53 '\0\36id\1\0\0\1\0\0\0\0\0\0\7version\4bind\0\0\20\0\3' 'served|dnsmasq' ;;
	etcd) fetches 8000/v3/kv/put -d '{"key": "eA==", "value": "eA=="}' ;;
	iperf3) on client iperf3 -c "$VIP" -n 1M >/dev/null ;;
	mariadb) on client mariadb -h "$VIP" --skip-ssl -e 'create or replace table mysql.t (n int)' ;;
	memcached) answers 8000 'set key 0 0 1\r\nx\r\n' STORED ;;
	mosquitto) answers 8000 '\20\15\0\4MQTT\4\2\0\74\0\1c' '^ \.\.\.$' ;;
	nats-server) answers 8000 'PING\r\n' PONG ;;
	php*) answers 8000 '\1\1\0\1\0\10\0\0\0\1\0\0\0\0\0\0\1\4\0\1\0\65\0\0\13\2SCRIPT_NAME/p\17\2SCRIPT_FILENAME/p\16\3REQUEST_METHODGET\1\4\0\1\0\0\0\0\1\5\0\1\0\0\0\0' pong ;;
	postgresql*) on client psql -X -h "$VIP" -U postgres -c 'create temp table t (n int)' ;;
	prometheus) fetches '9090/api/v1/query?query=1' ;;
	prosody) answers 5222 '<s:stream to="localhost" version="1.0" xmlns="jabber:client" xmlns:s="http://etherx.jabber.org/streams">' features ;;
	rabbitmq-server) answers 5672 'AMQP\0\0\11\1' RabbitMQ ;;
	redis-server | valkey-server) answers 8000 'SAVE\r\n' '\+OK' ;;
	rsync) on client rsync -I "rsync://$VIP/etc/passwd" /tmp/ ;;
	slapd) on client ldapsearch -x -H "ldap://$VIP" -s base -b '' namingContexts | has '^namingContexts' ;;
	smbd) on client smbclient -N "//$VIP/etc" -c 'get passwd /tmp/passwd' ;;
	ssh) on client ssh -n -i /etc/ssh/ssh_host_ed25519_key -o BatchMode=yes -o StrictHostKeyChecking=no "$VIP" true ;;
	stunnel*) TRANSPORT=OPENSSL answers 8000,verify=0 served served ;;
	varnish) fetches 6081 ;;
	*) fetches 80 ;;
	esac
}

check_unit()
{
	local dir data=()
	for dir in ${DATA[$1]-}; do
		data+=(--data "$dir")
	done
	on n2 systemctl start "$1" &
	on n1 systemctl start "$1"
	wait $!
	on n1 netctl service add "${1%[@8]*}" --unit "$1" --node n1 "${data[@]}"
	on n1 netctl service restart "${1%[@8]*}"
	wait_for "$1 on n1" 4 serves "$1"
	on n1 netctl migrate "${1%[@8]*}" n2 2>&1 | tee "$TMP/result"
	lacks -P 'aborted|note: /run(?!/ssh-unix-local/)' <"$TMP/result" # that socket belongs to systemd
	serves "$1"
	assert_eq "$(get n1 services '.[0] | "\(.state) \(.restarts) \(.nodes[0])"')" 'running 0 n2'
}

# overlayfs cannot rename a directory of a lower layer, so the data directories are copied up.
for node in n1 n2; do
	on $node sh -c 'systemd-tmpfiles --create 2>/dev/null; echo "list_vips = yes" >>/etc/netssi/netd.conf; systemctl restart netd
		install -D /etc/ssh/ssh_host_ed25519_key.pub /root/.ssh/authorized_keys; chown -R postgres: /etc/postgresql
		for dir in /var/cache/samba /var/cache/bind $0; do cp -a $dir $dir.new && rm -r $dir && mv $dir.new $dir; done' \
		"$(echo /var/lib/{caddy,etcd,ldap,mosquitto,mysql,postgresql,prometheus,prosody,rabbitmq,redis,samba,unbound,valkey,varnish})"
	wait_get $node vips 'all(.state == "up")' true 20
done
failed=()
for unit in $SERVERS; do
	step "$unit"
	check_unit "$unit" &
	wait $! || failed+=("$unit")
	remove_service "${unit%[@8]*}" "$unit"
done
assert_eq "${failed[*]}" '' 'the units that failed'
