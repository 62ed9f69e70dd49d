#!/bin/sh
# SPDX-License-Identifier: GPL-2.0
# Runs in an image, and prints what a program sees there as lines of the form "KEY: VALUE", followed by "end".
# With the argument "serve", it prints them again at each SIGUSR1.
# shellcheck disable=SC2016

say() { echo "$1: $(sh -c "$2" 2>&1 | xargs)"; }
can() { say "$1" "{ $2; } >/dev/null 2>&1 && echo yes || echo no"; }

report()
{
	echo "arguments: $*"
	echo "pid: $$ $PPID"
	say session "cut -d' ' -f5,6 /proc/$$/stat"
	say pid-one 'cat /proc/1/comm'
	say id 'id -u; id -un; id -G; id -Gn'
	say directory 'pwd; stat -c "%u %g %a" .'
	say umask umask
	say environment 'env | grep -v -e ^container= -e ^NETSSI_ -e ^SHLVL= | sort'
	say runtime 'env | grep -e ^container= -e ^NETSSI_ | cut -d= -f1 | sort'
	say hostname 'hostname; cat /etc/hostname'
	say capabilities 'grep ^Cap /proc/self/status'
	say restrictions 'grep -e ^NoNewPrivs -e ^Seccomp: /proc/self/status'
	# Signals 32 and 33 belong to the C library, whose posix_spawn() leaves them ignored.
	say signals 'for set in $(grep -e ^SigBlk -e ^SigIgn /proc/self/status | cut -f2); do echo $((0x$set & ~(3 << 31))); done'
	say passwd 'cat /etc/passwd'
	say group 'cat /etc/group'
	say resolver 'grep ^nameserver /etc/resolv.conf'
	say mtab 'readlink /etc/mtab'
	say devices 'cd /dev; stat -c "%n %F %t %T %a" null zero full random urandom tty; for f in fd std* ptmx; do readlink $f; done'
	say dev 'ls /dev'
	say shm 'stat -c %a /dev/shm; stat -fc %T /dev/shm /dev/pts'
	say volumes '[ ! -d /volume ] || find /volume | sort | xargs stat -c "%n %F %u %g %a"'
	can hosts 'grep -w node-entry /etc/hosts'
	can marker 'test -e /run/.containerenv'
	can write-etc 'for f in hosts hostname resolv.conf; do true >>/etc/$f || exit; done'
	can write-dev 'ln -s stdout /dev/probe && rm /dev/probe'
	can write-shm 'touch /dev/shm/probe && rm /dev/shm/probe'
	can write-root 'touch /probe && rm /probe'
	can write-volume 'touch /volume/probe && rm /volume/probe'
	can write-mount 'touch /mnt/below/probe'
	can read-mount 'test -e /mnt/below/file'
	can write-sys 'grep " /sys sysfs rw" /proc/mounts'
	can write-sysctl 'grep " /proc/sys proc rw" /proc/mounts'
	can log-pid-one 'true >>/proc/1/fd/1'
	can log-other-user "/usr/bin/setpriv --reuid 5 --regid 5 --clear-groups sh -c 'true >>/dev/fd/3'" 3>&2
	can chroot 'chroot / true'
	can setuid 'test "$(/usr/bin/id -u)" = 0'
	echo end
}

report "$@"
[ "$1" = serve ] || exit 0
trap 'report "$@"' USR1
while :; do
	sleep 1d &
	wait
	kill $!
done
