#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verifies that `make install` fails before copying any file if a required library is missing, and that it
# coexists with an unrelated program named netctl.
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir
cat >"$TMP/inside" <<'END'
. "${TEST_TOP:?}/tests/lib.sh"
files() { find /usr/local /usr/lib/firewalld ! -type d 2>/dev/null || :; }
before=$(files)

step "installation is refused if a library is missing"
mkdir /tmp/away && mv /usr/lib/*/libraft.so* /tmp/away
assert_fails 1 scripts/install install "$1" '' 2>/tmp/err
assert_match "$(cat /tmp/err)" 'nothing was installed: .* libraft.so.*make deps'
[ ! -e /usr/local/sbin/netd ] || fail "netd was installed"
for dir in /usr/lib/*/libraft.a; do mv /tmp/away/* "${dir%/*}"; done

step "install while another program is named netctl"
printf '#!/bin/sh\necho profiles\n' >/usr/bin/netctl
chmod 755 /usr/bin/netctl
scripts/install install "$1" ''
assert_eq "$(/usr/bin/netctl)" profiles
/usr/local/bin/ssictl --help | has 'netctl'
grep -q bin/ssictl /usr/local/lib/systemd/system/netssi-drain.service
rm /usr/bin/netctl

step "install while the name netctl is free"
scripts/install install "$1" ''
/usr/local/bin/netctl version | has netctl
/usr/local/bin/ssictl version | has netctl

step "the links of the installed manual work"
find /usr/local/share/doc/netssi -name '*.md' -exec scripts/check-links {} + | tee /tmp/broken
assert [ ! -s /tmp/broken ]

step "uninstall removes every file"
scripts/install uninstall "$1" ''
assert_eq "$(files)" "$before" "what is left"
END
cd "$TEST_TOP" || exit
# Leave out the modules, because depmod would scan all of the kernel's modules.
grep -v :/usr/lib/modules/ "$TEST_O/manifest" >"$TMP/manifest"
scripts/tree run --net --pid --bind "$TMP" bash "$TMP/inside" "$TMP/manifest"
