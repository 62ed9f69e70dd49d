# SPDX-License-Identifier: GPL-2.0
# Helpers of the upgrade tests. A RELEASE is `released`, whose commit is in mk/released, or `current`.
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
