# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
# Functions for the tests of shadows. Each takes the node to ask and the application.
. "${TEST_TOP:?}/tests/net/lib.sh"

app_node() { get "$1" "apps $2" '.[0].node'; }
shadow_node() { get "$1" "apps $2" '.[0].shadow.node'; }
shadow_usable() { wait_get "$1" "apps $2" '.[0].shadow.state' usable 20; }

# Waits until the shadow has the application's present state. The round under way may have frozen it earlier.
shadow_current()
{
	local rounds

	shadow_usable "$@"
	rounds=$(get "$1" "apps $2" '.[0].shadow.rounds')
	wait_get "$1" "apps $2" ".[0].shadow.rounds >= $rounds + 2" true 20
}
