#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# A command file restores all services, leaves unchanged ones alone, and shows its effect beforehand.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up 1
cluster_vip 1

apply() { on n1 netctl -f - "$@"; }
cat >"$TMP/file" <<'END'
# The first service fails until the second runs.
netctl service add api --health true -- sh -ec 'test -e /run/db; exec sleep 1d'
netctl service add db --stop-timeout 1m --health 'test -e /run/db' \
	--env "PATTERN=^\d+\.log$" --env 'TEXT=one
two' -- sh -c 'touch /run/db; exec sleep 1d'
netctl set lease_ms 4s
netctl port add :80 node n1 --share --weight 50
END

step "--dry-run prints the difference and changes nothing"
apply --dry-run <"$TMP/file" >"$TMP/out"
assert_eq "$(grep -c '^would change: ' "$TMP/out")" 4
has -x '  + --stop-timeout 1m' "$TMP/out"
assert_fails 1 grep log "$TMP/out"
assert_eq "$(get n1 services length)" 0

step "the file starts all services, whatever their order"
apply <"$TMP/file"
assert_eq "$(get n1 services 'map(.state) | join(" ")')" 'running running'
assert_eq "$(on n1 netctl enter db -- printenv PATTERN TEXT </dev/null)" $'^\\d+\\.log$\none\ntwo'

step "line endings, and the order and spelling of options, make no difference"
for edit in 's/$/\r/' 's/--stop-timeout 1m \(.*\) \\/\1 --stop-timeout=60s \\/'; do
	assert_eq "$(sed "$edit" "$TMP/file" | apply --dry-run) $(sed "$edit" "$TMP/file" | apply)" 'unchanged unchanged'
done
assert_eq "$(tr '\n' '\r' <"$TMP/file" | apply)" unchanged
assert_eq "$(on n1 netctl export | apply --dry-run)" unchanged
apply --dry-run <<<'port add :80 node n1 --share' | has '^would change'

step "a service that has never worked fails again, but does not block the file"
assert_fails 1 apply <<<'service add bad -- false' 2>"$TMP/err"
has 'service bad exited with status 1' "$TMP/err"
assert_fails 1 apply <<<$'service add bad -- false\nset lease_ms 5000' >"$TMP/out"
has -x 'changed: set lease_ms 5000' "$TMP/out"
assert_fails 1 on n1 netctl service add bad -- false
apply --dry-run <<<'service add bad -- false' 2>&1 | has ':1: warning: .* has never worked'

step "a service that has worked and is down only causes a warning"
flaky=(service add flaky -- sh -ec 'test ! -e /run/broken; exec sleep 1d')
on n1 netctl "${flaky[@]}"
on n1 sh -c 'touch /run/broken; netctl signal flaky KILL'
wait_get n1 'service show flaky' '.[0].state' failing
apply <<<"${flaky[*]@Q}" 2>&1 | has ':1: warning: the service is unchanged, but not all'

step "a change that has never worked stops the file again, also if its command did not wait"
on n1 netctl service set flaky --nice 1 --no-wait
assert_fails 1 on n1 netctl service set flaky --nice 1
assert_fails 1 apply < <(on n1 netctl export | grep flaky; printf '%s\n' 'service del api' 'service add later -- sleep 1d')
on n1 netctl service rollback flaky --no-wait
apply <<<"${flaky[*]@Q}" 2>&1 | has ':1: warning: the service is unchanged, but not all'
on n1 netctl service del flaky

step "a service is not deleted if its replacement fails"
for _ in first repeated; do
	assert_fails 1 apply <<<$'service add worse -- false\nservice del api' 2>"$TMP/err"
	has 'service worse exited with status 1' "$TMP/err"
done
assert_eq "$(get n1 'service show api' '.[0].state')" running
on n1 netctl service del worse

step "expansions are refused, and a last backslash is no argument"
cat >"$TMP/literal" <<'END'
service add one --stopped -- echo "$A `b`" ~/c \

service add two --stopped -- echo \
END
assert_fails 2 apply <"$TMP/literal" 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" '-:1: .*are not expanded'
sed -i "s/\"/'/g; s#~/c#'&'#" "$TMP/literal"
apply <"$TMP/literal"
# shellcheck disable=SC2016
assert_eq "$(get n1 'service show one' '.[0].definition.command | join(",")')" 'echo,$A `b`,~/c'
assert_eq "$(get n1 'service show two' '.[0].definition.command | join(",")')" echo

step "a wrong line is refused before any line runs"
# shellcheck disable=SC2016
for line in 'service add x --env A=$HOME -- true' 'service add x --after none -- true' 'service del db'; do
	! apply <<<$'service add api --after db -- sleep 2d\n'"$line" 2>"$TMP/err" || fail "accepted: $line"
	has ':2: ' "$TMP/err"
done
assert_eq "$(get n1 'service show api' '.[0].definition.after')" null
