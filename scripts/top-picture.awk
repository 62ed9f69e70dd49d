# SPDX-License-Identifier: GPL-2.0
# Converts a recording of `netctl top` into SVG; see top-picture. Each screen starts with "cursor home".
BEGIN {
	RS = "\033\\[H"
	COLUMNS = 100; CELL = 8.4; LINE = 18; MARGIN = 14
	style["1m"] = "font-weight=\"bold\" fill=\"#f0f6fc\""
	style["31m"] = "fill=\"#ff7b72\""
	style["32m"] = "fill=\"#56d364\""
	style["33m"] = "fill=\"#e3b341\""
}
/is migrating/ && !during { during = $0 }
/migrated to/ { after = $0 }

# Each word is placed at its column, so the tables line up in any monospace font.
function words(text, column, attributes,	word) {
	while (match(text, /[^ ]+/)) {
		column += RSTART - 1
		word = substr(text, RSTART, RLENGTH)
		text = substr(text, RSTART + RLENGTH)
		if (column + length(word) > COLUMNS)
			return
		body = body sprintf("<text x=\"%g\" y=\"%d\"%s>", MARGIN + column * CELL, y, attributes ? " " attributes : "")
		column += length(word)
		gsub(/&/, "\\&amp;", word); gsub(/</, "\\&lt;", word); gsub(/>/, "\\&gt;", word)
		body = body word "</text>"
	}
}

function row(text,	n, i, part, code, column) {
	y += LINE
	n = split(text, part, /\033\[/)
	for (i = 1; i <= n; i++) {
		code = i > 1 && match(part[i], /^[?0-9]*[a-zA-Z]/) ? substr(part[i], 1, RLENGTH) : ""
		words(substr(part[i], length(code) + 1), column, style[code])
		column += length(part[i]) - length(code)
	}
	body = body "\n"
}

function screen(title, text,	n, i, line) {
	body = body sprintf("<rect y=\"%d\" width=\"100%%\" height=\"26\" fill=\"#30363d\"/>\n", y)
	row(title)
	y += 12
	sub(/\033\[\?.*/, "", text) # top restores the terminal after its last screen
	n = split(text, line, /\r+\n/)
	for (i = 1; i <= n; i++)
		if (line[i] != line[i - 1]) # collapse the empty rows above the bottom line
			row(line[i])
	y += MARGIN
}

END {
	if (!during || !after) {
		print "top-picture: top did not show the migration; run the script again" >"/dev/stderr"
		exit 1
	}
	screen("netctl top: during the migration", during)
	screen("netctl top: after the migration", after)
	width = 2 * MARGIN + COLUMNS * CELL
	printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" viewBox=\"0 0 %d %d\"\n", width, y, width, y
	print " font-family=\"DejaVu Sans Mono, Menlo, Consolas, monospace\" font-size=\"14\" fill=\"#c9d1d9\">"
	printf "<rect width=\"100%%\" height=\"100%%\" fill=\"#0d1117\"/>\n%s</svg>\n", body
}
