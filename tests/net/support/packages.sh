# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for testing the Debian packages:
#
#   make_packages ARG...     run `make deb`, `make bundle` or `make bundle-root`
#   packages PACKAGE...      build the packages in $TEST_O/deb if needed and list them in $DEBS
#   bare NAME [MORE...]      create $BARE, a minimal Debian 13 that exposes missing dependencies.
#                            Its apt cache holds the dependencies of $DEBS and the packages MORE.
#                            It is kept in $TEST_O/layer/NAME
#   install_bare PACKAGE...  install them on $BARE with apt-get, offline. The changed files form
#                            $LAYER until the test ends
#   packaged_stage           make later nodes run the packaged netd, without `make install` files

# Save O as make passed it. cluster_up makes it absolute, which make would treat as a different build.
made_in=${O:-build}

# Takes a lock, because other tests may build the packages and run dpkg concurrently.
make_packages()
{
	env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL O="$made_in" flock "$TEST_O/deb.lock" "$TEST_TOP/scripts/tree" run --bind "$TEST_O" \
		make -C "$TEST_TOP" --no-print-directory "$@"
}

packages()
{
	local name
	make_packages deb
	DEBS=()
	for name; do
		DEBS+=("$(echo "$TEST_O/deb/${name}"_*.deb)")
	done
}

# Print the packages that $DEBS depend on or recommend, using the first of each alternative and omitting our
# own.
needed()
{
	local deb
	for deb in "${DEBS[@]}"; do
		dpkg-deb -f "$deb" Depends Recommends
	done | sed 's/^[A-Za-z-]*: //' | tr ',' '\n' | sed 's/[(|].*//; s/ //g' | sort -u | grep -v netssi
}

# The test cluster starts netd as /usr/local/sbin/netd, so put a wrapper there.
packaged_stage()
{
	export STAGE=$TEST_O/layer/$TEST_NAME.stage
	at_exit "rm -rf '$STAGE'"
	mkdir -p "$STAGE/usr/local/sbin" "$STAGE/opt"
	printf '#!/bin/sh\nexec /usr/sbin/netd "$@"\n' >"$STAGE/usr/local/sbin/netd"
	chmod 755 "$STAGE/usr/local/sbin/netd"
}

bare()
{
	local names log=$TEST_O/log/$1.log
	BARE=$TEST_O/layer/$1
	names=$(needed | tr '\n' ' ')${*:2}
	[ ! "$BARE/.netssi-tree" -nt /.netssi-tree ] || [ "$(cat "$BARE/.netssi-tree")" != "$names" ] || return 0
	rm -rf --one-file-system "$BARE" "$BARE.new"
	mkdir -p "${BARE%/*}" "${log%/*}"
	# shellcheck disable=SC2016
	"$TEST_TOP/scripts/tree" run --bind "$TEST_O" bash -ec '
		apt-get -qq update && apt-get -qq -y install --no-install-recommends mmdebstrap
		mmdebstrap --mode=root --variant=apt --include=mount,passwd --skip=cleanup/apt --dpkgopt=force-unsafe-io \
			--customize-hook="chroot \"\$1\" apt-get -qq -y --no-install-recommends --download-only install $2" trixie "$1"' \
		- "$BARE.new" "$names" >"$log" 2>&1 </dev/null || fail "cannot create the minimal Debian system; see $log and check the network"
	echo "$names" >"$BARE.new/.netssi-tree"
	mv "$BARE.new" "$BARE"
}

# INITRD=No skips the initramfs, which would take a minute to build and is never booted.
install_bare()
{
	export LAYER=$BARE.$TEST_NAME
	at_exit "rm -rf --one-file-system '$LAYER'"
	rm -rf --one-file-system "$LAYER"
	mkdir -p "$LAYER"
	# shellcheck disable=SC2016
	unshare -n env TREE="$BARE" INITRD=No "$TEST_TOP/scripts/tree" run --pid --bind "$TEST_O" bash -ec '
		touch /tmp/begin
		DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends -o DPkg::Options::=--force-unsafe-io install "${@:2}" >/tmp/log 2>&1 </dev/null ||
			{ cat /tmp/log; exit 1; }
		cd / && find boot etc usr var -xdev \( -path var/cache/apt -o -path var/lib/apt \) -prune -o -cnewer /tmp/begin -print0 |
			tar -c --null --no-recursion -T - | tar -x -C "$1"' - "$LAYER" "$@"
}
