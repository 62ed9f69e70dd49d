#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# Verify that a fresh clone of the repository builds and installs in another directory, and that the
# installation passes the demo after the clone is gone. The binaries must be identical to those built here,
# except for debug information, which contains the path $O.
. "${TEST_TOP:?}/tests/lib.sh"
from=$TEST_O/layer/clone

# strip_to PROGRAM COPY: strip a binary as the packages do.
strip_to() { objcopy -S -R .note.gnu.build-id "$1" "$2"; }

build()
{
	{ apt-get -qq update && apt-get -qq -y install --no-install-recommends git; } >/tmp/git.log 2>&1 </dev/null ||
		fail "cannot install git: $(tail -n 5 /tmp/git.log)"
	# The repository may belong to another user.
	git config --global --add safe.directory '*'
	git -C "$TEST_TOP" rev-parse -q --verify HEAD >/dev/null 2>&1 || skip "a git repository"
	git clone -q "file://$TEST_TOP" /srv/netssi
	cd /srv/netssi || exit
	unset O V TREE MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES
	make -j"$(nproc)"
	make install DESTDIR="$from"
	# Skip the comparison if there are uncommitted changes.
	git -C "$TEST_TOP" diff --quiet HEAD -- bpf ckpt include userland || return 0
	for program in bin/netctl bin/ssi-run sbin/netd libexec/netssi/ssi-init; do
		strip_to "$from/usr/local/$program" /tmp/there
		strip_to "$TEST_O/bin/${program##*/}" /tmp/here
		cmp /tmp/there /tmp/here || fail "$program differs"
	done
}

case ${1-} in
.build) build ;;
*)
	at_exit "rm -rf --one-file-system '$from'"
	rm -rf --one-file-system "$from"
	"$TEST_TOP/scripts/tree" run --bind "$TEST_O" "$0" .build
	# Do not use the default NETDIR. Starting a cluster there would delete the state of other tests'
	# clusters.
	NETDIR=$TEST_O/net/$TEST_NAME STAGE=$from "$TEST_TOP/tests/demo/run"
	;;
esac
