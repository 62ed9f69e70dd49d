# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Provides `same`, which checks the keys printed by `netctl -j` against netctl(8). Call tmpdir first.

# documented COMMAND [KIND]: print the keys that `netctl help` and the manual pages list for a command and its dry run, or
# for one kind of event. Keys are qualified by their parent ("checks.what"), and optional ones end with '?'.
documented()
{
	on client netctl help "$1" -j </dev/null | jq -r --arg kind "${2-}" '.[].fields[] | select(.field != "*") |
		select(.variant | if $kind == "" then . == null or . == "with --dry-run" else . == "of kind \($kind)" end) |
		.field + (if .optional then "?" else "" end)' | sort -u
}

# Print the keys of all JSON objects on stdin and of the objects nested in them.
printed()
{
	jq -r '.[] | to_entries[] | .key as $k | $k, (.value |
		if type == "object" then keys[] | "\($k).\(.)"
		elif type == "array" then .[] | objects | keys[] | "\($k).\(.)" else empty end)' | sort -u
}

# same COMMAND [KIND] [MORE] <JSON: fail unless the printed keys match netctl(8). KIND selects an event
# kind. MORE names another command whose top-level keys are expected too.
same()
{
	local what=$1 kind=${2-} more=${3-}
	printed >"$TMP/printed"
	{ documented "$what" "$kind"; [ -z "$more" ] || documented "$more" | grep -v '[.]'; } | sort -u >"$TMP/documented"
	[ -s "$TMP/documented" ] || fail "netctl(8) lists no fields for $what $kind"
	[ -s "$TMP/printed" ] || fail "nothing was printed by $what $kind"
	undocumented=$(grep -vxF -f <(tr -d '?' <"$TMP/documented") "$TMP/printed" || :)
	assert_eq "$undocumented" "" "$what $kind prints keys that netctl(8) does not document"
	# An empty list has no nested keys, so do not require them.
	empty=$(sed -n 's/?$//; s/[.].*//p' "$TMP/documented" | sort -u |
		while read -r list; do grep -q "^${list}[.]" "$TMP/printed" || echo "^${list}[.]"; done)
	missing=$(grep -v '?$' "$TMP/documented" | grep -vxF -f "$TMP/printed" | grep -v "${empty:-^$}" || :)
	assert_eq "$missing" "" "$what $kind omits keys that netctl(8) documents"
}
