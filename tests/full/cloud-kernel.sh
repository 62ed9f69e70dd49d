#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# Verify that netssi-dkms builds the modules for Debian's cloud kernel, and that this kernel loads them. The
# packages are installed into a temporary overlay on the tree. The kernel has no 9p, so it cannot run the test
# cluster and boots an initramfs instead.
. "${TEST_TOP:?}/tests/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
modules=(ssi_core dip dynstream)

install_packages()
{
	# Like a cloud image, the system has no headers of the generic kernel.
	rm /lib/modules/*/build
	export DEBIAN_FRONTEND=noninteractive INITRD=No
	{ apt-get -qq update && apt-get -qq install -y --no-install-recommends linux-{image,headers}-cloud-amd64 dkms openssl; } \
		>/dev/null 2>&1 || skip "the cloud kernel from a mirror"
	env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u O -u V -u W dpkg -i "$1"
}

# boot KERNEL: print the console output of a guest that loads the modules.
boot()
{
	local file
	mkdir "$TMP/root"
	cp /bin/busybox "$TMP/root/"
	echo '#!/busybox sh' >"$TMP/root/init"
	for file in $(modprobe -S "$1" --show-depends -a "${modules[@]}" | awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
		xz -dcf "$file" >"$TMP/root/${file##*/}.raw"
		echo "/busybox insmod /${file##*/}.raw" >>"$TMP/root/init"
	done
	echo '/busybox mkdir /proc; /busybox mount -t proc proc /proc; /busybox cat /proc/modules; /busybox reboot -f' >>"$TMP/root/init"
	chmod 755 "$TMP/root/init"
	(cd "$TMP/root" && find . | busybox cpio -o -H newc) >"$TMP/initramfs"
	qemu-system-x86_64 -nodefaults -display none -no-reboot -m 512 -cpu max -serial stdio \
		-kernel "/boot/vmlinuz-$1" -initrd "$TMP/initramfs" -append 'console=ttyS0 loglevel=5 panic=-1' </dev/null
}

check()
{
	local kernel module
	tmpdir
	step "DKMS builds the modules"
	install_packages "$1"
	kernel=$(cd /lib/modules && echo *-cloud-amd64)
	for module in "${modules[@]}"; do
		assert_match "$(modinfo -k "$kernel" -F vermagic "$module")" '-cloud-amd64 '
	done

	step "$kernel loads them"
	boot "$kernel" | tee "$TMP/console"
	for module in "${modules[@]}"; do
		assert has "^$module .* Live " <"$TMP/console"
	done
	assert_fails 1 has -E 'WARNING:|BUG:|Oops|failed to validate' <"$TMP/console"
}

case ${1-} in
.check) check "$2" ;;
*)
	packages netssi-dkms
	exec "$TEST_TOP/scripts/tree" run "$0" .check "${DEBS[0]}"
	;;
esac
