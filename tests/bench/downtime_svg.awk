# SPDX-License-Identifier: GPL-2.0
# Draws downtime against a quantity, whose name is the variable `axis`, on logarithmic axes. Each input line has
# the quantity, the downtime with netssi and the downtime with plain CRIU, in milliseconds. The lines are sorted.
function log10(v) { return log(v) / log(10) }
function x(n) { return 80 + 500 * log10(n) / decades }
function y(ms) { return 320 - 270 * (log10(ms) - 1) / (top - 1) }
function duration(ms) { return ms < 1000 ? sprintf("%.0f ms", ms) : sprintf("%.3g s", ms / 1000) }
function text(px, py, anchor, colour, words) {
	printf "<text x=\"%.0f\" y=\"%.0f\" text-anchor=\"%s\" fill=\"%s\">%s</text>\n", px, py, anchor, colour, words
}
function curve(ms, name, colour, other,	i, points, offset) {
	for (i = 1; i <= NR; i++) {
		offset = ms[i] > other[i] ? -10 : 20
		points = points sprintf("%.0f,%.0f ", x(count[i]), y(ms[i]))
		printf "<circle cx=\"%.0f\" cy=\"%.0f\" r=\"4\" fill=\"%s\"/>\n", x(count[i]), y(ms[i]), colour
		text(x(count[i]) + (i == 1 ? 6 : 0), y(ms[i]) + offset, i == 1 ? "start" : "middle", colour, duration(ms[i]))
	}
	printf "<polyline points=\"%s\" fill=\"none\" stroke=\"%s\" stroke-width=\"2\"/>\n", points, colour
	text(x(count[NR]) + 14, y(ms[NR]) + 4, "start", colour, name)
}
BEGIN { decades = 3; top = 4 }
{
	count[NR] = $1; ours[NR] = $2; plain[NR] = $3
	while ($1 > 1.1 * 10 ^ decades) decades++
	while ($2 > 10 ^ top || $3 > 10 ^ top) top++
}
END {
	print "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 690 380\" font-family=\"sans-serif\" font-size=\"13\">"
	print "<title>Downtime of a Redis migration against " axis "</title>"
	print "<rect width=\"690\" height=\"380\" fill=\"white\"/>"
	text(330, 24, "middle", "#222", "Downtime of a Redis migration")
	for (i = 1; i <= top; i++) {
		printf "<path d=\"M80 %.0fH580\" stroke=\"#ddd\"/>\n", y(10 ^ i)
		text(70, y(10 ^ i) + 4, "end", "#555", duration(10 ^ i))
	}
	for (i = 0; i <= decades; i++)
		text(x(10 ^ i), 342, "middle", "#555", 10 ^ i)
	text(330, 366, "middle", "#555", axis)
	curve(plain, "CRIU alone", "#b4540a", ours)
	curve(ours, "netssi", "#1560bd", plain)
	print "</svg>"
}
