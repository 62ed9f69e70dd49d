#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an image that release 0.2 has started migrates in both directions and is restored from its
# checkpoint, and that a node with that release gets no application whose PID 1 or host name it would lose.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
start_with_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox
upgrade n1

# travels APP: the application runs on n2 with the layout of release 0.2.
travels()
{
	runs_on "$1" n2
	for node in n1 n2 n1; do
		migrate "$1" $node
		assert inside "$1" sh -c 'grep -q sleep /proc/3/comm && ! touch /dev/new && test -s /etc/hosts'
	done
}

step "an image that the released node has started keeps working"
on n2 ssi-run --detach --name old --image $IMAGES:busybox sleep 1d
travels old
for nodes in n1:n2 n2:n1; do
	on "${nodes%:*}" netctl checkpoint old /share/old
	wait_for "the exit" 10 is_gone old
	on "${nodes#*:}" netctl restore /share/old
done
stop old
on n1 ssi-run --detach --name remote --node n2 --image $IMAGES:busybox sleep 1d
travels remote

# is_refused APP REASON
is_refused()
{
	runs_on "$1" n1
	assert_fails 1 on n1 netctl migrate "$1" n2 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "n2: the release on this node cannot $2.*upgrade that node"
	on n1 netctl checkpoint "$1" "/share/$1"
	wait_for "the exit" 10 is_gone "$1"
	assert_fails 1 on n2 netctl restore "/share/$1"
	on n1 netctl restore "/share/$1"
}

step "the released node is refused for new properties"
on n1 ssi-run --detach --name new --image $IMAGES:busybox sleep 1d
is_refused new "run a container image that a newer release has started"
on n1 ssi-run --detach --name named --hostname own sleep 1d
is_refused named "keep the host name"
assert_fails 125 on n1 ssi-run --node n2 --hostname own true </dev/null
