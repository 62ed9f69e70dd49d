#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the results file, `make check-status` and the options of `make check-full`. The real Makefile and runner
# work on a small repository whose tests are stand-ins, so nothing is compiled.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/lib.sh"
# git is installed into a temporary overlay on the tree.
[ "${1-}" = .inside ] || exec "$TEST_TOP/scripts/tree" run "$0" .inside
{ apt-get -qq update && apt-get -qq -y install --no-install-recommends git; } >/tmp/git.log 2>&1 </dev/null ||
	fail "cannot install git: $(tail -n 5 /tmp/git.log)"
tmpdir
unset O V KEEP TESTS FULL SOAK SYSTEM FUZZ_SECONDS SCHEDULES
export LANES=1 GIT_{AUTHOR,COMMITTER}_{NAME=test,EMAIL=test@localhost}

# program FILE CODE
program() { printf '#!/bin/bash\n%s\n' "$2" | install -D /dev/stdin "$1"; }

# A stand-in runs the commands in $DIR/NAME, if that file exists.
stand_in() { program "$1" "DIR=$TMP; "'name=$(basename $0 .sh); echo $name >>$DIR/ran; [ ! -e $DIR/$name ] || . $DIR/$name'; }

commit() { git add -A && git commit -qm "$1" && git rev-parse --short=12 HEAD; }
full_run() { : >"$TMP/ran"; make check-full "$@" 2>&1 | tee "$TMP/output" >&2; }
status() { make check-status "$@" 2>&1 | tee "$TMP/output" >&2; }
ran() { xargs <"$TMP/ran"; }
said() { assert_match "$(cat "$TMP/output")" "$1"; }
result() { awk -v test="net/$1" '$1 == test { print $2, $5, $6 }' tests/results.txt; }
set_seconds() { sed -i -E "s|^(net/$1 [a-z]+) [0-9]+|\1 $2|" tests/results.txt; }

mkdir "$TMP/repo"
cd "$TMP/repo" || exit
tar -C "$TEST_TOP" -c Makefile .gitignore .gitattributes mk scripts/give-back tests/{run,record,results.sh,forecast.awk} | tar -x
: >mk/releases.mk
: >tests/rotation.txt
rm /.netssi-tree # the Makefile then runs as on a host
program scripts/tree '[ $1 = run ] || exit 0; shift; while [ $1 = --bind ]; do shift 2; done; exec "$@" INSIDE=1'
for name in scripts/{install,lint} tests/fuzz/run.sh; do program $name :; done
for name in a b c; do stand_in tests/$name.sh; done
install -D /dev/stdin tests/net/build.mk <<<'NET_TESTS += $(wildcard tests/?.sh)'
program "$TMP/bin/micromamba" 'exit 1'
PATH=$TMP/bin:$PATH

step "a source archive keeps its results in the build directory, and resumes from them"
echo 'exit 1' >"$TMP/b"
assert_fails 2 full_run
full_run RESUME=1 TESTS='a c'
assert_eq "$(ran)" ""
assert test ! -e tests/results.txt
assert_fails 2 full_run COMMIT=HEAD
said 'COMMIT needs git'

step "each outcome is recorded with its commit"
git init -q
first=$(commit first)
assert_fails 2 status
said 'missing +net/a .*0 passed, 0 failed, 0 skipped, 5 missing'
echo 'exit 77' >"$TMP/c"
assert_fails 2 full_run
assert_eq "$(result a), $(result b), $(result c)" "passed $first $first, failed $first -, skipped $first -"
assert_fails 2 status
said 'skipped +net/c .*failed +net/b .*3 passed, 1 failed, 1 skipped'

step "a commit of the results does not change the sources"
commit results
rm "$TMP"/{b,c}
set_seconds b 100 # the longest test runs first
full_run RESUME=1
assert_eq "$(ran) $(result b)" "b c passed $first $first"
status SINCE=HEAD

step "a test can be selected by its printed name, and a recorded run does not inherit its settings"
echo '[ -z "${MOVES-}" ]' >"$TMP/a"
MOVES=1 full_run RESUME=0 TESTS=net/a
assert_eq "$(ran)" a
assert_fails 2 status TESTS='a typo'
said "is named 'typo'"

