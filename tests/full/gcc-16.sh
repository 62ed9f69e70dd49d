#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 2400
# Verify that GCC 16 builds all programs without warnings, and that they pass the unit tests. Debian 13 has no package
# of it, so the Makefile fetches it with micromamba if that is installed.
. "${TEST_TOP:?}/tests/lib.sh"
gcc=$TEST_O/gcc-16/bin/x86_64-conda-linux-gnu
[ -x "$gcc-g++" ] || skip "micromamba, to fetch GCC 16 from conda-forge"
assert_eq "$("$gcc-gcc" -dumpversion | cut -d. -f1)" 16 "the compiler's version"

# This compiler does not know Debian's directories for an architecture.
multiarch=$(gcc -print-multiarch)
debian="--sysroot=/ -idirafter /usr/include/$multiarch -B/usr/lib/$multiarch"
env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u TESTS -u FULL make -C "$TEST_TOP" -j"$(nproc)" O="$TEST_O/gcc-16/out" W=error \
	CC="$gcc-gcc $debian" CXX="$gcc-g++ $debian" all check-unit
