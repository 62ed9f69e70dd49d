# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
# Helpers for the tests of data directories. They work on the directory $D.
D=/srv/db

# start NODE NAME: run an idle application.
start() { on "$1" ssi-run --detach --name "$2" --data $D sleep 1000; }
ended() { for node in n1 "${@:2}"; do wait_get "$node" apps "map(select(.app == \"$1\")) | length" 0 20; done; }
stop()
{
	on n1 netctl signal "$1" KILL
	ended "$1"
	wait_get n1 moves length 0
}
# content NODE NAME: start a program on NODE, and print where it runs and what it finds in $D/file.
content()
{
	on "$1" ssi-run --name "$2" --data $D sh -c "cat /etc/nodename $D/file" </dev/null | xargs
	ended "$2" "$1"
	wait_get n1 moves length 0
}
# Scripts outside this repository use the former name.
says() { assert_command "$@"; }
# The former node moves its copy aside after a migration has ended, and the copy is usable only then.
revert() { despite 'has no usable old copy' on n1 netctl data revert "$@"; }
# wait_copies TEXT: wait until `netctl data` lists these nodes, states and generations for $D.
wait_copies()
{
	wait_get n1 data "map(select(.dir == \"$D\") | \"\(.node) \(.state) \(.generation)\") | sort | join(\", \")" "$1"
}
# Only /etc/netssi and /var/lib/netssi survive a power cut, so mount_disk NODE keeps /srv in the former.
mount_disk() { on "$1" sh -c 'mkdir -p /etc/netssi/disk; mount --bind /etc/netssi/disk /srv'; }
power_on()
{
	NETD=0 cluster start "$1"
	mount_disk "$1"
	cluster netd "$1" start
}
