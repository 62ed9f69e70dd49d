#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Prints one line for each object on this node that netssi could leak. The first word is the object's kind.
ps -eo ppid=,pid=,comm= | awk -v self=$$ '$1 != self && $2 != self && $3 !~ /^kworker/ { print "process", $3 }'
find /sys/fs/cgroup/ssi.slice -mindepth 1 -type d -printf 'cgroup %P\n'
awk '{ print "mount", $5 }' /proc/1/mountinfo
find /run /tmp /var/tmp /var/lib/netssi/layers -mindepth 1 \
	\( -path /run/systemd -o -path /run/udev -o -path /run/log -o -path /run/netssi/volumes \) -prune -o -printf 'file %p\n'
find /srv -mindepth 1 -maxdepth 1 -printf 'file %p\n'
[ ! -e /proc/drbd ] || find /var/lib/netssi-volumes /sys/block/ \( -name data -o -name 'drbd*' \) -printf 'volume %p\n'
for daemon in netd ssi-streams; do
	for pid in $(pgrep -x $daemon); do
		find "/proc/$pid/fd" -mindepth 1 -printf "descriptor $daemon\n"
		awk -v daemon=$daemon '/^[0-9a-f]+-/ { part = $6 == "[heap]" ? "heap" : "other" }
			/^Anonymous:/ { kb[part] += $2 }
			END { for (part in kb) for (i = 1024; i <= kb[part]; i += 1024) print "megabyte", daemon, part }' \
			"/proc/$pid/smaps"
	done
done
while read -r map; do
	case $(bpftool map show pinned "$map" 2>/dev/null) in
	*': hash '*) bpftool -j map dump pinned "$map" | jq -r --arg map "${map##*/}" '.[] | "entry \($map)"' ;;
	esac
done < <(find /sys/fs/bpf -type f)
netctl apps --waiting -j | jq -r '.[] | "application \(.app)"'
netctl moves -j | jq -r '.[] | "migration \(.app)"'
netctl jobs -j | jq -r '.[] | "job \(.job)"'
netctl flows -j | jq -r '.[] | "flow \(.port)"'
netctl streams -j | jq -r '.[] | "stream \(.kind) \(.app)"'
netctl ports -j | jq -r '.[] | select(.state != "leased") | "port \(.port) \(.state)"'
