#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies how tests/run schedules, splits and reports tests, with scripts that stand in for tests.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/lib.sh"
tmpdir
unset KEEP V FULL SOAK
export O=$TMP/out LANES=3 DIR=$TMP

# script NAME DIRECTIVE CODE
script()
{
	printf '#!/bin/bash\n# %s\n. "$TEST_TOP/tests/lib.sh"\n%s\n' "$2" "$3" >"$TMP/$1.sh"
	chmod +x "$TMP/$1.sh"
}

run() { "$TEST_TOP/tests/run" --log "$TMP/log" "$@" | tee "$TMP/output" >&2; }
summary() { tail -n 1 "$TMP/output"; }

step "a cluster of guests runs beside one other test, but not beside another cluster"
for name in one two; do
	script $name 'nodes: 0' 'mkdir "$DIR/cluster"; echo "$VMDIR" >>"$DIR/vmdirs"
		wait_for "the other test" 20 test -e "$DIR/other"; rmdir "$DIR/cluster"'
done
script other '' 'wait_for "a cluster" 20 test -e "$DIR/cluster"; touch "$DIR/other"'
run net "$TMP/other.sh" vm "$TMP"/{one,two}.sh
assert_eq "$(sort "$TMP/vmdirs" | xargs)" "$O/vms/one $O/vms/two"

step "the lane that a cluster leaves free does not go to a single guest"
rm "$TMP/other"
script single 'nodes: client' ':'
script last '' 'wait_for "a cluster" 20 test -e "$DIR/cluster"
	assert test ! -e "$DIR/log/vm/single.log"; touch "$DIR/other"'
# The guest cannot start, because $O has no build.
assert_fails 1 run vm "$TMP"/{one,single}.sh net "$TMP/last.sh"
assert_eq "$(summary)" "2 passed, 1 failed, 0 skipped"
assert grep -qx 'failed: vm/single' "$TMP/output"

step "lint does not keep a test from the only free lane"
rm "$TMP/other"
script lints '' 'wait_for "the other test" 20 test -e "$DIR/other"'
script beside '' 'wait_for "a cluster" 20 test -e "$DIR/cluster"; touch "$DIR/other"'
run vm "$TMP/one.sh" lint "$TMP/lints.sh" net "$TMP/beside.sh"

step "at full size, a cluster runs beside no other test"
script full-cluster 'nodes: 0' 'assert test ! -e "$DIR/log/net/heavy.log"'
script heavy '' 'assert grep -q full-cluster "$DIR/log/durations"'
FULL=1 run net "$TMP/heavy.sh" vm "$TMP/full-cluster.sh"

step "each part is a test"
script split parts 'parts a b/c; [ "${PARTS[0]}" = a ]'
assert_fails 1 run net "$TMP/split.sh"
assert_eq "$(summary)" "1 passed, 1 failed, 0 skipped"
assert grep -q '^FAIL net/split-b-c ' "$TMP/output"
assert_eq "$("$TEST_TOP/tests/run" --list --only net/split-a net "$TMP"/{split,other}.sh)" net/split-a

step "a lane that dies without a result fails the run"
script kills '' 'kill -KILL $PPID'
assert_fails 1 run net "$TMP/kills.sh"
assert_eq "$(summary)" "0 passed, 1 failed, 0 skipped"

step "a waived assertion counts as a skip, unless the test fails later"
script waives '' 'waive "it was slow"'
script fails '' 'waive "it was slow"; false'
assert_fails 1 run net "$TMP"/{waives,fails}.sh
assert_eq "$(summary)" "0 passed, 1 failed, 1 skipped"
assert grep -qx 'skip net/waives: needs a faster machine: it was slow' "$TMP/output"

step "the next test of a group takes over the guests, unless the last one has failed"
for name in 1 2 3 4; do
	script group-$name $'nodes: 0\n# reuses: group' 'basename "$VMDIR" >>"$DIR/reused"; [ $TEST_NAME != group-2 ]'
done
assert_fails 1 run vm "$TMP"/group-{1,2,3,4}.sh
assert_eq "$(xargs <"$TMP/reused")" "group-1 group-1 group-3 group-3"

step "rotating tests follow the mandatory ones, the most overdue first, if they fit"
export RESULTS=$TMP/results HISTORY='new old'
echo 'net/turn-*' >"$TMP/rotation"
# recorded NAME SECONDS COMMIT [DIRECTIVE]
recorded()
{
	script "${1#*/}" "${4-}" 'echo $TEST_NAME >>"$DIR/ran"'
	echo "$1 passed $2 2027-01-01T00:00:00Z $3 $3" >>"$RESULTS"
}
recorded net/always 8000 new
recorded net/turn-recent 20 new
recorded net/turn-overdue 10 old
recorded net/turn-long 8800 old
recorded vm/guests 9500 new 'nodes: 0'
rotation=(--rotate "$TMP/rotation" vm "$TMP/guests.sh" net "$TMP"/{turn-*,always}.sh)
LANES=1 run "${rotation[@]}"
assert_eq "$(xargs <"$TMP/ran")" "always turn-overdue turn-recent guests"
rm "$TMP/ran"
run --in guests "${rotation[@]}"
assert_eq "$(<"$TMP/ran")" guests

step "the forecast uses three lanes, and fails above the limit and for a pattern without a test"
assert_fails 1 run --forecast "${rotation[@]}"
assert grep -q '^guests: the mandatory tests exceed the limit' "$TMP/output"
for name in second third fourth; do recorded net/$name 4400 new; done
recorded net/lonely 100 new alone
LANES=1 run --forecast --in namespaces "${rotation[@]}" "$TMP"/{second,third,fourth,lonely}.sh
assert_match "$(summary)" '^namespaces: 5 mandatory tests need 149 of 150 min'
echo net/renamed >>"$TMP/rotation"
assert_fails 1 run --forecast --in namespaces "${rotation[@]}"
assert grep -q 'no test matches net/renamed' "$TMP/output"
