# SPDX-License-Identifier: GPL-2.0
# Helpers of the upgrade tests. A RELEASE is the name of a file in mk/ that names a commit, or `current`.
# shellcheck shell=bash
declare -F cluster_up >/dev/null || . "${TEST_TOP:?}/tests/net/lib.sh"

need_release()
{
	[ -x "$TEST_O/$1/build/stage/usr/local/sbin/netd" ] || skip "the git history, for the source of mk/$1"
}

# Call before cluster_up: the nodes start with RELEASE.
start_with_release()
{
	need_release "$1"
	export STAGE=$TEST_O/$1/build/stage
}

# install_release NODE [RELEASE]: the equivalent of `make install`.
install_release()
{
	local root top=$TEST_TOP manifest=$TMP/manifest init
	root=/proc/$(cat "$NETDIR/holder")/root
	root=$root/proc/$(cat "$root/mnt/$1/init")/root
	if [ "${2:-current}" = current ]; then
		# Alter ssi-init, as a build with another compiler would.
		init=$(sed -n 's/^[^:]*:\([^:]*\):.*\/ssi-init$/\1/p' "$TEST_O/manifest")
		(cat "$TEST_TOP/$init"; echo) >"$TMP/ssi-init"
		sed "s|:$init:|:$TMP/ssi-init:|" "$TEST_O/manifest" >"$manifest"
	else
		top=$TEST_O/$2 manifest=$TEST_O/$2/build/manifest
	fi
	(cd "$top" && scripts/install install "$manifest" "$root")
}

# upgrade NODE [RELEASE]
upgrade()
{
	install_release "$@"
	restart_netd "$1"
}

# upgrade_to_previous RELEASE NODE...: takes the nodes from RELEASE to the previous release, one release at a time.
upgrade_to_previous()
{
	local chain='release-0.1 release-0.2 release-0.3 release-0.4 released' release node
	for release in ${chain#*"$1"}; do
		need_release "$release"
		for node in "${@:2}"; do upgrade "$node" "$release"; done
	done
}

# leave_behind NODE OTHER...: in a cluster of release 0.4, upgrades the other nodes to the previous release and stops the
# netd of NODE. They can then get the current release, although the cluster has a member of release 0.4.
leave_behind()
{
	upgrade_to_previous release-0.4 "${@:2}"
	cluster netd "$1" stop
}

# upgrade_together NODE...: skips releases by giving all nodes the current one at the same time. The lease must
# outlast the restarts.
upgrade_together()
{
	local node
	for node; do install_release "$node"; done
	for node; do cluster netd "$node" kill; done
	for node; do cluster netd "$node" start; done
	for node; do
		wait_get "$node" status '.[0].state' up 20
		wait_get "$node" vips 'all(.state == "up")' true 20
	done
}
