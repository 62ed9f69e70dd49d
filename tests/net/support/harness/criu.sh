# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Functions for the tests with other versions of CRIU, and with a CRIU that behaves differently.

# Prints a layer that replaces /opt/criu-testing/criu with the newest CRIU of Debian, which is downloaded once a week. The
# script for the tree's version remains as /opt/criu-testing/previous.
newest_criu_layer()
{
	local layer=$TEST_O/layer/criu-newest
	mkdir -p "${layer%/*}"
	(
		flock 9
		[[ ! $(find "$layer/opt/criu-testing/criu" -mtime -7 2>/dev/null) ]] || exit 0
		rm -rf "$layer"
		"$TEST_TOP/scripts/unpack-suite" experimental,unstable "$layer/opt/criu-newest" criu libcompel1 libnet9 libnl-3-200 || exit
		install -D /opt/criu-testing/criu "$layer/opt/criu-testing/previous"
		sed s/criu-testing/criu-newest/ /opt/criu-testing/criu | install /dev/stdin "$layer/opt/criu-testing/criu"
	) 9>"$layer.lock" >&2 && echo "$layer"
}

# alterable_criu NODE: restarts netd with a CRIU that obeys `alter_criu`.
alterable_criu()
{
	[ -e "$NETDIR/share/altered_criu.so" ] ||
		cc -shared -fPIC -o "$NETDIR/share/altered_criu.so" "$TEST_TOP/tests/net/support/harness/altered_criu.c"
	# shellcheck disable=SC2016
	gate_criu "$1" false 'read -r ALTERATION 2>/dev/null </run/alteration; export ALTERATION' \
		'[ "$ALTERATION $2" != "version --version" ] || exec echo "Version: 9.9"' \
		'[ "$ALTERATION" != preload ] || unset LD_PRELOAD' '[ "$ALTERATION" != plugin ] || unset CRIU_LIBS_DIR' \
		'[ -z "$ALTERATION" ] || export LD_PRELOAD="/share/altered_criu.so $LD_PRELOAD"'
}

# alter_criu NODE [ALTERATION]: applies to each CRIU that starts later. An alteration is one of these:
#   FUNCTION,...  CRIU bypasses the hooks in these functions
#   preload       CRIU has no preloaded library
#   plugin        CRIU has no plugin
#   completion    CRIU omits the plugin's last step
#   version       CRIU reports the version 9.9
alter_criu() { echo "${2-}" | on "$1" tee /run/alteration >/dev/null; }
