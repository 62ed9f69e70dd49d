#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# nodes: 2
# A volume keeps working when a node gets an untested DRBD driver, and every node warns of it.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
NODES=2
cluster_up 2
volumes_up 60000

# replace_driver COMMANDS: detaches the copies of n2, as a reboot does, and loads another module with COMMANDS.
replace_driver()
{
	on n2 sh -ec "systemctl stop netd; ssi-volume --cleanup; rmmod drbd; $1; systemctl start netd"
}
drivers() { get n1 status '.[0].untested_drbd | map("\(.node) \(.usable)") | join(",")'; }
drivers_are() { [ "$(drivers)" = "$1" ]; }
check() { on "$1" sh -c 'netctl check --no-bpf -j || :' | jq -r '.[] | select(.what == "volumes" and .ok == "warn").text'; }

on n1 netctl volume create db --size 16M --nodes n1,n2
wait_healthy db
assert drivers_are ''

step "the kernel's module is changed to report another version"
on n2 python3 -Sc 'import lzma, sys
module = lzma.open(sys.argv[1]).read().removesuffix(b"~Module signature appended~\n")
open("/run/drbd.ko", "wb").write(module.replace(b"version: 8.4.11", b"version: 9.3.99"))' "$(on n2 modinfo -n drbd)"
replace_driver 'insmod /run/drbd.ko'
wait_for "the warning" 60 slowly drivers_are 'n2 true'
wait_for "the mirror" 90 slowly on n2 grep -q 'cs:Connected .* ds:UpToDate/UpToDate' /proc/drbd
wait_healthy db
reports 'n2 has an untested DRBD driver, which volumes use .*9\.3\.99'
check n1 | has 'n2 has an untested DRBD driver'
check n2 | has 'this node has an untested DRBD driver'

step "a driver with another interface is refused, and the warning says so"
on n2 sh -c 'echo "version: 9.3.1 (api:2/proto:118-124) (compat 8.4)" >/run/drbd9'
replace_driver 'modprobe drbd; mount --bind /run/drbd9 /proc/drbd'
wait_for "the warning" 60 slowly drivers_are 'n2 false'
reports 'n2 has an untested DRBD driver, which volumes cannot use'
refuses 'lacks the interface of DRBD 8.4' n2 ssi-volume --check

step "the warning ends with the tested driver"
on n2 umount /proc/drbd
wait_for "the end of the warning" 60 slowly drivers_are ''
