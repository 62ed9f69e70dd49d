#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 3600
# layer: mariadb-server nats-server
# memory: 1536
# parts
# Debian's Redis, MariaDB and NATS migrate there and back under their own users and sandboxes, with connected clients, and
# then go through a package upgrade on both nodes. The sandbox also holds on a volume, after a failover.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
parts redis mariadb nats volume

# upgrade NODE PACKAGE...: reinstall the packages from their installed files, which runs all scripts of an upgrade.
upgrade()
{
	on "$1" sh -ec 'rm -f /usr/sbin/policy-rc.d; cd /
		for package; do
			mkdir -p /var/tmp/$package/DEBIAN
			dpkg -s $package | sed "/^Status:/d; /^Config-Version:/d; /^Conffiles:/d; /^ \//d" >/var/tmp/$package/DEBIAN/control
			for file in /var/lib/dpkg/info/$package.*; do
				case $file in *.list | *.md5sums) ;; *) cp $file /var/tmp/$package/DEBIAN/${file##*.} ;; esac
			done
			dpkg -L $package | grep ^/ | while read -r path; do [ -d "$path" ] || [ ! -e "$path" ] || echo "${path#/}"; done |
				tar -c -T - | tar -x -C /var/tmp/$package
			dpkg-deb -Znone -b /var/tmp/$package /var/tmp/$package.deb
			rm -r /var/tmp/$package
		done
		DEBIAN_FRONTEND=noninteractive dpkg -i /var/tmp/*.deb; rm /var/tmp/*.deb' sh "${@:2}"
}
on_all() { for node in n1 n2 n3; do on $node sh -ec "$1"; done; }
describe() { on "$1" sh -c 'python3 /share/describe_process.py $(pgrep -ox $0)' "$program"; }
assert_same() { describe "$1" | diff "$TMP/systemd" - || fail "$program differs on $1"; }
has_replies() { [ "$(wc -l <"$TMP/replies")" -gt "$1" ]; }
client_continues() { wait_for "the client" 60 has_replies $(($(wc -l <"$TMP/replies") + 1)); }

# take_over UNIT PROGRAM OPTION...: the server runs on n1 first, to show what systemd gives it.
take_over()
{
	program=$2
	on n1 systemctl restart "$1"
	wait_for "$program" 20 on n1 pgrep -x "$program"
	describe n1 >"$TMP/systemd"
	[ -z "${before_takeover-}" ] || "$before_takeover"
	on n1 netctl service add server --unit "$1" "${@:3}" 2>&1 | tee "$TMP/said"
	lacks no-sandbox <"$TMP/said"
	assert_same n1
}

# exercise CLIENT-COMMAND PACKAGE...
exercise()
{
	local client pid
	: >"$TMP/replies"
	on client bash -c "$1" >"$TMP/replies" &
	client=$!
	for node in n2 n1; do
		client_continues
		on n1 netctl migrate server $node
		client_continues
		assert_same $node
	done
	pid=$(on n1 pgrep -ox "$program")
	step "an upgrade on the node that the service has left does not disturb it"
	upgrade n2 "${@:2}"
	client_continues
	on n2 sh -c '! pgrep -x $0' "$program"
	step "an upgrade on its own node restarts it"
	upgrade n1 "${@:2}"
	wait $client || :
	wait_get n1 services '.[0] | "\(.state) \(.restarts)"' 'running 0' 60
	assert [ "$(on n1 pgrep -ox "$program")" != "$pid" ]
	on n1 netctl migrate server n2
	assert_same n2
}

# Overlayfs cannot rename a directory of a lower layer.
copy_up() { echo "cp -a $1 $1.new; rm -r $1; mv $1.new $1"; }
configure_redis() { on_all "systemctl stop redis-server; $(copy_up /var/lib/redis)"'
	printf "%s\n" "bind 0.0.0.0" "protected-mode no" "appendonly yes" "appendfsync always" >>/etc/redis/redis.conf'; }

redis()
{
	configure_redis
	take_over redis-server redis-server
	cli set key value
	exercise "redis-cli -h $VIP -r -1 -i 0.5 incr count" redis-tools redis-server
	assert_eq "$(cli get key)" value
}

mariadb()
{
	local sql="mariadb -h $VIP -u test -nN --skip-ssl --skip-reconnect"
	on_all "systemctl stop mariadb; $(copy_up /var/lib/mysql)"'
		printf "%s\n" [mariadbd] bind-address=0.0.0.0 innodb_buffer_pool_size=16M innodb_log_file_size=8M skip-name-resolve \
			>/etc/mysql/mariadb.conf.d/90-test.cnf'
	take_over mariadb mariadbd
	on n1 mariadb -e 'create user test; grant all on *.* to test; create database d; create table d.t (n serial)'
	exercise "while echo 'insert into d.t values () returning n;'; do sleep 0.5; done | $sql" mariadb-server
	assert [ "$(on client $sql -e 'select max(n) from d.t')" -ge "$(tail -n 1 "$TMP/replies")" ]
}

nats()
{
	on_all 'systemctl stop nats-server; echo "port: 4222" >/etc/nats-server.conf'
	take_over nats-server nats-server --node n1 # no data directory ties it to a node
	exercise "exec 3<>/dev/tcp/$VIP/4222; while printf 'PING\r\n' >&3 && read -r line <&3; do echo \$line; sleep 0.5; done" nats-server
}

create_volume() { on n1 systemctl stop redis-server && on n1 netctl volume create db --size 32M --nodes n1,n2 --from /var/lib/redis; }

volume_part()
{
	configure_redis
	before_takeover=create_volume take_over redis-server redis-server --volume db:/var/lib/redis
	cli set key value
	wait_healthy db
	on n1 netctl migrate server n2
	assert_same n2
	wait_healthy db
	cluster kill n2
	wait_get n1 services '.[0] | "\(.state) \(.nodes[0])"' 'running n1' 60
	assert_same n1
	assert_eq "$(cli get key)" value
}

volumes_up 20000
install "$TEST_TOP/tests/net/support/state/describe_process.py" "$VMDIR/share/"
for part in "${PARTS[@]}"; do
	"${part/volume/volume_part}"
	on n1 netctl service del server
done
