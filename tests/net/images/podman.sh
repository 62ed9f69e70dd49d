#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Start the same images under Debian's podman and under ssi-run, and compare what the program sees: at the start,
# after a migration, after a restart on another node, and in a command of netctl enter.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
layer podman crun netavark
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin

# The keys of probe.sh that may differ, with the words under which the manual lists each difference.
declare -A LISTED=([capabilities]=CAP_SYS_CHROOT [chroot]=CAP_SYS_CHROOT [setuid]='Setuid bits' [dev]=/dev/mqueue [runtime]=NETSSI_NOTICE)
for words in "${LISTED[@]}"; do
	assert grep -qF "$words" "$TEST_TOP/docs/reference/images.md"
done

root=$SHARE/root
root_begin "$root" /usr/bin/setpriv /usr/bin/id
chmod 4755 "$root/usr/bin/id"
install "$TEST_TOP/tests/net/support/images/probe.sh" "$root/bin/probe"
install -d -o 999 -g 998 -m 750 "$root/volume" "$root/volume/directory"
install -o 999 -m 640 /dev/null "$root/volume/directory/file"
ln -s directory/file "$root/volume/link"
ln -s /absent "$root/etc/resolv.conf"
echo from-the-build >"$root/etc/hostname"
root_pack "$root" "$SHARE/layout:plain" --config.entrypoint probe --config.cmd default --config.env PATH=/bin
derive() { umoci config --image "$SHARE/layout:plain" --tag "$@"; }
derive named --config.user server --config.workingdir /made/here --config.env 'SPACES=a b' --config.env EMPTY=
derive numbered --config.user 1234 --config.workingdir /tmp
derive grouped --config.user 1234:4321 --config.env HOME=/own --config.env HOSTNAME=own
derive mixed --config.user 999:extra --clear config.env
derive command --clear config.entrypoint --config.cmd probe --config.cmd 'two words'
for node in n1 n2; do
	on $node sh -ec 'echo 192.0.2.7 node-entry >>/etc/hosts; mkdir -p /srv/mounted/below; mount -t tmpfs below /srv/mounted/below
		touch /srv/mounted/below/file'
done

# same_view EXPECTED ACTUAL [KEY...]: fail if the two reports differ in anything but the listed and the given keys.
same_view()
{
	local keys
	keys=$(printf '^%s:\n' "${!LISTED[@]}" "${@:3}")
	assert grep -qx end "$1"
	diff <(grep -v "$keys" "$1") <(grep -v "$keys" "$2") || differences=$((differences + 1))
}
differences=0

# compare TAG 'OPTION...' [ARG...]: the options are the same for both commands.
compare()
{
	local options
	step "$*"
	read -ra options <<<"$2"
	on n1 mkdir -p /srv/volume
	podman "${options[@]}" -v /volume -v /srv/mounted:/mnt:ro "$IMAGES:$1" "${@:3}" >"$TMP/podman"
	on n1 ssi-run "${options[@]}" --data /srv/volume:/volume --mount /srv/mounted:/mnt:ro --image "$IMAGES:$1" -- "${@:3}" </dev/null >"$TMP/own"
	same_view "$TMP/podman" "$TMP/own" write-mount
	assert grep -qx 'write-mount: no' "$TMP/own" # podman leaves the file systems below a read-only mount writable
	on n1 sh -c 'find /srv/volume -mindepth 1 -delete; chown 0:0 /srv/volume; chmod 755 /srv/volume'
}

compare named ''
compare numbered '' -x ''
compare grouped ''
compare mixed '--env A=1 --env A=2 --workdir /data'
compare command '--user 0:998'
compare named '--entrypoint /bin/probe --user root --hostname own.example'

step "a server sees the same at its start, after a migration and after a restart"
options=(--hostname server --env A=1)
podman "${options[@]}" -v /volume $IMAGES:plain >"$TMP/podman"
reports() { [ "$(on n1 netctl logs app | grep -cx end)" = "$1" ]; }
same_as_podman()
{
	wait_for "report $1" 60 reports "$1"
	on n1 netctl logs app | grep '^[a-z-]*: \|^end$' | grep -v '^ssi-run:' | tail -n "$(wc -l <"$TMP/podman")" >"$TMP/own"
	same_view "$TMP/podman" "$TMP/own" arguments
	inside app probe >"$TMP/entered"
	diff <(grep -v '^arguments:\|^pid:\|^session:' "$TMP/own") <(grep -v '^arguments:\|^pid:\|^session:' "$TMP/entered")
}
on n1 mkdir -p /srv/volume
on n1 ssi-run --detach --name app "${options[@]}" --data /srv/volume:/volume --health 'test ! -e /unhealthy' \
	--health-interval 500ms --health-failures 1 --image $IMAGES:plain serve
same_as_podman 1
migrate app n2
on n1 netctl signal app USR1
same_as_podman 2
inside app touch /unhealthy || :
same_as_podman 3
runs_on app n2
stop app
assert_eq $differences 0 "the number of reports that differ from podman's"
