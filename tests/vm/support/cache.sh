# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# The cache of tests/vm/cluster, for disk images, initramfs images and saved guests. An entry is named after
# its purpose and a digest of all its inputs, so a stale entry is never found.
CACHE=$O/vm-cache

digest() { sha256sum | cut -c1-16; }

# Identifies the contents of a directory. Every change to a file updates its ctime.
listing() { find "$1/" -printf '%P %s %C@\n' | digest; }

# cached NAME DIGEST CMD...: prints the path of an entry. If the entry is missing, `CMD... PATH` creates it,
# and it replaces the other entries of that name. Concurrent callers wait for the first one.
cached()
{
	local name=$CACHE/$1 entry=$CACHE/$1.$2
	mkdir -p "$CACHE"
	(
		flock 8
		[ ! -e "$entry" ] || exit 0
		rm -rf "$name".*
		"${@:3}" "$name.new" >&2
		mv "$name.new" "$entry"
	) 8>"$name-lock"
	echo "$entry"
}

pack_image() { mkfs.erofs --quiet --preserve-mtime -b 4096 "$2" "$1/"; }

# Prints the path of a read-only disk image of a directory.
image_of() { cached "image-$(digest <<<"$1")" "$(listing "$1")" pack_image "$1"; }
