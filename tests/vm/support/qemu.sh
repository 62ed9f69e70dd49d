# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Starts the guests of tests/vm/cluster. This code runs in the holder, inside the tree and the namespaces.
#
# A guest either boots or resumes from the saved state of a template. A template is a guest that has booted
# without a name, an address, a state disk or the staged installation, so all nodes share one, and a new build
# of netssi does not invalidate it. guest/resume adds those parts.
# shellcheck source=tests/vm/support/cache.sh
. "${here:?}/support/cache.sh"

CHANNELS=8
QEMU=qemu-system-x86_64 CONSOLE=ttyS0 BOARD=(-M q35 -device vmgenid)
[ "${SYSTEM-}" != arm64 ] || QEMU=qemu-system-aarch64 CONSOLE=ttyAMA0 BOARD=(-M "virt,gic-version=3")

# initramfs VERSION [DIR]: prints the path of an initramfs with the modules of that kernel from DIR.
initramfs()
{
	local inputs
	inputs=$({
		echo "$1"
		stat -c %z /.netssi-tree
		[ -z "${2-}" ] || listing "$2"
		cat "$here"/guest/* "$here/initramfs" "$O/bin/vm-agent"
		cat "$STAGE"/usr/local/lib/{modules-load,sysusers}.d/* 2>/dev/null || :
	} | digest)
	cached "initramfs-$(digest <<<"$STAGE $*")" "$inputs" "$here/initramfs" "$1" "${2:-/}" "$O/bin/vm-agent" "$STAGE"
}

# Each guest copies the staged installation into its memory, so the debug information is left out. The image is
# padded, because a drive must have the same size as in the template.
pack_stage()
{
	cp -a "$STAGE/" "$1.files"
	find "$1.files" -type f \( -perm -100 -o -name '*.ko' \) -exec strip -p --strip-debug {} + 2>/dev/null || :
	pack_image "$1.files" "$1"
	rm -r "$1.files"
	truncate -s ">$DISK_SIZE" "$1"
}

# Uses KVM only if a test guest actually boots with it.
probe_accel()
{
	local output=
	[ ! -w /dev/kvm ] || output=$(timeout -s KILL 8 qemu-system-x86_64 -nodefaults -no-user-config -display none -no-reboot \
		-accel kvm -cpu host -M q35 -m 256 -kernel "$KERNEL" -initrd "$INITRAMFS" \
		-append "console=ttyS0 panic=-1 netssi.probe" -serial stdio </dev/null 2>/dev/null | tr -d '\0') || :
	if [[ $output = *netssi-probe-works* ]]; then echo kvm; else echo tcg; fi >"$1"
}

measure_tsc() { "$O/bin/tsc-khz" >"$1"; }

# Sets the variables that are the same for all guests. Facts about the host are cached until it reboots.
qemu_prepare()
{
	local version file
	if [ "${SYSTEM-}" = arm64 ]; then
		"$here/../../scripts/need-tools" "$O/qemu" qemu-system-arm
		ROOT_IMAGE=$(image_of "$BASE") ACCEL=tcg KERNEL='' INITRAMFS='' TSC_KHZ=''
		return
	fi
	KERNEL=$(echo /boot/vmlinuz-*)
	version=${KERNEL#*-}
	[ -z "$KERNEL_DIR" ] || version=built-in KERNEL=$KERNEL_DIR/bzImage
	HOST_BOOT=$(cat /proc/sys/kernel/random/boot_id)
	INITRAMFS=$(initramfs "$version")
	# A probe that fails takes its whole time limit, so the image is packed meanwhile.
	cached accel "$HOST_BOOT" probe_accel >/dev/null &
	ROOT_IMAGE=$(image_of "${BASE:-$TREE}")
	file=$(cached accel "$HOST_BOOT" probe_accel)
	ACCEL=$(cat "$file")
	# An emulated guest uses the host's TSC, so it gets the frequency on the kernel command line. Calibration
	# in the guest sometimes fails on a busy host, and the guest's clock then jumps by minutes.
	file=$(cached tsc "$HOST_BOOT" measure_tsc)
	TSC_KHZ=$(cat "$file")
	[ -z "$INSTRUCTIONS" ] || TSC_KHZ=1000000
	[ "$ACCEL" = tcg ] || TSC_KHZ=
}

# drive NAME FILE [OPTION]: the guest finds the drive by its serial number, NAME.
drive() { machine+=(-drive "file=$2,if=none,id=$1,format=raw,${3:-readonly=on}" -device "virtio-blk-pci,drive=$1,serial=$1"); }

# Prints the QEMU options for the processor.
processor()
{
	local lacks sve
	lacks=$(cat lacks)
	# The emulator runs without 5-level paging, because KASAN sees an inconsistent memory layout while the
	# kernel probes CPU features. It executes `rep movsb` byte by byte, so guests are faster without ERMS.
	if [ "${SYSTEM-}" = arm64 ]; then
		# The emulator's own algorithm for pointer authentication is faster than the standard one.
		[ "$lacks" = ,-sve ] && sve=sve=off || sve=sve256=on
		echo "-accel tcg,thread=multi,tb-size=256 -cpu max,pauth-impdef=on,$sve,sme=off,lpa2=off"
	elif [ "$ACCEL" = kvm ]; then
		echo "-accel kvm -cpu host$lacks"
	elif [ "$INSTRUCTIONS" ]; then
		echo "-accel tcg,thread=single,tb-size=256 -cpu max,la57=off$lacks -icount shift=0,sleep=$([ "$INSTRUCTIONS" = paced ] && echo on || echo off)"
	else
		echo "-accel tcg,thread=multi,tb-size=256 -cpu max,la57=off,-erms,-fsrm$lacks"
	fi
}

# Sets $machine to the QEMU options that a guest has in common with its template, $images to the files
# among them, and $variant to a name for that kind of guest. Paths are relative to the guest's directory.
describe_machine()
{
	local role=$1 memory=$NODE_MEMORY cpus=$NODE_CPUS kernel=$KERNEL initrd=$INITRAMFS layer file i
	local net=dgram,local.type=unix,local.path=net.sock,remote.type=unix,remote.path=switch.sock
	[ "${OFFLOADS-}" != 1 ] || net=tap,vnet_hdr=on,script=$here/support/tap-up,downscript=no
	[ "$role" = node ] || memory=$CLIENT_MEMORY cpus=${CLIENT_CPUS:-1}
	layer=$(cat layer)
	for file in ${BASE:+"$BASE"/usr/lib/modules/*/vmlinuz} ${layer:+"$layer"/usr/lib/modules/*/vmlinuz}; do
		[ -e "$file" ] || continue
		kernel=$file
		initrd=$(initramfs "$(basename "${file%/vmlinuz}")" "${file%/lib/modules/*}")
	done
	read -ra machine < <(processor)
	variant=$role-$(digest <<<"${machine[*]} $memory $cpus $layer $STAGE $net")
	images=("$kernel" "$initrd" "$ROOT_IMAGE")
	machine+=(-nodefaults -no-user-config -display none -no-reboot -m "$memory" -smp "$cpus" "${BOARD[@]}" -rtc base=utc
		-kernel "$kernel" -initrd "$initrd" -serial file:console.new -qmp "unix:qmp.sock,server=on,wait=off"
		-device virtio-rng-pci -device "virtio-serial-pci,max_ports=$((CHANNELS + 1))"
		-fsdev "local,id=share,path=share,security_model=none,multidevs=remap"
		-device "virtio-9p-pci,fsdev=share,mount_tag=share"
		-netdev "$net,id=net0"
		-device "virtio-net-pci,netdev=net0,romfile=")
	for ((i = 0; i < CHANNELS; i++)); do
		machine+=(-chardev "socket,id=c$i,path=netssi.$i.sock,server=on,wait=off"
			-device "virtserialport,chardev=c$i,name=netssi.$i")
	done
	drive tree "$ROOT_IMAGE"
	drive stage stage
	[ "$role" != node ] || drive state disk cache=writeback
	[ -z "$layer" ] || { file=$(image_of "$layer"); images+=("$file"); drive layer "$file"; }
}

# kernel_options ROLE [OPTION...]
kernel_options()
{
	echo "${TSC_KHZ:+tsc=reliable tsc_early_khz=$TSC_KHZ}" \
		"console=$CONSOLE loglevel=5 panic=-1 oops=panic net.ifnames=0 mitigations=off audit=0" \
		"random.trust_cpu=on no_timer_check nmi_watchdog=0 watchdog_thresh=60 rcupdate.rcu_cpu_stall_timeout=120" \
		"cryptomgr.notests systemd.unit=multi-user.target systemd.show_status=0 netssi.role=$*"
}

migration_ended() { "$VMEXEC" qmp . '{"execute": "query-migrate"}' | grep -E '"status": "(completed|failed)"'; }

# save_template ROLE DIR: boots a template with the options in $machine, and saves its state and console in DIR.
save_template()
(
	mkdir -p "$2/share"
	cd "$2" || exit
	truncate -s "$DISK_SIZE" disk stage
	setsid $QEMU -name template "${machine[@]}" -append "$(kernel_options "$1")" &
	qemu=$!
	trap 'kill -KILL $qemu; tail -n 30 console.new' EXIT
	until "$VMEXEC" run . 2 true </dev/null 2>/dev/null; do kill -0 $qemu; done
	"$VMEXEC" run . 30 $GUEST_LIB/settle "$1" </dev/null
	"$VMEXEC" qmp . '{"execute": "migrate-set-parameters", "arguments": {"max-bandwidth": 100000000000}}' \
		'{"execute": "migrate", "arguments": {"uri": "file:state"}}'
	until result=$(migration_ended); do kill -0 $qemu; sleep 0.05; done
	[[ $result = *'"completed"'* ]] || die "QEMU could not save the template: $result"
	trap - EXIT
	kill $qemu
	wait $qemu || :
	find . -mindepth 1 ! -name state ! -name console.new -delete
)

# Prints the directory with the saved template for $machine. The state also depends on the host's processor
# and kernel, which can change only when the host reboots.
template()
{
	local inputs
	inputs=$({
		echo "${machine[*]} $HOST_BOOT $TSC_KHZ $DISK_SIZE"
		stat -c '%n %s %y' "${images[@]}"
		$QEMU --version
		cat "$here/support/qemu.sh"
	} | digest)
	cached "$variant" "$inputs" save_template "$1"
}

# Executes QEMU for a guest. order_start() has written the settings to files in the guest's directory.
qemu()
{
	local node=$1 role machine images variant stage saved
	role=$(role_of "$node")
	cd "$VMDIR/$node" || exit
	rm -f netssi.*.sock net.sock qmp.sock stage
	ln -sfn ../share share
	stage=$(cached "stage-$(digest <<<"$STAGE")" "$(listing "$STAGE")" pack_stage)
	ln -s "$stage" stage
	describe_machine "$role"
	if [ -e resumes ]; then
		saved=$(template "$role")
		cat "$saved/console.new" >>console.old
		machine+=(-incoming "file:$saved/state")
	fi
	# In its own session, each guest gets as much CPU time as a node in namespaces (see autogroups in sched(7)).
	# The emulator spends much time in a hash table on its heap, which huge pages make cheaper to reach.
	GLIBC_TUNABLES=glibc.malloc.hugetlb=1 exec setsid $QEMU -name "$node" "${machine[@]}" -global "virtio-net-pci.mac=$(mac_of "$node")" \
		-append "$(kernel_options "$role" "netssi.node=$node netssi.host=$(host_number "$node")" "$(cat options)")"
}
