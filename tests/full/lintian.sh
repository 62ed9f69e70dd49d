#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# alone
# Verify that the packages build reproducibly, that their manual's links work, and that lintian reports nothing except the two overrides.
. "${TEST_TOP:?}/tests/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"

look()
{
	{ apt-get -qq update && apt-get -qq -y install --no-install-recommends lintian; } >/tmp/lintian.log 2>&1 </dev/null ||
		fail "cannot install lintian: $(tail -n 5 /tmp/lintian.log)"
	lintian --allow-root --show-overrides "$TEST_O"/deb/*.deb | tee /tmp/said
	assert_eq "$(grep -v '^N:' /tmp/said | sort)" 'O: netssi: statically-linked-binary [usr/libexec/netssi/ssi-init]
O: netssi: uses-dpkg-database-directly [usr/bin/ssi-run]' "lintian output"
}

check_manual_links()
{
	local page link count=0
	tmpdir
	dpkg-deb -x "${DEBS[0]}" "$TMP"
	while IFS=: read -r page link; do
		assert test -e "${page%/*}/${link#](}"
		count=$((count + 1))
	done < <(grep -roE --include='*.md' '\]\([^:)#]+[)#]' "$TMP/usr/share/doc/netssi" | sed 's/.$//')
	assert [ $count -gt 100 ]
}

case ${1-} in
.look) look ;;
*)
	packages netssi
	check_manual_links
	before=$(sha256sum "$TEST_O"/deb/*.deb)
	rm "$TEST_O/deb/packages"
	packages netssi
	assert_eq "$(sha256sum "$TEST_O"/deb/*.deb)" "$before" "checksums of the rebuilt packages"
	exec "$TEST_TOP/scripts/tree" run --bind "$TEST_O" "$0" .look
	;;
esac
