# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Runs the commands of the manual.

# guide_commands GUIDE HEADING: print the commands below a heading. A line with the prompt "# " is followed by its output.
guide_commands()
{
	awk -v heading="$2" '
	/^#+ / { sub(/^#+ /, ""); on = $0 == heading; next }
	!on || !sub(/^    +/, "") { output = 0; next }
	sub(/^# /, "") { print; output = 1; next }
	!output && (continued || /^(netctl|ssi-run|systemctl|mkdir|cp|mount|ls|runuser|tar) /) { print; continued = /\\$/ }' "$TEST_TOP/docs/how-to/$1.md" | grep .
}

# run_guide GUIDE HEADING [SED-SCRIPT]: run those commands on n1. The volumes are made small enough for a test.
run_guide()
{
	local commands
	step "$1: $2"
	commands=$(guide_commands "$1" "$2" | sed -e 's/--size 100G/--size 192M/; s/--size [0-9]*G/--size 128M/' -e "${3-}")
	on n1 bash -exc "$commands"
}

service_is() { wait_get n1 services ".[] | select(.service == \"$1\") | \"\(.state) \(.nodes | sort | join(\",\"))\"" "$2" 30; }
