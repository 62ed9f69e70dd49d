#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that temporary files migrate whatever their size and number, and that netssi refuses what cannot arrive.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# `start NAME COMMANDS` runs the commands on n1, and leaves the application waiting.
start()
{
	on n1 ssi-run --detach --name "$1" sh -ec "$2; touch /share/$1; exec sleep 1000"
	wait_for "the files of $1" 60 test -e "$NETDIR/share/$1"
}
over() { on n1 netctl signal "$1" KILL; wait_get n1 apps "map(select(.app == \"$1\")) | length" 0; }
sums() { on "$1" sh -c "cd $2 && find . -type f -exec cksum {} + | sort | cksum"; }

step "a sort keeps its runs, which are sent before the freeze"
on n1 ssi-run --detach --name sorter sh -c '{
	seq -f %099.0f 300000; touch /share/written; until [ -e /share/end ]; do sleep 0.2; done
} | sort -S 4M | wc -l >/share/lines'
wait_for "the input" 30 test -e "$NETDIR/share/written"
on n1 netctl migrate sorter n2 -j >"$TMP/out"
assert_eq "$(jq '.[0] | has("data_examined")' "$TMP/out")" true
touch "$NETDIR/share/end"
wait_for "the result" 30 test -s "$NETDIR/share/lines"
assert_eq "$(cat "$NETDIR/share/lines")" 300000

step "a large file that is being written and new files arrive whole, beside a data directory"
cat >"$NETDIR/share/writer" <<'X'
import os, sys, time
file = open(sys.argv[1] + "/open", "w+b", buffering=0)
content = bytearray(os.urandom(24 << 20))
file.write(content)
open("/share/writes", "w").close()
n = 0
while not os.path.exists("/share/stop"):
    at = n * 7919 % (len(content) - 8)
    content[at:at + 8] = os.urandom(8)
    os.pwrite(file.fileno(), content[at:at + 8], at)
    with open(f"{sys.argv[1]}/new", "w") as new:
        new.write(str(n))
    os.rename(f"{sys.argv[1]}/new", f"{sys.argv[1]}/part{n}")
    n += 1
    time.sleep(0.02)
print(open(sys.argv[1] + "/open", "rb").read() == content and
      all(open(f"{sys.argv[1]}/part{i}").read() == str(i) for i in range(n)), file=open("/share/verdict", "w"))
X
on n1 mkdir /srv/data
for dir in /tmp /var/tmp; do
	rm -f "$NETDIR"/share/{writes,stop,verdict}
	on n1 ssi-run --detach --name writer --data /srv/data sh -c "mkdir $dir/w; exec python3 /share/writer $dir/w"
	wait_for "the file" 30 test -e "$NETDIR/share/writes"
	on n1 netctl migrate writer n2
	on n1 netctl migrate writer n1
	touch "$NETDIR/share/stop"
	wait_for "the verdict" 30 test -s "$NETDIR/share/verdict"
	assert_eq "$(cat "$NETDIR/share/verdict")" True "in $dir"
	wait_get n1 apps length 0
done

step "thousands of files arrive"
# shellcheck disable=SC2016
start many 'mkdir /tmp/many; for i in $(seq 6000); do echo $i >/tmp/many/$i; done'
was=$(sums n1 /tmp/many)
on n1 netctl migrate many n2
assert_eq "$(sums n2 /tmp/many)" "$was"
over many

step "a lack of space is refused beforehand"
on n2 mount -o remount,size=100m /tmp
start full 'head -c 104M /dev/zero >/tmp/file'
assert_command 1 '/tmp: .*temporary files need .* free' n1 netctl migrate full n2 --dry-run
on n2 mount -o remount,size=300m /tmp
on n1 netctl migrate full n2
assert_eq "$(on n2 stat -c %s /tmp/file)" $((104 << 20))
over full

step "a hard link that stays behind and a symlink whose name is taken are losses"
on n1 sh -c 'echo outside >/tmp/outside'
start linker 'ln /tmp/outside /tmp/inside'
loses temporary-files linker n2 '/tmp/inside: .*separated from a hard link'
over linker
on n2 ln -s theirs /tmp/link
start pointer 'ln -s mine /tmp/link'
loses temporary-files pointer n2 "/tmp/link: .*another program's file has this name"
over pointer

step "a file with the same content is no conflict"
on n2 sh -c 'echo same >/tmp/same'
start same 'echo same >/tmp/same'
on n1 netctl migrate same n2
