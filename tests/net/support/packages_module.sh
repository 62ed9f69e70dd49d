#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# packages_module.sh DIR: the part of packaging/packages-module that runs on the minimal Debian system, with the
# packages in DIR.
. "${TEST_TOP:?}/tests/lib.sh"
dir=$1
export DEBIAN_FRONTEND=noninteractive
PATH=/usr/sbin:/usr/bin:/sbin:/bin
apt() { apt-get -qq -y --no-install-recommends -o DPkg::Options::=--force-unsafe-io "$@" </dev/null >/tmp/apt.log 2>&1; }
install_debs() { apt install "$@" || fail "apt-get install $*: $(tail -n 20 /tmp/apt.log)"; }

step "install netssi and its library"
install_debs "$dir"/netssi_*.deb "$dir"/libnetssi1_*.deb
for program in netctl ssictl netd ssi-run; do
	"$program" --version
done
ldd /usr/bin/netctl /usr/bin/ssi-* /usr/sbin/netd /usr/libexec/netssi/ssi-*.so* /usr/lib/*/libnetssi.so.1 >/tmp/libraries
assert_fails 1 grep 'not found' /tmp/libraries
assert test -e /usr/lib/*/xtables/libxt_DIP.so
netctl check || :
netd >/tmp/netd.log 2>&1 &
netd=$!
wait_for "netd answers" 10 test -S /run/netssi/netd.sock
netctl init --addr 10.77.0.1
ssi-run --detach --name sleeper sleep 1000
runs() { netctl apps | has sleeper; }
assert runs

step "the package cannot be removed from a cluster member, and an upgrade stops no application"
assert_fails 100 apt remove netssi
grep -q 'netctl leave' /tmp/apt.log || fail "the error names no remedy: $(cat /tmp/apt.log)"
install_debs --reinstall "$dir"/netssi_*.deb
assert runs

step "DKMS builds the module for kernels whose headers are installed"
install_debs "$dir"/netssi-dkms_*.deb linux-headers-amd64
kernel=$(cd /lib/modules && echo *)
modinfo -k "$kernel" ssi_core | has '^signer:'

step "a module build failure does not block a kernel installation"
dkms remove "netssi/$(dpkg-query -W -f '${Version}' netssi-dkms)" -k "$kernel" >/dev/null
echo '#error "another kernel"' >>"$(echo /usr/src/netssi-*/kmod/ssi-core/main.c)"
install_debs --reinstall "linux-headers-$kernel"
grep -q 'there is no ssi_core for kernel' /tmp/apt.log || fail "the module build failure was not reported: $(cat /tmp/apt.log)"
netctl check | has 'could not be built for this kernel' || fail "netctl check says: $(netctl check)"

step "after the node has left the cluster, purge removes all files"
netctl leave --force
kill $netd
wait $netd || :
apt purge netssi netssi-dkms libnetssi1 || fail "apt-get purge: $(tail -n 20 /tmp/apt.log)"
find / -xdev \( -path "$TEST_TOP" -o -path /var/cache -o -path /var/lib/apt -o -path /var/log -o -path /tmp \) -prune -o ! -path /.netssi-tree -print >/tmp/files
assert_fails 1 grep -E 'netssi|ssi_core|/netd(\.|$)|ssi-run|ssictl' /tmp/files
! grep netssi /etc/group || fail "the netssi group was not removed"
