#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Verifies that `make -j2` of a C project produces the same objects when it is migrated 100 times. The compiler's
# passes hand over their results in temporary files, which are closed in between.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir

project=$NETDIR/share/project
mkdir "$project"
for ((i = 1; i <= 12; i++)); do
	for ((k = 1; k <= 10 * i; k++)); do
		echo "int f${i}_$k(int n) { int s = $i; while (n--) s = s * $k + n; return s; }"
	done >"$project/unit$i.c"
done
echo 'int main(void) { return 0; }' >"$project/main.c"
# shellcheck disable=SC2016
printf '%s\n' 'CC = gcc' 'CFLAGS = -O1' 'main: $(patsubst %.c,%.o,$(wildcard *.c))' >"$project/Makefile"

step "build without migrations"
on n1 sh -ec 'cp -r /share/project /srv/project; cd /srv/project; make -s -j2; sha256sum main *.o >/share/sums'

step "build repeatedly during 100 migrations"
# shellcheck disable=SC2016
on n1 ssi-run --detach --name build --data /srv/project sh -ec '
cd /srv/project
until [ -e /share/stop ]; do
	rm main *.o
	make -s -j2
	sha256sum --quiet -c /share/sums
	echo built
done
echo finished
exec sleep 1000'
for ((i = 1; i <= 100; i++)); do
	on n1 netctl migrate build "n$((i % 3 + 1))" >"$TMP/out" 2>&1 ||
		fail "migration $i: $(tail -n 1 "$TMP/out"); $(on n1 netctl logs build | tail -n 5)"
	! grep 'note:.*temporary file' "$TMP/out" || fail "migration $i left something behind"
	[ $((i % 10)) != 0 ] || echo "$i migrations"
done
: >"$NETDIR/share/stop"
finished() { on n1 netctl logs build | has finished; }
wait_for "the last build" 120 finished
on n1 netctl logs build | sort | uniq -c
assert_eq "$(on n1 netctl logs build | sort -u | xargs)" "built finished"
for node in n1 n2 n3; do
	assert_empty on $node find /tmp -name 'cc*' -o -name 'GM*'
done
