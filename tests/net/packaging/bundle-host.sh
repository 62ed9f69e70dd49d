#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# The bundle resolves names as the host does, but loads none of the host's code and ignores its crypto policy.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
make_packages bundle-root
export STAGE=$TEST_O/net/$TEST_NAME.stage
at_exit "rm -rf '$STAGE'"
libs=$STAGE/usr/lib/$(gcc -dumpmachine)
mkdir -p "$STAGE"/{usr/local/sbin,usr/lib/{criu,ssl},etc/gnutls,opt/libs} "$libs/gconv"
cp -a "$TEST_O/bundle/root/." "$STAGE"
ln -s ../../sbin/netd "$STAGE/usr/local/sbin/netd"

# This library stands for every kind of module. It ends a bundled program that loads it.
module=/usr/lib/$(gcc -dumpmachine)/libnss_demo.so.2
gcc -D_GNU_SOURCE -shared -fPIC -o "$STAGE$module" "$TEST_TOP/tests/net/support/harness/host_module.c"
for copy in "$STAGE"/{usr/lib/criu/plugin.so,opt/libs/{libcrypto.so.3,libjansson.so.4,libz.so.1}} "$libs/gconv/UTF-16.so"; do
	cp "$STAGE$module" "$copy"
done
printf '%s\n' 'openssl_conf = init' '[init]' 'ssl_conf = ssl' 'providers = providers' '[ssl]' 'system_default = policy' \
	'[policy]' 'MaxProtocol = TLSv1.2' '[providers]' 'demo = demo' '[demo]' "module = $module" 'activate = 1' \
	>"$STAGE/usr/lib/ssl/openssl.cnf"
printf '[overrides]\nunknown-setting = 1\n' >"$STAGE/etc/gnutls/config"

cluster_up 2
for node in n1 n2; do
	on $node sh -ec 'echo $0 >/etc/ld.so.preload; printf "%s: files demo\n" passwd group hosts >/etc/nsswitch.conf' "$module"
	on $node sed -i /^criu/d /etc/netssi/netd.conf
	cluster netd $node stop
	cluster netd $node start
done
run() { on n1 "$@" </dev/null; }

step "a node joins by a name that only the host's module knows"
on n1 netctl init
on n1 netctl token | on n2 env OPENSSL_CONF=/usr/lib/ssl/openssl.cnf netctl join first.demo --token-file -
long_lease

step "users and groups are those of getent"
for user in remote 4321; do
	assert_eq "$(run ssi-run --user $user sh -c 'echo $USER $HOME $(id -u) $(id -G)')" "remote /home/remote 4321 4321 5000"
done
assert_eq "$(run ssi-run --user nobody:crowd id -g)" 5000
for user in absent -s 4322; do
	assert_match "$(run ssi-run --user=$user true 2>&1 || :)" "unknown user"
done
run ssi-run --detach --name remote --user remote sleep 1d
wait_get n2 'apps remote' '.[0].user' remote
run netctl signal remote KILL

step "the host's order of the sources applies"
on n1 sh -c 'echo remote:x:1234:1234::/:/bin/sh >>/etc/passwd'
assert_eq "$(run ssi-run --user remote id -u)" 1234
on n1 sed -i 's/files demo/demo files/' /etc/nsswitch.conf
assert_eq "$(run ssi-run --user remote id -u)" 4321

step "the host's libraries and settings apply only to applications"
assert_eq "$(run env LD_LIBRARY_PATH=/opt/libs OPENSSL_CONF=/own ssi-run sh -c 'echo $LD_LIBRARY_PATH $OPENSSL_CONF')" "/opt/libs /own"
assert_eq "$(run ssi-run sh -c 'grep -o -e libnss_demo -e /usr/lib/netssi /proc/self/maps | sort -u')" libnss_demo
on n1 sh -c 'printf "\377\376A\0=\0b\0" >/tmp/env'
assert_eq "$(run ssi-run --env-file /tmp/env printenv A)" b
opened=$(run strace -e trace=%file netd --version 2>&1)
assert_match "$opened" libgnutls
lacks /etc/gnutls <<<"$opened" || fail "GnuTLS reads the host's configuration"

step "CRIU loads no plugin of the host"
run ssi-run --detach --name app sleep 1d
run netctl checkpoint app /var/lib/checkpoint --leave-running
run netctl migrate app n2
