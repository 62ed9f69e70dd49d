# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Reads and writes the results file for tests/run and tests/record. The latter sets these variables:
#
#   RESULTS  the committed results file
#   TESTED   the tested commit, or local-DIGEST for uncommitted sources, whose results stay in O/results.txt
#   SOURCES  the value of sources_digest when the run began
#   STARTED  the time when the run began
#   HISTORY  the commits in the results file that this clone has, newest first
#   NEWER    those of them that came after the tested commit
#   CURRENT  those of them that contain SINCE, if it is set
RESULTS_NAME=tests/results.txt
RESULTS_HEADER='# Only `make check-full` writes this file. Columns: test, outcome, seconds, time, commit, last passing commit.'

is_local() { [[ ${TESTED-} = local-* ]]; }

# Every change to a file updates its ctime, even a change that is later undone.
sources_digest()
{
	(cd "$TEST_TOP" && find . \( -name build -type d -o -name .git -o -name __pycache__ -o -path "./$(output_dir)" -o -path "./$RESULTS_NAME" \) -prune -o \
		-type f ! -name '*.swp' ! -name '*~' -printf '%p %C@\n' | LC_ALL=C sort | sha256sum)
}

# Print O relative to the sources, or the default if O is elsewhere.
output_dir() { (cd "$TEST_TOP" && realpath -m --relative-base=. "${O:-build}" | sed 's|^/.*|build|'); }

# A merge keeps the lines of both branches (see .gitattributes). The line of the newer commit counts, and otherwise
# the later one.
latest()
{
	awk -v history="$HISTORY" '
		BEGIN { for (n = split(history, commits); n > 0; n--) age[commits[n]] = n }
		/^#/ || NF != 6 { next }
		!($1 in line) || ($5 != commit[$1] && $5 in age && commit[$1] in age ? age[$5] < age[commit[$1]] : $4 > time[$1]) {
			line[$1] = $0; time[$1] = $4; commit[$1] = $5
		}
		END { for (test in line) print line[test] }' | LC_ALL=C sort
}

read_results()
{
	local files=("$RESULTS")
	! is_local || files=("${O:-build}/results.txt" "$RESULTS")
	{ cat "${files[@]}" 2>/dev/null || :; } | latest
}

# rewrite_results CMD...: pass the lines through CMD. Concurrent runs take turns. The file is rewritten in place,
# with a single write, so that it keeps its owner and its lock.
rewrite_results()
(
	local file=$RESULTS lines
	trap '' INT TERM HUP
	! is_local || file=${O:-build}/results.txt
	exec 9>>"$file"
	flock 9
	lines=$(read_results | "$@" | latest)
	cat >"$file" <<<"$RESULTS_HEADER${lines:+$'\n'$lines}"
)

# record_result TEST OUTCOME SECONDS. The duration of the last pass is kept, because a failure says little about
# the time that a test needs. A run of an old commit must not hide the result of a newer one.
# shellcheck disable=SC2016
record_result()
{
	if [ "$(sources_digest)" != "$SOURCES" ]; then
		echo "     $1 is not recorded, because the sources have changed during the run"
		return
	fi
	rewrite_results awk -v test="$1" -v outcome="$2" -v took="$3" -v now="$(date -u +%FT%TZ)" -v commit="$TESTED" -v newer=" $NEWER " '
		$1 != test { print; next }
		index(newer, " " $5 " ") { print; kept = 1 }
		$6 != "-" && outcome != "passed" { took = $3; pass = $6 }
		END { if (!kept) print test, outcome, took, now, commit, outcome == "passed" ? commit : pass != "" ? pass : "-" }'
}

# forget_others FILE: remove the tests that FILE does not list, unless a newer commit has them.
# shellcheck disable=SC2016
forget_others()
{
	[ "$(sources_digest)" != "$SOURCES" ] || rewrite_results awk -v newer=" $NEWER " \
		'FILENAME != "-" { exists[$1] = 1; next } $1 in exists || index(newer, " " $5 " ")' "$1" -
}

# Read lines that begin with a test's name, and print them after four more columns: STATE AGE SECONDS LAST-PASS.
# STATE is failed, skipped, missing, current for a pass of TESTED or CURRENT, or old for another pass. AGE grows
# with the age of the pass, and is highest without one. A test that has never run gets its suite's typical time.
annotate()
{
	awk -v history="${TESTED-} $HISTORY" -v current=" ${TESTED-} $CURRENT " '
		BEGIN {
			for (unknown = n = split(history, commits); n > 0; n--) age[commits[n]] = n
			typical["vm"] = 240; typical["full"] = typical["lint"] = 300; typical["net"] = 40; typical["unit"] = typical["fuzz"] = 12
		}
		FILENAME != "-" { outcome[$1] = $2; took[$1] = $3; pass[$1] = $6; next }
		!($1 in outcome) {
			split($1, path, "/")
			print "missing", unknown + 2, typical[path[1]], "-", $0
			next
		}
		outcome[$1] != "passed" { print outcome[$1], unknown + 2, took[$1], pass[$1], $0; next }
		{ print index(current, " " pass[$1] " ") ? "current" : "old", pass[$1] in age ? age[pass[$1]] : unknown + 1, took[$1], pass[$1], $0 }
		' <(read_results) -
}

rotation_patterns() { [ -z "$1" ] || sed '/^#/d' "$1" | tr ' ' '\n' | sed '/^$/d'; }

# mark_rotating FILE: print the lines of annotate after the word rotating or mandatory. Without FILE, no test rotates.
mark_rotating()
{
	local pattern state age took pass name rest kind
	pattern="@($(rotation_patterns "$1" | paste -sd '|'))"
	while read -r state age took pass name rest; do
		# shellcheck disable=SC2053
		[[ $name = $pattern ]] && kind=rotating || kind=mandatory
		echo "$kind $state $age $took $pass $name $rest"
	done
}

# check_rotation FILE: read lines that begin with the names of all tests, and fail if a pattern matches none.
check_rotation()
{
	local names name pattern rc=0
	mapfile -t names < <(cut -d' ' -f1)
	while read -r pattern; do
		for name in "${names[@]}"; do
			# shellcheck disable=SC2053
			[[ $name != $pattern ]] || continue 2
		done
		echo "$1: no test matches $pattern; correct or delete the pattern"
		rc=1
	done < <(rotation_patterns "$1")
	return $rc
}
