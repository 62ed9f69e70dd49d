#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Verifies that Python from Debian 12, with its own loader and libraries, migrates between Debian 13 nodes
# that have none of its files. Modules imported later are available only on the node that has the packages;
# elsewhere the import fails cleanly. `--dry-run` warns about this.
. "${TEST_TOP:?}/tests/net/lib.sh"
packages="libc6 libgcc-s1 libssl3 libffi8 libexpat1 zlib1g libuuid1 python3.11-minimal libpython3.11-minimal libpython3.11-stdlib"

# Download and unpack the older release's packages without installing them.
unpack()
{
	local apt=$TMP/apt log=$TEST_O/log/layer.log f
	mkdir -p "$apt"/{lists/partial,cache/archives/partial} "$1.new" "${log%/*}"
	touch "$apt/status"
	sed -n 's/^deb \(\S*\) trixie main.*/deb \1 bookworm main/p' /etc/apt/sources.list | head -n 1 >"$apt/sources.list"
	printf '%s;\n' "Dir::Etc::sourcelist \"$apt/sources.list\"" 'Dir::Etc::sourceparts "-"' "Dir::State::lists \"$apt/lists\"" \
		"Dir::State::status \"$apt/status\"" "Dir::Cache \"$apt/cache\"" 'APT::Sandbox::User "root"' >"$apt/conf"
	# shellcheck disable=SC2086
	(cd "$apt" && export APT_CONFIG=$apt/conf && apt-get -qq update && apt-get -qq download $packages) >"$log" 2>&1 ||
		fail "apt-get could not fetch $packages, see $log; is there a network?"
	for f in "$apt"/*.deb; do
		dpkg -x "$f" "$1.new"
	done
	mv "$1.new" "$1"
}

tmpdir
old=$TEST_O/layer/bookworm
[ -d "$old" ] || unpack "$old"
cluster_up
cluster_vip
on n1 mkdir /opt/bookworm
tar -C "$old" -c . | on n1 tar -C /opt/bookworm -x
on n1 sh -c 'sed "s/13 (trixie)/12 (bookworm)/" /etc/os-release >/etc/os; rm /etc/os-release; mv /etc/os /etc/os-release'

# The server evaluates each line as an expression and returns the value.
cat >"$NETDIR/share/calc.py" <<'X'
import socketserver, sys

class Calc(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            try:
                said = str(eval(line))
            except Exception as e:
                said = type(e).__name__
            self.wfile.write(said.encode() + b"\n.\n")

socketserver.ThreadingTCPServer(("", 7000), Calc).serve_forever()
X
lib=/opt/bookworm/lib/x86_64-linux-gnu usr=/opt/bookworm/usr
on n1 env PYTHONHOME=$usr ssi-run --detach --name calc --accept executable-path $lib/ld-linux-x86-64.so.2 --library-path "$lib:$usr/lib/x86_64-linux-gnu" \
	$usr/bin/python3.11 /share/calc.py
port_open() { on client nc -z -w 2 $VIP 7000; }
wait_for "port 7000" 10 port_open
talk_to calc 7000
loads() { local m; for m; do ask "__import__('$m').__name__"; done; }
assert_match "$(ask "sys.version")" "^3\.11"

step "--dry-run warns about the different release"
on n2 netctl migrate calc n2 --dry-run | tee "$TMP/dry-run"
assert_match "$(cat "$TMP/dry-run")" 'from Debian GNU/Linux 12 .* n2, which runs Debian GNU/Linux 13 .*may be incompatible; restart it'

step "migrate between all nodes"
loads _ssl hashlib >"$TMP/out"
for to in n2 n3 n1 n3 n2 n1; do
	on n2 netctl migrate calc $to -j >"$TMP/move"
	assert_eq "$(ask '6 * 7')" 42 "on $to"
	assert_match "$(ask '__import__("_ssl").OPENSSL_VERSION')" '^OpenSSL 3\.0\.'
	assert_eq "$(ask "__import__('hashlib').sha256(b'x').hexdigest()")" "$(printf x | sha256sum | cut -d' ' -f1)"
	[ $to = n1 ] || assert_eq "$(loads _lsprof)" ModuleNotFoundError "importing a module of n1 on $to"
done
assert_eq "$(loads _decimal)" decimal "a module imported on the node with the packages"
on n2 netctl migrate calc n2
assert_eq "$(ask "__import__('_decimal').Decimal('0.1') + 1")" 1.1 "... stays"
