#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verify that `netctl check` inspects the CRIU binary that netd is configured to use, and warns if it is too
# old for the kernel.
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir
cat >"$TMP/inside" <<'END'
. "${TEST_TOP:?}/tests/lib.sh"
criu() { { netctl check --no-bpf -j || :; } | jq -r '.[] | select(.what == "criu") | "\(.ok) \(.text)"'; }
# Install a fake CRIU that reports version $1.
have() { printf '#!/bin/sh\n[ "$2" != --version ] || echo "Version: %s"\n' "$1" >'/opt/my criu'; }
mkdir -p /etc/netssi
echo 'Criu = "/opt/my criu" # mine' >/etc/netssi/netd.conf
touch '/opt/my criu' && chmod 755 '/opt/my criu'
have 4.2.1
assert_eq "$(criu)" "ok works on this kernel"
have 4.1.1
old='warn 4.1.1 is too old for this kernel: programs with TCP sockets cannot be migrated'
[ "$(printf '%s\n' 6.16 "$(uname -r)" | sort -V | head -n 1)" = 6.16 ] || old='ok works on this kernel'
assert_eq "$(criu)" "$old"
rm '/opt/my criu'
assert_eq "$(criu)" "warn not installed"
END
cd "$TEST_TOP" || exit
scripts/tree run --pid --bind "$TMP" --bind "$TEST_O" env PATH="$PATH" bash "$TMP/inside"
