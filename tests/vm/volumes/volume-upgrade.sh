#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# Volumes that releases 0.3 and 0.4 have stored open whole, and one of the previous release keeps every commit while its
# nodes are upgraded one at a time.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
need_release release-0.3
need_release release-0.4
need_release released

# install_programs NODE ARCHIVE: keeps the kernel modules.
install_programs() { on "$1" sh -c 'tar -xf /share/$0.tar -C /usr/local --unlink-first; systemctl daemon-reload; systemctl restart netd' "$2"; }
one_by_one()
{
	local node
	for node in n1 n2 n3; do
		install_programs $node "$1"
		all_up $node
	done
}
pack_programs() { (cd "$1/usr/local" && find bin sbin libexec lib/systemd ! -type d | tar -cf "$VMDIR/share/$2.tar" -T -); }

pack_programs "$TEST_O/release-0.3/build/stage" 0.3
pack_programs "$TEST_O/release-0.4/build/stage" 0.4
pack_programs "$TEST_O/released/build/stage" old
pack_programs "$TEST_O/stage" new
is_verified() { wait_volume "$1" '.verification | "\(.results > 0) \(.repaired_bytes)"' 'true 0'; }

for node in n1 n2 n3; do install_programs $node 0.3; done
volumes_up 10000
on n1 netctl --version | has ' 0\.3'
on n1 netctl volume create idle --size 16M --nodes n2,n3
on n2 ssi-run --volume idle:/srv/idle sh -c 'echo kept >/srv/idle/file'

step "a volume of release 0.3 is verified and opens after an upgrade that skips a release"
on n1 netctl set lease_ms 60000 # the nodes refuse each other until two are upgraded
for node in n1 n2 n3; do install_programs $node new; done
all_up n1
is_verified idle
wait_volume idle '.copies | all(.synchronous)' true
assert_eq "$(on n3 ssi-run --volume idle:/srv/idle cat /srv/idle/file)" kept

step "release 0.4 and the previous release create volumes"
one_by_one old
one_by_one 0.4
on n1 netctl --version | has ' 0\.4'
on n1 netctl volume create stored --size 16M --nodes n2,n3
on n2 ssi-run --volume stored:/srv/stored sh -c 'echo kept >/srv/stored/file'
wait_healthy stored
one_by_one old
on n1 netctl set lease_ms 10000
on n1 netctl --version | has ' 0\.5'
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
assert_eq "$(on n3 ssi-run --volume idle:/srv/idle cat /srv/idle/file)" kept
assert_eq "$(on n3 ssi-run --volume stored:/srv/stored cat /srv/stored/file)" kept
