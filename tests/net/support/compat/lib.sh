# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Runs the tests of earlier releases against the staged installation. A test is named VERSION/TOPIC/NAME.
. "${TEST_TOP:?}/tests/lib.sh"

# The file in mk/ that names the commit of each version. mk/releases.mk extracts these sources.
declare -A RELEASE_OF=([0.3]=release-0.3 [0.4]=release-0.4 [0.5]=released)
COMPAT=$TEST_TOP/tests/net/support/compat

# link_source VERSION LINK: check-status has git but no extracted source, and the tree has no git.
link_source()
{
	local release=${RELEASE_OF[$1]}
	if [ -e "$TEST_O/$release/Makefile" ]; then
		ln -s "$TEST_O/$release" "$2"
	else
		mkdir "$2"
		{ git -C "$TEST_TOP" archive "$(<"$TEST_TOP/mk/$release")" | tar -x -C "$2"; } 2>/dev/null || :
	fi
}

# inputs_of PATH...: print the files and folders that these name. Every release changes the harness, which does not count,
# because the remaining tests of a release still run with it.
inputs_of()
{
	grep -rohP 'TEST_TOP(:\?\})?"?/\K(?!tests/(lib\.sh|net/lib\.sh|net/cluster))[\w./-]+' "$@" || :
	{ grep -rohwE 'count-(client|server)|supervisor-call|held' "$@" || :; } | sed 's|-|_|; s|.*|tests/net/support/&.c|'
}

# is_same_test SOURCE OTHER SCRIPT: the script and all its helpers are identical in both sources.
is_same_test()
{
	local queue=("$3") i path
	for ((i = 0; i < ${#queue[@]}; i++)); do
		diff -rq "$1/${queue[i]}" "$2/${queue[i]}" >/dev/null 2>&1 || return 1
		for path in $(inputs_of "$1/${queue[i]}"); do
			[[ " ${queue[*]} " == *" $path "* ]] || queue+=("$path")
		done
	done
}

# old_tests TOPIC...: print the tests of all versions, except for those that a newer version has unchanged. A version
# without its source is one test, which is skipped.
old_tests()
(
	sources=$(mktemp -d) newer=()
	trap 'rm -rf "$sources"' EXIT
	for version in $(printf '%s\n' "${!RELEASE_OF[@]}" | sort -rV); do
		link_source "$version" "$sources/$version"
		[ -e "$sources/$version/Makefile" ] || { echo "$version" && continue; }
		for script in $(env -C "$sources/$version" find "${@/#/tests/net/}" -name '*.sh' | LC_ALL=C sort); do
			for other in "${newer[@]}"; do
				! is_same_test "$sources/$version" "$sources/$other" "$script" || continue 2
			done
			script=${script#tests/net/}
			echo "$version/${script%.sh}"
		done
		newer+=("$version")
	done
)

# build_helpers SOURCE OUTPUT PROGRAM...: the release's Makefile would also build its whole library and BPF objects.
build_helpers()
(
	cd "$1" || exit
	mkdir -p "$2"
	exec 9>"$2/lock"
	flock 9
	for program in "${@:3}"; do
		[ ! "$2/$program" -nt Makefile ] || continue
		link=(-static)
		[ "$program" != supervisor-call ] || link=(userland/lib/util/{jsonline,log}.c -ljansson)
		gcc -O2 -D_GNU_SOURCE -I. -Iinclude -Iinclude/uapi -o "$2/$program" "tests/net/support/${program//-/_}.c" "${link[@]}"
	done
)

# copy_helpers FROM TO PROGRAM...: the cluster of 0.3 installs every helper, so the others become scripts that fail.
copy_helpers()
{
	local program
	for program in count-{client,server,udp} rawsend held changing-memory supervisor-call; do
		printf '#!/bin/sh\necho "%s was not built for this test" >&2\nexit 127\n' "$program" >"$2/$program"
	done
	for program in "${@:3}"; do
		install "$1/$program" "$2"
	done
}

# apply_waivers VERSION COPY
apply_waivers() { "$COMPAT/waive.py" "$TEST_TOP/tests/net/compat/waivers" "$1" "$2" "${!RELEASE_OF[@]}"; }

# copy_tests VERSION SOURCE COPY
copy_tests()
{
	mkdir "$3"
	tar -c -C "$2" --anchored --exclude=./build . | tar -x -C "$3"
	apply_waivers "$1" "$3"
	cat "$COMPAT/fields.sh" >>"$3/tests/net/support/fields.sh"
	# A test compares the metrics with its manual, which gets the rows of new metrics and keeps those of its own.
	awk -F'`' 'NR == FNR { old[$2] } NR == FNR || (/^\| `/ && !($2 in old))' {"$2","$TEST_TOP"}/docs/reference/metrics.md \
		>"$3/docs/reference/metrics.md"
}

# link_product OUTPUT: put the current installation where the tests expect that of their own release.
link_product()
{
	cp -al "$TEST_O/stage" "$1"
	find "$1"/stage/usr/local/{bin,sbin,libexec} -type f -exec ln -t "$1/bin" {} +
	[ ! -d "$TEST_O/drmaa-python" ] || cp -al "$TEST_O/drmaa-python" "$1"
}

# run_script OUTPUT SCRIPT: run each part of the script with its own cluster, as the runner of its release does.
run_script()
{
	local tree=${TREE:-build/tree} names='' limit name
	[[ $tree = /* ]] || tree=$TEST_TOP/$tree
	local settings=(PATH="${PATH#"$TEST_O/bin:"}" TEST_TOP="$1/src" CURRENT_TOP="$TEST_TOP" O="$1" STAGE="$1/stage" TREE="$tree")
	limit=$(sed -n 's/^# timeout: *\([0-9]*\).*/\1/p' "$2")
	! grep -qx '# parts' "$2" || names=$(env "${settings[@]}" PART='?' "$2")
	for name in ${names:-""}; do
		# A symbolic link to the cached layers would dangle in the namespaces of the cluster.
		# shellcheck disable=SC2016
		env -C "$1/src" "${settings[@]}" PART="$name" unshare -m sh -c 'mount --bind "$0" "$O/layer" && exec "$@"' "$TEST_O/layer" \
			timeout --verbose --foreground -k 10 "${limit:-600}" "$2"
	done
}

# run_old_test TEST HELPER...: run TEST with these programs of its own release, and exit unless it passes.
run_old_test()
{
	local version=${1%%/*} source helpers output
	source=$TEST_O/${RELEASE_OF[$version]} helpers=$TEST_O/old/$version
	[ -e "$source/Makefile" ] || skip "the git history, for the tests of release $version"
	build_helpers "$source" "$helpers" "${@:2}"

	# The path is short because it becomes part of mount options.
	output=$(mktemp -d "$TEST_O/old/XXXX")
	at_exit "rm -rf --one-file-system '$output'"
	mkdir -p "$output"/{bin,layer} "$TEST_O/layer"
	copy_helpers "$helpers" "$output/bin" "${@:2}"
	link_product "$output"
	copy_tests "$version" "$source" "$output/src"

	run_script "$output" "$output/src/tests/net/${1#*/}.sh"
}
