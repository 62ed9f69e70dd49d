# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Fetches other kernels than Debian 13's. After fetch_kernel, a guest started with LAYER=$BACKPORT boots the newest
# kernel from Debian backports. After fetch_oldest_kernel, one with LAYER=$OLDEST boots Debian 12's Linux 6.1.
BACKPORT=$TEST_O/layer/kernel-backport
OLDEST=$TEST_O/layer/kernel-oldest
mkdir -p "$TEST_O/layer"

# unpack_kernel DIR SUITE PACKAGE-PREFIX...
# The packages are unpacked, not installed, so that they replace no package of the stable release.
unpack_kernel()
{
	local dir=$1 suite=$2 state=$1.new/apt options version package
	shift 2
	[ ! "$dir" -nt /.netssi-tree ] || return 0
	rm -rf --one-file-system "$dir" "$dir.new"
	mkdir -p "$state/lists/partial"
	sed -n "s/ trixie / $suite /p" /etc/apt/sources.list >"$state/sources.list"
	options=(-qq -o Acquire::Check-Valid-Until=false -o "Dir::Etc::sourcelist=$state/sources.list" -o Dir::Etc::sourceparts=-
		-o "Dir::State::lists=$state/lists" -o Dir::State::status=/dev/null -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=)
	apt-get "${options[@]}" update
	version=$(apt-cache "${options[@]}" depends linux-image-amd64 | sed -n 's/.*Depends: linux-image-//p')
	env -C "$state" apt-get "${options[@]}" download "${@/%/-$version}"
	for package in "$state"/*.deb; do
		dpkg-deb -x "$package" "$dir.new"
	done
	if [ -d "$dir.new/lib" ]; then # Debian 12's layout
		mv "$dir.new/lib" "$dir.new/usr/lib"
		mv "$dir.new/boot/vmlinuz-$version" "$dir.new/usr/lib/modules/$version/vmlinuz"
	fi
	depmod -b "$dir.new/usr" "$version"
	rm -r "$state"
	mv "$dir.new" "$dir"
	touch "$dir"
}

fetch_kernel()
{
	local lock
	# Tests change the layer, so the lock is held until the test ends.
	exec {lock}>"$BACKPORT.lock"
	flock "$lock"
	unpack_kernel "$BACKPORT" trixie-backports linux-base linux-binary linux-modules
}

fetch_oldest_kernel() { flock 8; unpack_kernel "$OLDEST" bookworm linux-image; } 8>"$OLDEST.lock"
