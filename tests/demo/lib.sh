# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers of the demo: output, commands on the nodes, and the client that counts in Redis.

# ---- Output ----
bold='' red='' green='' plain=''
[ ! -t 1 ] || bold=$'\e[1m' red=$'\e[31m' green=$'\e[32m' plain=$'\e[0m'
steps=0 current='starting the machines'

headline() { printf '\n%s\n' "$bold== $*$plain"; }
step() { steps=$((steps + 1)) current="step $steps"; headline "$steps. $*"; }
action() { echo "   $bold$*$plain"; }
good() { echo "   $green✓$plain $*"; }
indent() { sed -u 's/^/     /'; }

fail()
{
	echo "   $red✗ $*$plain"
	exit 1
}

# Copies its input, but omits a note that an earlier migration has printed, possibly for another process.
new_notes_only()
{
	local line note
	while IFS= read -r line; do
		if [[ $line =~ ^note:\ (pid\ [0-9]+:\ )?(.*) ]]; then
			note=${BASH_REMATCH[2]}
			! grep -qsxF -- "$note" "$tmp/notes" || continue
			echo "$note" >>"$tmp/notes"
		fi
		echo "$line"
	done
}

# Prints the words with the quotes that a shell needs to read them back.
quoted()
{
	local word
	for word; do
		[[ $word =~ ^[[:alnum:]_@%+=:,./-]+$ ]] || word="'${word//\'/\'\\\'\'}'"
		printf ' %s' "$word"
	done
}

# ---- Commands ----
on() { "$CLUSTER" exec "$1" -- "${@:2}" </dev/null; }

# show NODE CMD...: prints the command with a prompt, followed by its output. The command must succeed.
show()
{
	action "$1#$(quoted "${@:2}")"
	on "$@" 2>&1 | new_notes_only | indent || fail "'${*:2}' failed on $1"
}

# value NODE COMMAND FILTER: extracts a value from `netctl COMMAND -j`.
# shellcheck disable=SC2086
value() { on "$1" netctl $2 -j | jq -r "$3"; }
is() { [ "$(value "$1" "$2" "$3")" = "$4" ]; }

# wait_for WHAT CMD...: repeats CMD until it succeeds. The limit is generous, because it only ends a failed demo.
wait_for()
{
	local deadline=$((SECONDS + 150))
	[ -z "${emulated-}" ] || deadline=$((SECONDS + 400)) # One migration can take 100 s there.
	until "${@:2}" 2>"$tmp/error"; do
		[ $SECONDS -lt $deadline ] || fail "timed out waiting for $1$(tail -n 1 "$tmp/error" | sed 's/^/: /')"
		sleep "$poll"
	done
}

# Node n3 never loses its power, so it answers the queries.
owner_of() { value n3 "ports :$1" '.[0].node'; }
owned_by() { [ "$(owner_of "$1")" = "$2" ]; }
logged() { on n3 netctl logs "$1" >"$tmp/log" && grep -q "$2" "$tmp/log"; }
redis() { on client timeout 60 redis-cli -h "$VIP" "$@"; }

# ---- The client ----
rows() { grep -c '^[0-9]' "$tmp/count" || :; }
counts_past() { [ "$(rows)" -gt "$1" ]; }
field() { sed "s/.* $1=\([0-9]*\).*/\1/" <<<"$summary"; }

# count_start [-w]: starts to increment a counter over one connection. With -w, the client reconnects.
count_start()
{
	: >"$tmp/count"
	on client count-client -i "$interval_ms" -s "$connect_ms" "$@" "$VIP" >>"$tmp/count" 2>"$tmp/count.err" &
	client=$!
	wait_for "the client to count" counts_past 0
}

# Stops the client once it has received further replies, and reads its summary.
count_stop()
{
	wait_for "the client to continue" counts_past $(($(rows) + 5))
	on client pkill -TERM -x count-client
	wait "$client" || : # it exits with 1 after a reset, which the callers judge
	summary=$(grep '^summary ' "$tmp/count") || fail "the client failed: $(tail -n 1 "$tmp/count.err")"
}

# Verifies that $summary reports one unbroken connection.
stayed_connected()
{
	[[ $summary = *' resets=0 reconnects=0 wrong=0 '* ]] || fail "the connection broke: $summary"
	echo "     client: $(field rounds) requests on one connection, none lost; the longest pause was $bold$(field longest_ms) ms$plain"
}

# Verifies that $summary reports a new connection, and no wrong reply.
reconnected()
{
	[[ $summary = *' reconnects='[1-9]*' wrong=0 '* ]] || fail "the client did not reconnect: $summary"
	echo "     client: reconnected after a downtime of $bold$(field down_ms) ms$plain"
}
