# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# This text is appended to an earlier release's fields.sh. Its tests still require the keys of their own netctl(8), and
# also accept those of the current one.
eval "released_$(declare -f documented)"

documented()
{
	released_documented "$@"
	# shellcheck disable=SC2030,SC2031
	(TEST_TOP=$CURRENT_TOP && . "$TEST_TOP/tests/net/support/fields.sh" && documented "$@") | sed 's/?*$/?/'
}
