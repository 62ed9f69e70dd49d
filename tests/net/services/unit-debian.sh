#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# Starts Debian's servers under systemd, takes them over, and compares their processes. It then compares the result of a
# reload, and checks a crash and a stop. No unit may need an option or lose a protection.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
layer apache2 bind9 caddy haproxy lighttpd mariadb-server memcached mosquitto nats-server pdns-recursor php8.4-fpm postgresql \
	prometheus-node-exporter unbound valkey-server varnish
: "${UNITS:=apache2 caddy etcd haproxy lighttpd mariadb memcached mosquitto named nats-server nginx pdns-recursor php8.4-fpm
	postgresql@17-main prometheus-node-exporter redis-server unbound valkey-server varnish}"
add_file /usr/lib/systemd/system/mariadb.service.d/test.conf <<<$'[Service]\nTasksMax=infinity' # the nodes lack the controller
systemd_cluster 1

main_of_unit() { on n1 systemctl show -P MainPID "$1"; }
main_of_service() { on n1 sh -c 'init=$(pgrep -x ssi-init) && pgrep -o -P $init'; }
is_settled() { [ "$(on n1 describe-process "$("$@")" | tee "$TMP/now")" = "$(sleep 0.3 && on n1 describe-process "$("$@")")" ]; }
has_other_main() { local now && now=$(main_of_service) && [ "$now" != "$1" ] && same_value n1 services '.[0].state' running; }
status_of() { "$@" &>>"$TMP/log" && echo succeeds || echo fails; }

compare_unit()
{
	local unit=$1 reload before restarts=0
	step "$unit"
	on n1 systemctl start "$unit"
	[ "$unit" != varnish ] || wait_for "the cache process" 20 on n1 pgrep -x cache-main
	wait_for "$unit under systemd" 10 is_settled main_of_unit "$unit"
	cp "$TMP/now" "$TMP/systemd"
	reload=$(status_of on n1 systemctl reload "$unit")
	if [ "$unit" = prometheus-node-exporter ]; then # it exits on the signal of its ExecReload=
		wait_for "the exit" 5 eval '[ "$(main_of_unit $unit)" = 0 ]'
		restarts=1
	fi
	on n1 netctl service add server --unit "$unit" 2>"$TMP/err" || fail "$(cat "$TMP/err")"
	cat "$TMP/err"
	[ "$unit" != varnish ] || wait_for "the cache process" 20 on n1 pgrep -x cache-main
	wait_for "$unit under netssi" 10 is_settled main_of_service
	diff "$TMP/systemd" "$TMP/now" || fail "$unit: the processes differ"

	[ "$unit" != nginx ] || check_log_rotation
	assert_eq "$(status_of on n1 systemctl reload "$unit")" "$reload" "the reload of $unit"
	wait_get n1 services '.[0] | "\(.state) \(.restarts)"' "running $restarts"
	before=$(main_of_service)
	on n1 kill -KILL "$before"
	wait_for "$unit runs again" 20 has_other_main "$before"
	assert_eq "$(get n1 "service stop server" '.[0].killed')" null "the stop of $unit"
	remove_service server "$unit"
	on n1 netctl data forget server &>/dev/null || :
}

check_log_rotation()
{
	on n1 sh -c 'mv /var/log/nginx/access.log /var/log/nginx/access.log.1 && invoke-rc.d nginx rotate'
	wait_for "a new log file" 5 on n1 test -e /var/log/nginx/access.log
}

on n1 sh -c 'rm -f /usr/sbin/policy-rc.d; systemd-tmpfiles --create 2>/dev/null; :'
for unit in $UNITS; do
	compare_unit "$unit"
done
