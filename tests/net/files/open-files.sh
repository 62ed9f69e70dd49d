#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that every open file is compared with the target's, and that only a probe proves shared storage.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
gate_criu n1 "$IN_DUMP"
cluster_vip 2
long_lease
tmpdir

# `holds NAME MODE PATTERN` starts an application on n1 that has those files open.
holds()
{
	on n1 ssi-run --detach --name "$1" python3 -c 'import glob, resource, sys, time
resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
files = [open(path, sys.argv[1]) for path in sorted(glob.glob(sys.argv[2]))]
print("ready", flush=True)
time.sleep(1000)' "$2" "$3"
	wait_for "the files of $1" 20 on n1 sh -c "netctl logs $1 | grep ready"
}
over() { on n1 netctl signal "$1" KILL; wait_get n1 apps "map(select(.app == \"$1\")) | length" 0; }
both() { on n1 sh -ec "$1"; on n2 sh -ec "$1"; }

step "the last byte of a large file and the last of many files are compared"
# shellcheck disable=SC2016
both 'truncate -s 80M /srv/large; mkdir /srv/many; for i in $(seq 100 300); do echo $i >/srv/many/$i; done'
holds same rb '/srv/[lm]*[e]'
on n1 netctl migrate same n2
over same
on n2 sh -c 'printf x | dd of=/srv/large bs=1 seek=83886079 conv=notrunc status=none; echo 999 >/srv/many/300'
holds large rb /srv/large
loses file-differs large n2 '/srv/large: .*other content'
over large
holds many rb '/srv/many/*'
loses file-differs many n2 '/srv/many/300: .*other content'
over many

step "a file that is opened between the check and the freeze is compared too"
both 'echo same >/srv/same; hostname >/srv/other'
# `opens_late FILE COMMAND...` prints the errors of the command, during which the application "late" opens the file.
opens_late()
{
	on n1 ssi-run --detach --name late sh -c "until [ -e /run/at-gate ]; do sleep 0.05; done; exec 3<$1; rm /run/shut; exec sleep 1d"
	on n1 sh -c 'rm -f /run/at-gate; touch /run/shut'
	on n1 netctl "${@:2}" 2>&1 || echo failed
}
on n1 rm -f /run/at-gate
assert_match "$(opens_late /srv/other migrate late n2)" '/srv/other: .*other content.*failed'
over late
on n1 rm -f /run/at-gate
opens_late /srv/same migrate late n2
assert_eq "$(get n1 apps '.[0].node')" n2
over late
on n1 rm -f /run/at-gate
opens_late /srv/other checkpoint late /share/late
wait_get n1 apps length 0
assert_command 1 '/srv/other: .*other content' n2 netctl restore /share/late

step "a cache of the node may differ"
both 'mkdir -p /var/cache/nscd; head -c 100 /dev/urandom >/var/cache/nscd/hosts'
holds cache rb /var/cache/nscd/hosts
on n1 netctl migrate cache n2
over cache

step "a written file with the same inode number, size and time is not shared"
both 'mkdir /srv/clone; mount -t tmpfs clone /srv/clone; echo state >/srv/clone/file; touch -d @1000 /srv/clone/file'
assert_eq "$(on n1 stat -c %i /srv/clone/file)" "$(on n2 stat -c %i /srv/clone/file)"
holds clone r+b /srv/clone/file
loses file-differs clone n2 '/srv/clone/file: .*not known to be shared'
over clone

step "a shared file is proved also if only one node mounts its directory, and old probes are removed"
mkdir -p "$NETDIR/share/export/dir"
echo state >"$NETDIR/share/export/dir/file"
touch -d @1000 "$NETDIR/share/export/.netssi-probe-0"
on n2 mount --bind /share/export /share/export
changed=$(stat -c %y "$NETDIR/share/export/dir")
holds shared r+b /share/export/dir/file
on n1 netctl migrate shared n2
on n1 netctl migrate shared n1
assert_empty find "$NETDIR/share" -name '.netssi-probe-*'
assert_eq "$(stat -c %y "$NETDIR/share/export/dir")" "$changed" "the time of the application's directory"
over shared

step "more files than a request can describe are a loss, unless they are shared"
mkdir "$NETDIR/share/crowd"
for i in $(seq 3500); do echo "$i" >"$NETDIR/share/crowd/$i"; done
both 'cp -r /share/crowd /srv/'
holds crowd rb '/share/crowd/*'
on n1 netctl migrate crowd n2
over crowd
holds local rb '/srv/crowd/*'
loses file-differs local n2 '/srv/crowd: .*too many open files'
over local

step "a configuration file that a service keeps reading is compared, except for keys, host names and package versions"
# shellcheck disable=SC2016
both 'mkdir /etc/app; cd /etc/app; echo "name $(hostname).example" >named; date +%N >once
	{ echo "-----BEGIN PRIVATE KEY-----"; date +%N; } >key; echo same >limit
	date +%N >packaged; echo " /etc/app/packaged $(md5sum <packaged | cut -c-32)" >>/var/lib/dpkg/status'
on n1 netctl service add reader -- sh -c 'cd /etc/app; cat once
	while cat named key packaged limit /etc/hostname >/dev/null; do sleep 0.2; done'
[ "$(get n1 apps '.[] | select(.app == "reader") | .node')" = n1 ] && other=n2 || other=n1
on "$other" sh -c 'echo else >/etc/app/limit'
refused() { ! on n1 netctl migrate reader "$other" --dry-run -j >"$TMP/out"; }
wait_for "the refusal" 20 refused
assert_eq "$(jq -r '.. | .refusals? // empty | .[] | "\(.kind) \(.path)"' "$TMP/out" | sort -u)" "file-differs /etc/app/limit"
on "$other" sh -c 'echo same >/etc/app/limit'
on n1 netctl migrate reader "$other"
