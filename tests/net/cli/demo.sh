#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Verifies what `make demo` builds, prints and leaves running, and that it turns to guests if namespaces do not work.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cd "$TEST_TOP" || exit
CLUSTER=$TEST_TOP/tests/net/cluster
export NETDIR=$TEST_O/net/$TEST_NAME O=$TEST_O STAGE=${STAGE:-$TEST_O/demo-stage}
unset FULL KEEP VM SUDO_USER
at_exit cluster_over

lines() { grep -cE "$1" "$TMP/out" || :; }

step "the demo builds no module, library or test, and only two test programs"
make -n demo O="$TMP/build" >"$TMP/out"
assert_eq "$(lines 'kmod|/asan/|lib[a-z]*\.so\.[0-9]|/build/stage')" 0 "unneeded build commands"
assert_eq "$(grep -oE ' tests/[^ ]*\.cc?$' "$TMP/out" | sort | xargs)" 'tests/net/support/clients/count_client.c tests/net/support/harness/nsrun.c'

step "the demo passes with services and the default settings"
KEEP=1 tests/demo/run | tee "$TMP/out"
assert_eq "$(lines 'ssi-run|netctl set')" 0 "commands that users do not need"
on n3 netctl export >"$TMP/export"
assert_fails 1 grep '^netctl set ' "$TMP/export"
assert_match "$(tail -n 3 "$TMP/out")" 'VM=1.*modules, TIPC and a mirrored volume'

step "its output has at most one line of the client for each step, and each note once"
assert_empty awk '/^==/ { n = 0 } /^ *client:/ && ++n > 1' "$TMP/out"
assert_empty awk '/^ *note: / && seen[$0]++' "$TMP/out"
assert [ "$(grep -cv '^ *netctl: .* \.\.\.$' "$TMP/out")" -le 150 ]

step "a second demo leaves the running cluster alone"
assert_fails 1 tests/demo/run >"$TMP/second"
assert has 'already running' "$TMP/second"

step "the suggested commands work in a shell without the demo's environment"
mapfile -t hints < <(grep '^  [^ ].*tests/net/cluster ' "$TMP/out")
assert_eq "${#hints[@]}" 5 "suggested commands"
for hint in "${hints[@]}"; do
	env -i PATH="$PATH" bash -c "$hint"
done
assert_fails 1 cluster status

# falls_back REGEX: the demo gives this reason, removes its namespaces and has make start it again with guests.
falls_back()
{
	PATH=$TMP/bin:$PATH tests/demo/run | tee "$TMP/out"
	assert_match "$(cat "$TMP/out")" "cannot run the demo in namespaces:.*$1.*make .* demo VM=1\$"
	assert_fails 1 cluster status
}
install -D /dev/stdin "$TMP/bin/make" <<<$'#!/bin/sh\necho make "$@"'

step "the demo turns to guests if the cluster does not start"
NETD_BIN=/bin/false falls_back 'netd on n1 does not listen'

step "the demo turns to guests if the kernel rejects the data path"
broken=$TEST_O/net/$TEST_NAME-stage
at_exit "rm -rf '$broken'"
cp -aT "$STAGE" "$broken"
install /dev/stdin "$(find "$broken" -name ssi-bpf-probe)" <<<$'#!/bin/sh\necho dip fail this node cannot serve a VIP'
STAGE=$broken falls_back 'bpf: dip does not load'
