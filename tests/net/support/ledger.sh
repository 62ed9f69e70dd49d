# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
# Runs ledger.c with a shadow, on nodes whose /srv survives a power cut.
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
. "$TEST_TOP/tests/net/support/data.sh"
INTERVAL_MS=500

ledger_cluster()
{
	local node
	tmpdir
	cluster_up
	TRACE=$NETDIR/share/trace.log
	cp "$TEST_O/bin/ledger" "$NETDIR/share"
	for node in n1 n2 n3; do
		mount_disk $node
		on $node ln -s $node /run/node
	done
	LEASE_MS=${LEASE_MS:-2000} cluster_vip
	on n1 netctl set shadow_freeze_percent 50
}

ledger_start()
{
	on n1 mkdir -p "$D"
	on n1 netctl service add ledger --shadow ${INTERVAL_MS}ms --data "$D" "$@" -- /share/ledger "$D" /share/trace.log
	shadow_usable n1 ledger
}

ledger_boot()
{
	power_on "$1"
	on "$1" ln -s "$1" /run/node
}

# ledger_runs NODE: the last steps, which include a complete check, were made on NODE.
ledger_runs()
{
	local last
	last=$(tail -n 21 "$TRACE")
	[[ $last != *wrong* ]] || fail "${last##*$'\n'}"
	[ "$(grep -c "^$1 " <<<"$last")" = 21 ]
}

no_shadow_copy() { prints_nothing on "$1" find "${D%/*}" -maxdepth 3 -name '*.netssi*'; }
