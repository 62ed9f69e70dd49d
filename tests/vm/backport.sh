# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Fetches the newest kernel from Debian backports. After fetch_kernel, a guest started with LAYER=$BACKPORT
# boots that kernel.
BACKPORT=$TEST_O/layer/kernel-backport

# The packages are unpacked, not installed, so that they replace no package of the stable release.
fetch_kernel()
{
	local state=$BACKPORT.new/apt options version lock
	# Tests change the layer, so the lock is held until the test ends.
	exec {lock}>"$TEST_O/backport.lock"
	flock "$lock"
	[ ! "$BACKPORT" -nt /.netssi-tree ] || return 0
	rm -rf --one-file-system "$BACKPORT" "$BACKPORT.new"
	mkdir -p "$state/lists/partial"
	awk '$1 == "deb" && $0 ~ / trixie / { sub(/ trixie /, " trixie-backports "); print; exit }' \
		/etc/apt/sources.list /etc/apt/sources.list.d/* >"$state/sources.list" 2>/dev/null || :
	options="-qq -o Acquire::Check-Valid-Until=false -o Dir::Etc::sourcelist=$state/sources.list -o Dir::Etc::sourceparts=-
		-o Dir::State::lists=$state/lists -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache="
	# shellcheck disable=SC2086
	(
		apt-get $options update
		version=$(apt-cache $options depends linux-image-amd64 | sed -n 's/.*Depends: linux-image-//p')
		cd "$state" || exit
		apt-get $options download "linux-base-$version" "linux-binary-$version" "linux-modules-$version"
	)
	for package in "$state"/*.deb; do
		dpkg-deb -x "$package" "$BACKPORT.new"
	done
	version=$(ls "$BACKPORT.new/usr/lib/modules")
	depmod -b "$BACKPORT.new/usr" "$version"
	rm -r "$state"
	mv "$BACKPORT.new" "$BACKPORT"
	touch "$BACKPORT"
}
