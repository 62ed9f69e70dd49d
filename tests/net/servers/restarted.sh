#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Debian's units run on both nodes, as after an installation. Each is taken over, restarted and migrated, and must then serve
# a request. The servers run as root, because the migration of other users' programs needs CAP_SYS_RESOURCE;
# tests/vm/migration/packaged-servers.sh has those that refuse to.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
layer caddy haproxy lighttpd memcached mosquitto nats-server unbound valkey-server
: "${UNITS:=caddy haproxy lighttpd memcached mosquitto nats-server nginx redis-server unbound valkey-server}"
for unit in $UNITS; do
	add_file "/usr/lib/systemd/system/$unit.service.d/test.conf" <<<$'[Service]\nUser=root\nGroup=root'
done
add_file /etc/caddy/Caddyfile <<<$':8000\nrespond served'
add_file /etc/haproxy/haproxy.cfg <<<$'global\nstats socket /run/haproxy/admin.sock\nfrontend f\nmode http\nbind :8000\nhttp-request return status 200'
add_file /etc/lighttpd/lighttpd.conf <<<$'server.port = 8000\nserver.document-root = "/etc"\nserver.pid-file = "/run/lighttpd.pid"'
add_file /etc/memcached.conf <<<$'-u root\n-p 8000\n-P /var/run/memcached/memcached.pid'
add_file /etc/mosquitto/mosquitto.conf <<<$'user root\nlistener 8000\nallow_anonymous true\npid_file /run/mosquitto/mosquitto.pid'
add_file /etc/nats-server.conf <<<'port: 8000'
add_file /etc/nginx/nginx.conf <<<'user root; pid /run/nginx.pid; events { } http { server { listen 8000; return 200; } }'
add_file /etc/unbound/unbound.conf <<<$'server:\nusername: ""\nchroot: ""\ninterface: 0.0.0.0@8000\naccess-control: 10.0.0.0/8 allow'
for name in redis valkey; do
	add_file /etc/$name/$name.conf <<<$'port 8000\nprotected-mode no\nsave ""\n'"pidfile /run/$name/$name-server.pid"
done
systemd_cluster 2

# answers REQUEST REGEX: the request is a format of printf, and the regex matches the printable part of the reply.
answers() { on client sh -c '{ printf "$1"; sleep 0.5; } | socat -t 1 - "TCP:$0:8000" | tr -c "[:print:]" .' "$VIP" "$1" | has -E "$2"; }

serves()
{
	case $1 in
	memcached) answers 'set key 0 0 1\r\nx\r\n' STORED ;;
	mosquitto) answers '\20\15\0\4MQTT\4\2\0\74\0\1c' '^ \.\.\.$' ;;
	nats-server) answers 'PING\r\n' PONG ;;
	redis-server | valkey-server) answers 'SET key x\r\n' '\+OK' ;;
	unbound) answers '\0\33id\1\0\0\1\0\0\0\0\0\0\11localhost\0\0\1\0\1' 'id.*localhost' ;;
	*) answers 'GET /passwd HTTP/1.0\r\n\r\n' '^HTTP/1\.[01] 200' ;;
	esac
}

for node in n1 n2; do
	on $node sh -c 'systemd-tmpfiles --create; chown -R root: /run/memcached /var/lib/caddy /var/l[io][bg]/redis /var/l[io][bg]/valkey; :' 2>/dev/null
done
for unit in $UNITS; do
	step "$unit"
	on n1 systemctl start "$unit"
	on n2 systemctl start "$unit"
	on n1 netctl service add server --unit "$unit" --node n1 --no-data
	on n1 netctl service restart server
	wait_for "$unit on n1" 10 serves "$unit"
	on n1 netctl migrate server n2 | tee /dev/stderr | lacks 'note: /run'
	serves "$unit"
	remove_service server "$unit"
done
