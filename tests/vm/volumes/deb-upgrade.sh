#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# The previous release's own deb is upgraded node by node, while clients use a unit, a service with a shadow and one on a volume.
# A job keeps running, and an earlier checkpoint is restored afterwards.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
need_release released
packages netssi
made_in=build make_packages -C "$TEST_O/released" ALL= deb
cp "${DEBS[0]}" "$VMDIR/share/new.deb"
cp "$TEST_O"/released/build/deb/netssi_*.deb "$VMDIR/share/old.deb"
cp "$TEST_O/bin/count-client" "$VMDIR/share"
on client install /share/count-client /usr/local/bin
install_deb() { on "$1" dpkg --install --force-unsafe-io "/share/$2.deb"; }
at_port() { on client redis-cli -h $VIP -p "$@"; }
processes() { get n1 apps 'map("\(.app) \(.node) \(.pid)") | sort | join(",")'; }
await_shadow() { wait_for "a usable shadow" 60 slowly same_value n1 'apps cache' '.[0].shadow.state' usable; }

for node in n1 n2 n3; do
	on $node sh -ec 'systemctl disable --now netd; rm -rf /usr/local/bin/* /usr/local/sbin/* /usr/local/libexec /usr/local/lib/systemd
		rm -f /usr/sbin/policy-rc.d; printf "%s\n" "[Service]" "ExecStart=redis-server --protected-mode no --dir /tmp" >/etc/systemd/system/counter.service'
	install_deb $node old
done
volumes_up 20000
old_version=$(get n1 status '.[0].version')

step "the previous release starts everything"
on n1 netctl volume create db --size 32M --nodes n1,n2
add_sqlite db
on n2 netctl service add counter --unit counter --no-data --node n2
on n1 netctl service add cache --node n3 --shadow 20s -- redis-server --port 6380 --protected-mode no --save ''
on n1 ssi-run --job --detach --name job --nodes n1,n2 sleep 1d
on n1 ssi-run --detach --name saved redis-server --port 6381 --protected-mode no --save ''
for port in 6380 6381; do wait_for "port $port" 20 at_port $port SET key kept; done
on n1 netctl checkpoint saved /var/lib/saved
await_shadow
client_begin db sqlite 7100
count_begin -c 5 -i 500 -s 60000
before=$(processes)

for node in n3 n1 n2; do
	step "$node gets the new package"
	install_deb $node new
	all_up $node
	assert [ "$(get $node status '.[0].version')" != "$old_version" ]
	client_undisturbed db
done
assert_eq "$(processes)" "$before" "the processes"

step "the applications migrate, the checkpoint is restored, and the shadow takes over"
wait_healthy db
on n1 netctl migrate db n2
on n1 netctl migrate counter n1
on n1 netctl migrate job "$(get n1 'apps job' '(["n1", "n2"] - [.[0].node])[0]')"
client_undisturbed db
clients_end
count_end
on n1 netctl restore /var/lib/saved
assert_eq "$(at_port 6381 GET key)" kept
await_shadow
cluster kill n3
wait_for "the takeover" 60 on client timeout 10 redis-cli -h $VIP -p 6380 PING
assert_eq "$(at_port 6380 GET key)" kept
