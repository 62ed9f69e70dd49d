#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that images which releases 0.2 to 0.4, the previous release and this one have started migrate and are restored
# in both directions between the last two, and that an image's checkpoints of releases 0.2 to 0.4 are restored.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
start_with_release release-0.2
need_release release-0.3
need_release release-0.4
need_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox

has_old_layout() { inside "$1" sh -c 'grep -q sleep /proc/3/comm && ! touch /dev/new && test -s /etc/hosts'; }
has_new_layout() { inside "$1" sh -c 'grep -q sleep /proc/1/comm && touch /dev/new && test -s /etc/hosts'; }
has_own_name() { [ "$(inside "$1" hostname)" = own ]; }
checkpoint()
{
	on "$2" netctl checkpoint "$1" "/share/$1"
	wait_for "the exit" 10 is_gone "$1"
}

# travels APP CHECK: the application runs on n2, and CHECK holds after each migration and restore.
travels()
{
	local node
	runs_on "$1" n2
	for node in n1 n2 n1; do
		migrate "$1" $node
		assert "$2" "$1"
	done
	for node in n1:n2 n2:n1; do
		checkpoint "$1" "${node%:*}"
		on "${node#*:}" netctl restore "/share/$1"
		assert "$2" "$1"
	done
	stop "$1" KILL
}

# run_and_save VERSION: leaves the application runs-VERSION and the checkpoint saved-VERSION.
run_and_save()
{
	local app
	for app in "runs-$1" "saved-$1"; do
		on n2 ssi-run --detach --name "$app" --image $IMAGES:busybox sleep 1d
		runs_on "$app" n2
	done
	checkpoint "saved-$1" n2
}

run_and_save 0.2
for node in n1 n2; do upgrade $node release-0.3; done
run_and_save 0.3
for node in n1 n2; do upgrade $node release-0.4; done
run_and_save 0.4
for node in n1 n2; do upgrade $node released; done
upgrade n1

step "an image that release 0.2 has started keeps its layout"
travels runs-0.2 has_old_layout
on n1 netctl restore /share/saved-0.2
assert has_old_layout saved-0.2

for version in 0.3 0.4; do
	step "so does an image that release $version has started"
	travels runs-$version has_new_layout
	on n1 netctl restore /share/saved-$version
	assert has_new_layout saved-$version
done

step "the previous release starts an image, also for this one"
on n2 ssi-run --detach --name previous --image $IMAGES:busybox sleep 1d
travels previous has_new_layout
on n1 ssi-run --detach --name remote --node n2 --image $IMAGES:busybox sleep 1d
travels remote has_new_layout

step "this release starts an image with a host name and a process attribute"
on n1 ssi-run --detach --name new --hostname own --nice 1 --image $IMAGES:busybox sleep 1d
runs_on new n1
migrate new n2
travels new has_own_name
