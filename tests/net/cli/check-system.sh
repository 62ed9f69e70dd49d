#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies what `netctl check` and netd report about rejected BPF programs, a newer CRIU and other distributions.
. "${TEST_TOP:?}/tests/net/lib.sh"
NETD=0 cluster_up 1
tmpdir
# says WHAT COMMAND: prints the lines of one check.
verdict_of() { on n1 sh -c "$2 -j || :" | jq -r ".[] | select(.what == \"$1\") | \"\(.ok): \(.text); \(.remedy)\""; }
# Without these capabilities, the verifier applies stricter rules.
restricted='setpriv --bounding-set -perfmon,-sys_admin'

step "the kernel's version decides nothing, and the probe pins nothing"
on n1 setarch --uname-2.6 netctl check | tee "$TMP/out"
assert has '^ok  *kernel  *2\.6' "$TMP/out"
assert_empty on n1 find /sys/fs/bpf -name 'dip*'

step "check names the loss, and netd logs the verifier's output"
assert_match "$(verdict_of bpf "$restricted netctl check")" '^fail: dip does not load, so this node cannot serve a VIP'
on n1 $restricted netd >"$TMP/netd" 2>&1 &
wait_for "netd" 10 on n1 test -S /run/netssi/netd.sock
on n1 netctl init
assert_fails 1 on n1 netctl vip add $VIP/24 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'the kernel rejects the BPF programs.*netctl check'
assert_match "$(cat "$TMP/netd")" 'processed [0-9]+ insns'

step "a CRIU that is newer than the tested ones gets a warning, and its hooks are tried"
# newer_criu LINE: configures a wrapper that runs the line before a dump or restore.
newer_criu()
{
	on n1 sh -c 'cat >/etc/netssi/criu; chmod +x /etc/netssi/criu; echo "criu = /etc/netssi/criu" >/etc/netssi/netd.conf' <<END
#!/bin/sh
[ "\$2" != --version ] || exec echo "Version: 4.10"
$1
exec $real "\$@"
END
}
real=$(on n1 sh -c 'sed -n "s/^criu = //p" /etc/netssi/netd.conf 2>/dev/null | grep . || command -v criu')
newer_criu :
assert_match "$(verdict_of criu 'netctl check --no-bpf')" '^warn: 4.10 is newer than the tested .* hooks work on a small process'
newer_criu 'unset CRIU_LIBS_DIR'
assert_match "$(verdict_of criu 'netctl check --no-bpf')" '^fail: 4.10 is newer .* hooks do not work.*ssi-run --test-hooks'
assert_match "$(on n1 ssi-run --test-hooks /etc/netssi/criu || :)" "hook in the plugin's start"
newer_criu 'unset SSI_EVENTS_SAVE'
assert_match "$(on n1 ssi-run --test-hooks /etc/netssi/criu || :)" 'the hook in ptrace\(\) has no effect'

step "a tested CRIU fails the check if its wrapper drops the hooks"
printf '#!/bin/sh\nexec env -u LD_PRELOAD %s "$@"\n' "$real" | on n1 tee /etc/netssi/criu
assert_match "$(verdict_of criu 'netctl check --no-bpf')" "^fail: does not run netssi's hooks"

step "a CRIU that fails its own check is tried, and a missing capability is named"
printf '#!/bin/sh\n[ "$2" != check ] && exec %s "$@"\n' "$real" | on n1 tee /etc/netssi/criu
assert_match "$(verdict_of criu 'netctl check --no-bpf')" '^warn: fails its own check'
on n1 sed -i 's/!= check/= --version/' /etc/netssi/criu
assert_match "$(verdict_of criu 'netctl check --no-bpf')" '^fail: does not work'
assert_match "$(verdict_of caps 'setpriv --bounding-set -sys_resource netctl check --no-bpf')" '^warn: .*CAP_SYS_RESOURCE'

step "a remedy names the host's package manager"
on n1 sh -c 'echo "criu = /missing" >/etc/netssi/netd.conf'
assert_match "$(verdict_of criu 'netctl check --no-bpf')" 'apt install criu'
on n1 mv /usr/bin/apt /usr/bin/dnf
assert_match "$(verdict_of criu 'netctl check --no-bpf')" 'dnf install criu'

step "SELinux, with a file in place of the kernel's"
on n1 sh -c 'printf "%s\n" "mount -t tmpfs tmpfs /sys/fs; mkdir /sys/fs/selinux" "echo \$1 >/sys/fs/selinux/enforce" \
	"netctl check --no-bpf \$2" >/tmp/selinux'
assert_match "$(verdict_of selinux 'unshare -m sh -e /tmp/selinux 1')" '^warn: enforcing, which is untested.*ausearch'
assert_match "$(verdict_of selinux 'unshare -m sh -e /tmp/selinux 0')" '^ok: permissive'
