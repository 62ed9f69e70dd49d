#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# Run the commands of docs/tutorial.md and compare their output with the page. The prompt names the
# machine, and "..." matches any text.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cd "$TEST_TOP" || exit
CLUSTER=$TEST_TOP/tests/net/cluster
export NETDIR=$TEST_O/net/$TEST_NAME O=$TEST_O
at_exit cluster_over

# The test already runs as root, and the product is already staged.
sudo() { [ "$1" = make ] || "$@"; }

# Run $command on $machine, and succeed if it exits with 0 and prints $expected.
works()
{
	local pattern
	if [ "$machine" = host ]; then
		eval "$command"
	else
		on "$machine" bash -c "$command"
	fi </dev/null >"$TMP/out" 2>&1 || return
	pattern=$(sed 's/[][*?\\()|]/\\&/g; s/\.\.\./*/g' <<<"$expected")
	# netctl prints progress messages only if a command is slow.
	# shellcheck disable=SC2053
	[[ $(sed '/^netctl: .* \.\.\.$/d' "$TMP/out") == $pattern ]]
}

# A reader is slower than this script, so queries are repeated until the cluster has caught up.
check_command()
{
	[ -n "$command" ] || return 0
	step "$machine: $command"
	case $command in
	'netctl ports'* | 'netctl services' | 'netctl status'* | 'cat '* | *'client list'*) wait_for "the output '$expected'" 10 works ;;
	*) works || fail "expected status 0 and '$expected'" ;;
	esac
	cat "$TMP/out"
	rm "$TMP/out"
	command='' expected='' commands=$((commands + 1))
}

at_exit '[ ! -e "$TMP/out" ] || { echo "the last output was:"; cat "$TMP/out"; }'
command='' expected='' commands=0
# shellcheck disable=SC2016
mapfile -t lines < <(sed -n '/^```console$/,/^```$/{/^```/!p}' docs/tutorial.md)
for line in "${lines[@]}"; do
	if [[ $line =~ ^(host|client|n[0-9])[\$#]\ (.*) ]]; then
		next=("${BASH_REMATCH[@]}")
		check_command
		machine=${next[1]} command=${next[2]}
	else
		expected+=${expected:+$'\n'}$line
	fi
done
check_command
[ "$commands" -gt 0 ] || fail "the tutorial contains no commands"
