#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# A volume of the previous release keeps every commit while its nodes are upgraded one at a time.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
need_release released

# install_programs NODE ARCHIVE: keeps the kernel modules.
install_programs() { on "$1" sh -c 'tar -xf /share/$0.tar -C /usr/local --unlink-first; systemctl daemon-reload; systemctl restart netd' "$2"; }
pack_programs() { (cd "$1/usr/local" && find bin sbin libexec lib/systemd ! -type d | tar -cf "$VMDIR/share/$2.tar" -T -); }

pack_programs "$TEST_O/released/build/stage" old
pack_programs "$TEST_O/stage" new

for node in n1 n2 n3; do install_programs $node old; done
volumes_up 10000
on n1 netctl volume create db --size 32M --nodes n1,n2
add_sqlite db
client_begin db sqlite 7100 20

step "an upgraded mirror is verified, and takes the volume by migration"
install_programs n2 new
ASK=n2
all_up n2
wait_healthy db
on n2 netctl volume verify db
for node in n2 n1; do
	on n2 netctl migrate db $node
	wait_healthy db
done
client_undisturbed db

step "an owner of the previous release gets a new mirror for a damaged one"
on n2 truncate -s 0 "$(image db)"
wait_for "the new mirror" 20 slowly logged n1 'volume db: the new mirror is on n2'
wait_healthy db
client_undisturbed db

step "after the upgrade, the volume fails over"
install_programs n1 new
install_programs n3 new
all_up n3
client_undisturbed db
roles
cluster kill n1
wait_volume db .owner n2
client_continues db
power_on n1
clients_end
verify_copies db
