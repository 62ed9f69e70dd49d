#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# Each process state in states.table resumes intact from its shadow. A state that blocks a migration may instead never be shown
# as usable. Set STATES="daemon job" to select states.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
LEASE_MS=5000
BATCH=19 # applications that share a power cut
tmpdir
cluster_up
cluster_vip
SHARE=$NETDIR/share

declare -A case_of options_of is_blocked
failed=()

said() { [ "$(cut -d' ' -f1 "$SHARE/$1/${case_of[$1]}.said" 2>/dev/null)" = "$2" ]; }
answers()
{
	wait_for "the reply of $1" 30 said "$1" "$2"
	assert_eq "$(cat "$SHARE/$1/${case_of[$1]}.said")" "$2 ok" "$1"
}
look() { echo "$2" >"$SHARE/$1/${case_of[$1]}.ask" && answers "$1" "$2"; }

# The applications run side by side, so each gets its own names for files and sockets. Some append to a shared file.
start()
{
	local app=$1 options
	read -ra options <<<"${options_of[$app]}"
	mkdir "$SHARE/$app"
	sed "s/state-/state-$app-/g" "$TEST_TOP/tests/net/support/state/states.py" >"$SHARE/$app/states.py"
	on n3 netctl service add "$app" --node n1 --nodes n1,n2 --accept file-differs "${options[@]}" -- \
		env STATES_TAKEOVER=1 python3 "/share/$app/states.py" "${case_of[$app]}" "/share/$app" >/dev/null
}

is_judged() { [ "$(get n3 "apps $1" '.[0].shadow | .state == "usable" or .problem != null')" = true ]; }

# The only round follows the setup of the state. An application without a usable shadow is deleted.
protect()
{
	start "$1"
	answers "$1" ready
	[ "$1" != late-daemon ] || look "$1" first
	on n3 netctl service set "$1" --shadow 1h >/dev/null 2>&1 || :
	[ -n "${is_blocked[$1]}" ] || shadow_usable n3 "$1"
	wait_for "the first round of $1" 30 is_judged "$1"
	[ "$(get n3 "apps $1" '.[0].shadow.state')" != usable ] || return 0
	echo "$1 has no usable shadow: $(get n3 "apps $1" '.[0].shadow.problem')"
	on n3 netctl service del "$1" >/dev/null
}

verify()
{
	local failover='map(select(.event == "failover"))[-1]'
	wait_get n3 "history $1" "$failover != null" true 60
	assert_match "$(get n3 "history $1" "$failover | tojson")" 'resumed from'
	look "$1" resumed
	on n3 netctl service del "$1" >/dev/null
}

# for_each FUNCTION APP...: call the function for four applications at a time, and record those for which it fails.
for_each()
{
	local app pid
	local -A jobs
	while [ $# -gt 1 ]; do
		jobs=()
		for app in "${@:2:4}"; do
			"$1" "$app" &
			jobs[$!]=$app
		done
		for pid in "${!jobs[@]}"; do wait "$pid" || failed+=("${jobs[$pid]}"); done
		set -- "$1" "${@:6}"
	done
}

take_over()
{
	step "$*"
	for_each protect "$@"
	get n3 apps '.[] | select(.shadow.state == "usable").app' >"$TMP/usable"
	cluster kill n1
	# shellcheck disable=SC2046
	for_each verify $(cat "$TMP/usable")
}

batch=()
while IFS='!' read -r words reason _ <&3; do
	read -ra words <<<"${words#[*-] }"
	[[ ${words[0]-#} != '#'* ]] || continue
	[[ -z ${STATES-} || " $STATES " = *" ${words[0]} "* ]] || continue
	if [ ${#batch[@]} = $BATCH ]; then
		take_over "${batch[@]}"
		batch=()
		cluster start n1
		wait_get n1 status '.[0].state' up 20
	fi
	app=${words[0]}${words[1]:+-all}
	case_of[$app]=${words[0]} options_of[$app]=${words[*]:1} is_blocked[$app]=$reason
	batch+=("$app")
done 3<"$TEST_TOP/tests/net/support/state/states.table"
take_over "${batch[@]}"
[ ${#failed[@]} = 0 ] || fail "${#failed[@]} states: ${failed[*]}"
