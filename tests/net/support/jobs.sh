# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers for the tests of jobs. Call jobs_begin after cluster_form.

# Set $CPUS to the capacity of each node, and $SHARE to the directory that is /share on the nodes.
jobs_begin()
{
	CPUS=$(on n1 nproc)
	SHARE=$NETDIR/share
	# The job records its node in NAME.ran, and runs until NAME.end exists.
	# shellcheck disable=SC2016
	printf '%s\n' '#!/bin/sh' 'hostname >>/share/$1.ran' 'until [ -e /share/$1.end ]; do sleep 0.1; done' >"$SHARE/hold"
	chmod +x "$SHARE/hold"
	declare -gA JOB
}

job_is() { wait_get "${3:-n1}" jobs ".[] | select(.job == \"$1\") | .state" "$2" 20; }

# hold NODE NAME STATE [OPTION...]: submit a job that needs a whole node, and wait until it has this state.
hold()
{
	local node=$1 name=$2 state=$3
	shift 3
	on "$node" ssi-run --job --name "$name" --cpus "$CPUS" "$@" /share/hold "$name" </dev/null 2>"$SHARE/$name.err" &
	JOB[$name]=$!
	job_is "$name" "$state" "$node"
	[ "$state" != running ] || wait_for "$name has started" 10 test -s "$SHARE/$name.ran"
}

# finish NAME...: end these jobs, and check that each has run once.
finish()
{
	local name
	for name; do
		touch "$SHARE/$name.end"
	done
	for name; do
		wait "${JOB[$name]}" || fail "$name exited with $?: $(cat "$SHARE/$name.err")"
		assert_eq "$(wc -l <"$SHARE/$name.ran")" 1 "runs of $name"
	done
}

# fails STATUS REGEX CMD...: CMD must exit with STATUS and print a matching message.
fails()
{
	local status=$1 pattern=$2 said rc=0
	shift 2
	said=$("$@" 2>&1 </dev/null) || rc=$?
	assert_eq "$rc" "$status" "exit status after '$said'"
	assert_match "$said" "$pattern"
}
