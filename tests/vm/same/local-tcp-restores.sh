#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# An application's own loopback connections use the TCP bypass after every kind of restore. A kernel that is newer than
# the tested ones gets neither the bypass nor ssi_core's migration of connections, unless netd.conf permits them.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
tmpdir
cluster_up
on n3 sh -c 'echo "connections = criu" >>/etc/netssi/netd.conf; systemctl restart netd'
LEASE_MS=20000 cluster_vip
same_share
install "$TEST_TOP/tests/net/support/clients/own_connections.py" "$share/"
program=(python3 -S /share/own_connections.py)

# bypassed NODE: the counter rises, and no socket is excluded. The program would exit if it had lost a connection.
bypassed()
{
	local excluded
	goes "$1"
	excluded=$(calls "$1" socket)
	goes "$1"
	assert_eq "$(calls "$1" socket)" "$excluded" "calls that a socket's options kept from the bypass"
}
# migrate APP NODE FILTER RESULT
migrate()
{
	on n1 netctl migrate "$1" "$2" -j >"$TMP/result"
	assert_eq "$(jq -r ".[0] | $3" "$TMP/result")" "$4" "$(cat "$TMP/result")"
}
stop() { on n1 netctl signal "$1" KILL; wait_for "the end of $1" 30 app_is_gone "$1"; }
check() { on "$1" sh -c 'netctl check --no-bpf -j || :' | jq -r '.[] | select(.what == "tcp").text'; }

step "a migration with ssi_core, and one with CRIU"
on n1 ssi-run --detach --name own "${program[@]}"
bypassed n1
migrate own n2 .connections_by ssi_core
bypassed n2
migrate own n3 .connections_by criu
bypassed n3

step "a checkpoint"
on n3 netctl checkpoint own /var/tmp/own --keep-connections 5m
wait_for "the end of the program" 30 app_is_gone own
on n3 netctl restore /var/tmp/own
bypassed n3
stop own

step "a migration with workers"
on n1 ssi-run --detach --name family "${program[@]}" 6
bypassed n1
migrate family n2 .workers.forked 6
bypassed n2
stop family

step "an untested kernel"
on n1 ssi-run --detach --name own "${program[@]}"
bypassed n1
on n2 sh -ec 'echo 99.0.0 >/run/release; mount --bind /run/release /proc/sys/kernel/osrelease'
before=$(calls n2)
migrate own n2 .connections_by criu
rounds() { on n2 netctl logs own | tail -n 1; }
continues() { [ "$(rounds)" -gt "$1" ]; }
wait_for "more rounds" 30 continues $(($(rounds) + 10))
assert_eq "$(calls n2)" "$before" "calls that used the bypass"
check n2 | has 'newer than the tested .* are off'
migrate own n1 '.connections_why | test("newer than the tested")' true
bypassed n1

step "the operator permits that kernel"
on n2 sh -c 'echo "untested_kernel = yes" >>/etc/netssi/netd.conf'
restart_netd n2
migrate own n2 .connections_by ssi_core
bypassed n2
stop own
on n2 umount /proc/sys/kernel/osrelease

step "a takeover from a shadow"
on n1 netctl service add own --node n1 --nodes n1,n2 --shadow 5s -- "${program[@]}"
wait_get n3 "apps own" '.[0].shadow.state' usable 90
cluster kill n1
wait_get n3 "apps own" '.[0] | "\(.state) \(.node)"' 'running n2' 90
on n3 netctl history | has 'own.*shadow on n2'
bypassed n2
