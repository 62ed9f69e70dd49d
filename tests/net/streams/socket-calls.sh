#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that system calls on a connected socket behave as on a single node after the application has
# migrated away from its peer. The cases are in pairs.table.
. "${TEST_TOP:?}/tests/net/support/calls.sh"
cluster_up
cluster_vip
tmpdir
cp "$TEST_TOP/tests/net/support/relay/pairs.py" "$NETDIR/share/"
declare -A why
kinds() { local k; for k; do case $k in all) echo stream packet datagram tcp ;; unix) echo stream packet datagram ;; *) echo "$k" ;; esac; done; }

calls_start plain-a on n1 python3 /share/pairs.py
calls_start plain-b on n1 python3 /share/pairs.py
calls_start moved-a on n1 ssi-run --name moved python3 /share/pairs.py
calls_start moved-b on n1 python3 /share/pairs.py

place() { [ "$kind" = tcp ] && echo "$1" || echo "$1$kind"; } # TCP uses a port number; other kinds use a path per kind
connected() { tell "$1" "$2"; [ "$REPLY" = ok ] || fail "$1: $2: $REPLY"; }
pair() # GROUP NAME KIND ADDRESS
{
	connected "$1-b" "listener listen $3 $4"
	connected "$1-a" "$2 connect $3 $4"
	connected "$1-b" "listener accept $2"
}

step "connect the socket pairs and migrate the application"
mapfile -t lines < <(sed 's/#.*//' "$TEST_TOP/tests/net/support/relay/pairs.table")
# Before Linux 6.16, the send of a descriptor succeeds and closes the connection.
printf '6.16\n%s\n' "$(uname -r)" | sort -CV || lines=("${lines[@]/ != stream EPERM descriptor*/}")
n=0
for line in "${lines[@]}"; do
	[[ $line = case\ * ]] || continue
	n=$((n + 1))
	about=${line#case }
	for kind in $(kinds ${about%%:*}); do
		pair plain "$kind$n" "$kind" "$(place $((20000 + n)))"
		pair moved "$kind$n" "$kind" "$(place $((21000 + n)))"
	done
done
on n1 netctl migrate moved n2

# want KIND PLAIN [!= KIND RESULT WHY]...: set $REPLY to the expected result for a pair that is split across
# nodes.
want()
{
	local kind=$1
	REPLY=$2
	shift 2
	while [ $# -gt 0 ]; do
		if [ "$2" = "$kind" ]; then
			[ "${3//_/ }" != "$REPLY" ] || fail "the table lists an exception that equals the normal result: $*"
			[ -n "${why[$4]-}" ] || fail "the table does not say why: $4"
			REPLY=${3//_/ }
		fi
		shift 4
	done
}

step "run each call on a local pair and on a split pair, and compare the results"
n=0 calls=0 wrong=0
for line in "${lines[@]}"; do
	read -r -a words <<<"$line"
	case ${words[0]-} in
	'') ;;
	why) why[${words[1]}]=${words[*]:2} ;;
	case)
		n=$((n + 1))
		about=${line#case }
		all=$(kinds ${about%%:*})
		echo "---- $about"
		;;
	*)
		exceptions=()
		call=${line%% != *}
		[ "$call" = "$line" ] || read -r -a exceptions <<<"${line#"$call"}"
		for kind in $all; do
			tell "plain-${words[0]}" "$kind$n ${call#* }"
			plain=$REPLY
			tell "moved-${words[0]}" "$kind$n ${call#* }"
			moved=$REPLY
			want "$kind" "$plain" "${exceptions[@]}"
			printf '%-40s %-10s %-20s %s\n' "$call" "$kind" "$plain" "$moved"
			calls=$((calls + 1))
			[ "$moved" = "$REPLY" ] || { echo "^^^^ wanted: $REPLY"; wrong=$((wrong + 1)); }
		done
		;;
	esac
done
[ $wrong = 0 ] || fail "$wrong of $calls calls differ from the table"
echo "$calls calls compared"
