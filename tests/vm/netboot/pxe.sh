#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# nodes: 0
# Verifies network boot. Two blank guests, one with BIOS and one with UEFI, boot from n1, which runs in namespaces and
# acts as a proxy for the DHCP server on the client. They join with tokens from each of the three sources, receive a
# live Redis and rejoin after a power cut. IMAGE=DIR uses an existing image.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/packages.sh"
[ -c /dev/net/tun ] || skip "/dev/net/tun"
tmpdir

build_image()
{
	packages netssi netssi-dkms
	[ ! "$IMAGE/root.squashfs" -nt "${DEBS[0]}" ] || return 0
	mkdir -p "$IMAGE.files"/etc/{sysusers.d,systemd/system}
	echo 'u redis 777' >"$IMAGE.files/etc/sysusers.d/redis.conf"
	ln -sf /dev/null "$IMAGE.files/etc/systemd/system/redis-server.service"
	"$TEST_TOP/scripts/tree" run --bind "$TEST_O" bash -ec \
		'apt-get -qq update && apt-get -qq -y install --no-install-recommends mmdebstrap squashfs-tools && "$@"' - \
		"$TEST_O/stage/usr/local/sbin/ssi-netboot" build "$IMAGE" --files "$IMAGE.files" \
		--package "${DEBS[0]}" --package "${DEBS[1]}" --package redis-server
}
[ -n "${IMAGE-}" ] || { IMAGE=$TEST_O/layer/netboot && build_image; }
layer dnsmasq-base ipxe ovmf squashfs-tools

step "the image is below 400 MB, and has the modules but neither a compiler nor a key"
size=$(($(cat "$IMAGE"/{vmlinuz,initrd.img,root.squashfs} | wc -c) / 1000000))
echo "$size MB"
assert [ "$size" -lt 400 ]
cluster_up 1
share=$NETDIR/share
mkdir "$share/image"
cp "$IMAGE"/{vmlinuz,initrd.img,root.squashfs} "$share/image"
on n1 unsquashfs -l /share/image/root.squashfs >"$TMP/files"
assert grep /ssi_core.ko "$TMP/files"
assert_fails 1 grep -E '/usr/bin/gcc$|/mok\.key$|/etc/netssi/key$|/tmp/netboot' "$TMP/files"
assert_match "$(on n1 unsquashfs -cat /share/image/root.squashfs etc/passwd)" 'redis:x:777:'

cluster_vip 1
on n1 netctl set lease_ms 20000
on client dnsmasq --conf-file=/dev/null --port=0 --interface=eth0 --dhcp-range=10.77.0.50,10.77.0.60 --leasefile-ro
khz=$("$TEST_O/bin/tsc-khz")
serve()
{
	on n1 ssi-netboot serve /share/image --dev eth0 --join 10.77.0.1 "$@" --append "console=ttyS0 mitigations=off \
cryptomgr.notests no_timer_check ${khz:+tsc=reliable tsc_early_khz=$khz}" &
	SERVER=$!
}
stop_server() { on n1 pkill -o -f 'ssi-netboot serve' && wait $SERVER; }

name() { echo "ssi-52540077010$1"; }
# power_on NUMBER QEMU-OPTION...
power_on()
{
	cluster segment sh -c "ip link show tap$1 || { ip tuntap add tap$1 mode tap && ip link set tap$1 master br0 up; }"
	cluster segment qemu-system-x86_64 -nodefaults -no-user-config -display none -no-reboot -daemonize -m 1024 -M q35,graphics=off \
		-accel tcg -cpu max,la57=off -pidfile "$share/pid$1" -serial "file:$NETDIR/log/console$1" \
		-netdev "tap,id=net,ifname=tap$1,script=no,downscript=no" -device virtio-rng-pci \
		-device "virtio-net-pci,netdev=net,bootindex=1,mac=52:54:00:77:01:0$1${ROM-}" "${@:2}"
}
is() { wait_get n1 nodes ".[] | select(.node == \"$(name "$1")\") | \"\(.state) \(.no_vote) \(.serving)\"" "$2" 120; }
run_on() { on n1 ssi-run --node "$(name "$1")" "${@:2}" </dev/null; }
at_exit "[ \$rc = 0 ] || tail -n 25 '$NETDIR'/log/console?"

step "one guest has its token in a credential, and the other on a USB drive"
mkdir "$TMP/drive"
on n1 netctl token >"$TMP/drive/token"
mke2fs -q -t ext2 -L NETSSI -d "$TMP/drive" "$share/drive" 1M
serve
power_on 1 -smbios "type=11,value=io.systemd.credential:netssi.token=$(cat "$TMP/drive/token")"
# Without the option ROM, which is iPXE, the firmware must fetch the boot loader.
ROM=,romfile= power_on 2 -bios "$LAYER/usr/share/ovmf/OVMF.fd" -device qemu-xhci \
	-drive "if=none,id=drive,format=raw,file=$share/drive" -device usb-storage,drive=drive
is 1 "up true true"
is 2 "up true true"
assert_eq "$(get n1 nodes '[.[] | select(.role == "voter") | .node] | join(" ")')" n1 voters

step "without the boot server, a guest receives a live Redis"
stop_server
for guest in 1 2; do
	run_on $guest cat /proc/modules | has ^ssi_core
done
redis n1 --node "$(name 1)"
wait_for "an answer" 30 answers
count_begin -i 20
on n1 netctl migrate redis-server "$(name 2)"
wait_get n1 apps '.[] | select(.app == "redis-server") | .node' "$(name 2)"

step "after a power cut, the other guest rejoins with a token from the server and receives Redis"
cluster segment pkill -KILL -F "$share/pid1"
is 1 "dead true false"
serve --trust-network
power_on 1
is 1 "up true true"
assert_eq "$(get n1 nodes length)" 3 nodes
on n1 netctl migrate redis-server "$(name 1)"
assert answers
count_end
stop_server
