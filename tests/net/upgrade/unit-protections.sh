#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 200
# A unit whose protections the previous release has omitted keeps starting, and never loses the filter that it then gets.
. "${TEST_TOP:?}/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release released
systemd_cluster 2
write_unit store 'ExecStart=/usr/bin/redis-server --protected-mode no --save ""' IPAddressDeny=any IPAddressAllow=localhost \
	SocketBindDeny=udp
on n1 netctl service add store --unit store --no-data --node n1
answers_on() { [ "$(on "$1" timeout 1 redis-cli -h "$2" PING 2>&1)" = PONG ]; }
upgrade_unit()
{
	install_release "$1"
	on "$1" systemctl restart netd
	wait_get "$1" vips 'all(.state == "up")' true 30
}
wait_for "the client" 20 answers_on client $VIP

step "the next start applies the filter, and needs no option for the other protection"
upgrade_unit n1
on n1 netctl service restart store
wait_for "the server" 20 answers_on n1 127.0.0.1
assert_fails 1 answers_on client $VIP

step "only an upgraded node can be its target"
assert_command 1 "n2 would not apply the unit's address and device filters" n1 netctl migrate store n2
upgrade_unit n2
wait_for "the migration" 20 on n1 netctl migrate store n2
wait_for "the server" 20 answers_on n2 127.0.0.1
assert_fails 1 answers_on client $VIP
