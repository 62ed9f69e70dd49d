#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies which links count as data outside a volume. A directory stands in for the volume.
[ "${1-}" = unshared ] || exec unshare -rm "$0" unshared
. "${TEST_TOP:?}/tests/lib.sh"
program=$(realpath "${O:-build}/bin/ssi-volume")
top=/opt # files in /tmp would not count
mount -t tmpfs tmpfs $top
cd "$top" || exit
search() { "$program" --outside v | sed "s|$top||" | LC_ALL=C sort | paste -sd,; }
mkdir -p v/a/b v2

step "configuration, logs, runtime files and links within the volume do not count"
install -m 444 /dev/null key.pem
mkfifo pipe
ln -s /etc/passwd /run/missing.sock /dev/null /var/log /tmp ../key.pem ../pipe ../x.pid "$top/v/a/b" v
ln -s loop v/loop
ln -s ../missing v/a/inside
touch x.pid
assert_eq "$(search)" ""

step "directories, writable files and missing targets count"
touch v2/1
ln -s "$top/v2" v/wal
ln -s ../../../v2/1 v/a/b/file
ln -s ../gone v/$'two\nlines'
assert_eq "$(search)" "a/b/file -> /v2/1,two?lines -> /gone,wal -> /v2"
