#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that scripts/check-arrows allows each netd subsystem to use lower subsystems, and reports an
# include or a call that depends on a higher one.
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir
cp -a "$TEST_TOP"/{include,bpf,kmod,userland,ckpt,tests,scripts} "$TMP"
cd "$TMP" || exit 1
export O=$TMP/none
netd=userland/netd
arrows() { scripts/check-arrows >"$TMP/said" 2>&1; }

# plant FROM TO: add a header and a source file to subsystem FROM that include a header and call a function
# of subsystem TO.
plant()
{
	local from=$1 to=$2

	echo 'void planted_below(void);' >$netd/$to/planted_below.h
	echo 'void planted_below(void) { }' >$netd/$to/planted_below.c
	echo "#include \"$netd/$to/planted_below.h\"" >$netd/$from/planted.h
	printf 'void planted_below(void);\nvoid planted(void);\nvoid planted(void) { planted_below(); }\n' >$netd/$from/planted.c
}

build()
{
	local f

	for f in $netd/*/planted*.c; do
		mkdir -p "$O/obj/${f%/*}"
		gcc -c -o "$O/obj/${f%.c}.o" "$f" || exit 1
	done
}

arrows || fail "the sources themselves: $(cat "$TMP/said")"
plant tables/engine tables/records
arrows && fail "an include from one inner layer to a higher one is not found"
has "$netd/tables/engine/planted.h:1: includes $netd/tables/records/planted_below.h" <"$TMP/said" || fail "$(cat "$TMP/said")"
rm $netd/tables/*/planted*
read -ra rooms < <(sed -n "s/^NETD_LAYERS='\(.*\)'/\1/p" scripts/check-arrows)
[ ${#rooms[@]} -gt 10 ] || fail "rooms: ${rooms[*]}"
for ((i = 1; i < ${#rooms[@]}; i += $(by_size 6 1 1))); do
	upper=${rooms[i]} lower=${rooms[i - 1]}
	plant "$upper" "$lower"
	build
	arrows || fail "$upper may use $lower: $(cat "$TMP/said")"
	rm -rf $netd/*/planted* "$O"

	plant "$lower" "$upper"
	arrows && fail "an include from $lower to $upper is not found"
	has "$netd/$lower/planted.h:1: includes $netd/$upper/planted_below.h" <"$TMP/said" || fail "$(cat "$TMP/said")"
	rm $netd/"$lower"/planted.h
	build
	arrows && fail "a call from $lower to $upper is not found"
	has "$netd/$lower/planted.c: calls planted_below() of $netd/$upper/planted_below.c" <"$TMP/said" || fail "$(cat "$TMP/said")"
	rm -rf $netd/*/planted* "$O"
done
