# SPDX-License-Identifier: GPL-2.0
# Converts dip_reasons.h into a Markdown table.
BEGIN {
	print "# Packet verdicts\n"
	print "`netctl stats` counts these reasons on every node; `netctl explain` reports the reason for one flow.\n"
	print "| Reason | Verdict | Meaning |"
	print "|---|---|---|"
}
match($0, /^\tR\(/) {
	line = substr($0, RLENGTH + 1)
	split(line, field, /,[ \t]*/)
	text = line
	sub(/^[^"]*"/, "", text)
	sub(/"\).*/, "", text)
	printf "| `%s` | %s | %s |\n", field[1], field[2], text
}