step "uncommitted sources, other sizes and edits during a run are not recorded"
before=$(cat tests/results.txt)
echo 'exit 1' >"$TMP/a"
touch new
assert_fails 2 full_run TESTS=a
said 'because new is not committed'
rm new
assert_fails 2 full_run TESTS=a MOVES=1
echo 'echo >>mk/releases.mk; git checkout mk/releases.mk; exit 1' >"$TMP/a"
assert_fails 2 full_run TESTS=a
said 'net/a is not recorded'
assert_eq "$(cat tests/results.txt)" "$before"

step "a failure keeps the last pass"
touch new
second=$(commit second)
echo 'exit 1' >"$TMP/a"
assert_fails 2 full_run TESTS='a c'
assert_eq "$(result a)" "failed $second $first"
assert_fails 2 status SINCE="$second"
said "old +net/b .*failed +net/a [^/]*last pass $first.1 passed since $second, 1 failed, 0 skipped, 0 missing, 3 old"
rm "$TMP/a"

step "an older commit does not hide a newer result"
full_run COMMIT="$first" TESTS=a
assert_eq "$(ran) $(result a)" "a failed $second $first"

step "a budget goes to failed tests first, then to the oldest pass, and only to tests that fit"
set_seconds c 9
set_seconds b 5
full_run BUDGET=1 TESTS='c b a'
assert_eq "$(ran)" "a b c"
set_seconds b 61
full_run BUDGET=1 TESTS='b c'
assert_eq "$(ran)" c
said 'did not fit into the budget: 1'

step "COMMIT tests a checkout while the sources are edited, and a test that is gone loses its line"
git rm -q tests/c.sh
third=$(commit third)
echo "echo 'exit 1' >>$PWD/tests/b.sh" >"$TMP/a"
full_run COMMIT=HEAD
assert_eq "$(result a), $(result b), $(result c)" "passed $third $third, passed $third $third, "
git checkout -q tests/b.sh

step "concurrent runs keep each other's results, and an interrupted test has none"
touch newer
fourth=$(commit fourth)
echo 'touch $DIR/waits; until [ -e $DIR/go ]; do sleep 0.1; done' >"$TMP/a"
set -m
make check-full TESTS=a &
wait_for "the test starts" 20 test -e "$TMP/waits"
kill -TERM -- -$!
wait $! && fail "the interrupted run has succeeded"
set +m
assert_eq "$(result a)" "passed $third $third"
rm "$TMP/waits"
make check-full TESTS=a COMMIT=HEAD &
wait_for "the test starts" 20 test -e "$TMP/waits"
assert_fails 2 full_run COMMIT=HEAD
said 'another run uses build/commit'
full_run TESTS=b
touch "$TMP/go"
wait $!
assert_eq "$(result a), $(result b)" "passed $fourth $fourth, passed $fourth $fourth"

step "a merge keeps the result of the newest commit, even if an older commit has run later"
commit results
git checkout -qb other
touch newest
commit fifth
echo 'exit 1' >"$TMP/b"
assert_fails 2 full_run TESTS=b
commit failure
git checkout -q -
rm "$TMP/b"
full_run TESTS='a b'
sed -i 's/ 2[0-9]*-/ 2999-/' tests/results.txt
commit pass
git merge -q --no-edit other
assert_fails 2 status
said '^failed +net/b .*3 passed, 1 failed'

step "a pass of a commit that the clone lacks counts, but not since a given commit"
full_run TESTS=b
commit results
git clone -q --depth 1 "file://$PWD" "$TMP/shallow"
cd "$TMP/shallow" || exit
status
assert_fails 2 status SINCE=HEAD
full_run COMMIT=HEAD BUDGET=1
status SINCE=HEAD

step "a rotating test that awaits its turn is listed, but only its failure fails the status"
echo net/b >tests/rotation.txt
commit rotation
full_run TESTS='a lint fuzz/run'
status SINCE=HEAD
said '^rotating +net/b .*1 awaiting their turn.namespaces: 3 mandatory tests need 1 of 150 min'
echo 'exit 1' >"$TMP/b"
assert_fails 2 full_run IN=namespaces
assert_fails 2 status
said '^failed +net/b '

step "invalid settings are refused"
for setting in IN=vm BUDGET={0,1h,-5} {COMMIT,SINCE}={"$first",--all}; do
	assert_fails 2 full_run "$setting"
	said "$setting is not a"
	assert_eq "$(ran)" ""
done
