# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for benchmark suites. Results go to a table on stdout and to $O/bench/SUITE.json.
# tests/bench/record puts them into the manual, where the name and the baseline identify a result.
#
#   bench_begin SUITE       print the table header; $O must be set
#   row NAME VALUE UNIT BASELINE-NAME BASELINE RATIO TARGET MET
#                           add a result; TARGET and MET may be null
#   bench_end               write the JSON file
#   calc FORMAT EXPRESSION  evaluate and print an awk expression
#   holds CONDITION         print true or false
#   median VALUE...         print the median
#   spread OURS THEIRS      print the range of two lists of values that were measured in turns, and of their ratios
#   die MESSAGE             exit with an error; use it when a measurement fails
rows=''

die() { printf 'bench %s: error: %s\n' "$suite" "$*" >&2; exit 1; }

bench_begin()
{
	suite=$1
	json=$O/bench/$suite.json
	mkdir -p "$(dirname "$json")"
	printf '%-44s %12s %-9s %-34s %12s %8s\n' 'benchmark' 'value' 'unit' 'baseline' 'value' 'ratio'
}

row()
{
	local target=$7 met=$8

	printf '%-44s %12s %-9s %-34s %12s %8s  %s\n' "$1" "$2" "$3" "$4" "$5" "$6" \
		"$([ "$target" = null ] || { [ "$met" = true ] && echo "met ($target)" || echo "MISSED ($target)"; })"
	rows+=$(printf '{"name":"%s","value":%s,"unit":"%s","baseline_name":"%s","baseline_value":%s,"ratio":%s,"target":%s,"met":%s}' "$@"),
}

bench_end()
{
	printf '{"suite":"%s","kernel":"%s","cpus":%s,"results":[%s]}\n' "$suite" "$(uname -r)" "$(nproc)" "${rows%,}" |
		jq . >"$json"
	echo "written: $json"
}

calc() { awk "BEGIN { printf \"$1\", $2 }"; }
holds() { awk "BEGIN { exit !($1) }" && echo true || echo false; }
median() { tr ' ' '\n' <<<"$*" | sort -g | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
range() { tr ' ' '\n' <<<"$*" | sort -g | awk '{ v[NR] = $1 }
	END { q = int((NR + 3) / 4); printf "%s to %s (middle half %s to %s)", v[1], v[NR], v[q], v[NR + 1 - q] }'; }

spread()
{
	local ratios
	ratios=$(paste <(tr ' ' '\n' <<<"$1") <(tr ' ' '\n' <<<"$2") | awk '{ printf "%.2f\n", $1 / $2 }')
	echo "# spread: $(range "$1"); baseline $(range "$2"); ratio of each pair $(range "$ratios")"
}

# Prints the elapsed and the busy time of a guest with one CPU from /proc/timer_list, in ns. With INSTRUCTIONS, the clock
# advances by 1 ns for each instruction, so the busy time is the number of instructions.
# shellcheck disable=SC2016,SC2034
CLOCKS_AWK='/^now at/ { t = $3 } /(idle|iowait)_sleeptime/ { idle += $NF == "nsecs" ? $(NF - 1) : $NF } END { printf "%.0f %.0f\n", t, t - idle }'

# Comparing the copy with the original would be part of the measured freeze.
export NETD_VERIFY=0
