# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Provides `same`, which checks the keys printed by `netctl -j` against netctl(8). Call tmpdir first.

# Print the keys in a command's "Fields:" paragraph in the man page, one per line and qualified by their
# parent ("checks.what"). A key whose parenthetical says "only" is optional and gets a '?' suffix. `watch`
# has a separate list for each event kind.
documented()
{
	awk -v want="$1" -v kind="${2-}" '
	/^\.It Cm / { n = split($0, w, " "); name = w[3]; on = name == want }
	on && /^Fields:/ { take = 1 }
	/^\.(It|El|Ss|Sh|Pp)/ { take = 0 }
	take && /^\.Cm/ { text = text " =" $2 $3; next }
	take && /^\.Fl/ { next }
	take { sub(/^Fields:/, ""); text = text " " $0 }
	END {
		if (kind != "") {
			start = match(text, "with " kind "( \\([^)]*\\))?: ")
			if (!start) exit
			text = substr(text, RSTART + RLENGTH)
			sub(/; with.*/, "", text)
		}
		sub(/\. .*/, "", text)
		while (match(text, /\([^()]*\)/)) {
			inner = substr(text, RSTART + 1, RLENGTH - 2)
			before = substr(text, 1, RSTART - 1)
			rest = substr(text, RSTART + RLENGTH)
			sub(/ +$/, "", before)
			parent = before
			sub(/.*[ ,]/, "", parent)
			if (inner ~ /^of .*,/) {
				sub(/^of /, "", inner)
				only = inner ~ /only/
				sub(/:.*/, "", inner)
				m = split(inner, part, /, */)
				for (i = 1; i <= m; i++)
					print parent "." part[i] (only && i == m ? "?" : "")
				text = before rest
			} else {
				text = before (inner ~ /only|^or / ? "?" : "") rest
			}
		}
		m = split(text, part, /[,.;] *| and /)
		for (i = 1; i <= m; i++) {
			gsub(/^ +| +$/, "", part[i])
			if (part[i] ~ /^(=|those of =)/) continue
			if (part[i] ~ /^[a-z_0-9]+\??$/) print part[i]
		}
	}' "$TEST_TOP"/docs/man/netctl*.8 | sort -u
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
